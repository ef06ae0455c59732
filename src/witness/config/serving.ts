/**
 * Which sites already serve what a new group is about to take over. Its names tell best. Otherwise it may be a renamed
 * or copied group, which the cluster would treat as a service of its own. Pure.
 */
import type { SiteId } from "../../core/base/ids.js";
import { findGroup, type GroupConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import { isZoneRoute } from "../../core/model/route.js";
import type { GroupState } from "../../core/model/state.js";
import type { Configured, Outlook } from "./forecast.js";

export interface Serving {
  readonly site: SiteId;
  /** How that is known. */
  readonly how: string;
}

export function servingFinder(
  before: Configured,
  after: Configured,
  { looks }: Outlook,
): (group: GroupConfig) => readonly Serving[] {
  let byTrait: ReadonlyMap<string, readonly Serving[]> | undefined;
  return (group) => {
    const signs = looks?.get(group.id)?.signs ?? [];
    if (signs.length > 0) return signs.map(({ site, text }) => ({ site, how: text }));
    const site = lookup(after.groups, group.id)?.observed?.site ?? null;
    if (site !== null) return [{ site, how: "as observed" }];
    byTrait ??= primariesByTrait(before, after);
    return [...traitsOf(group), ...identityOf(group)].flatMap((trait) => byTrait?.get(trait) ?? []);
  };
}

function primariesByTrait(before: Configured, after: Configured): ReadonlyMap<string, readonly Serving[]> {
  const byTrait = new Map<string, Serving[]>();
  const add = ({ ticket: { status, site } }: GroupState, traits: readonly string[], how: string): void => {
    if (status !== "held" || site === null) return;
    for (const trait of traits)
      byTrait.set(trait, [...(byTrait.get(trait) ?? []).filter((one) => one.site !== site), { site, how }]);
  };
  for (const state of Object.values(after.groups)) {
    const config = findGroup(before.config, state.id);
    if (config !== undefined)
      add(
        state,
        identityOf(config),
        `as the primary of ${state.id}, which is checked and switched the same way`,
      );
  }
  for (const state of Object.values(after.retired ?? {})) {
    const config = findGroup(before.config, state.id);
    // Of a group that was removed earlier only the names are known, and its agents have stopped serving.
    const names =
      state.ticket.lease === undefined ? (state.routed?.records ?? []).map(({ name }) => name) : [];
    add(
      state,
      config === undefined ? names : traitsOf(config),
      `as the primary of the removed group ${state.id}`,
    );
  }
  return byTrait;
}

/** A renamed group keeps at least one of these. */
function traitsOf(group: GroupConfig): readonly string[] {
  return [
    ...group.sites.flatMap(({ records }) => records.map(({ name }) => name)),
    ...probesOf(group),
    ...actionsOf(group),
  ];
}

/** Different services often share a check or a hook, so a copy has to share all of them. */
function identityOf(group: GroupConfig): readonly string[] {
  const actions = actionsOf(group);
  return actions.length === 0 ? [] : [[...probesOf(group), ...actions].sort().join()];
}

function probesOf({ sites }: GroupConfig): readonly string[] {
  return sites.flatMap(({ targets }) => targets.map(({ probe }) => JSON.stringify(probe)));
}

/** What a switch does besides writing the group's own names. */
function actionsOf({ route, promote }: GroupConfig): readonly string[] {
  return [...route.filter((one) => !isZoneRoute(one)), ...(promote === null ? [] : [promote.command])].map(
    (one) => JSON.stringify(one),
  );
}
