/**
 * The sites that a group left because their service failed, where it runs only at the primary. Such a site is up again
 * at once, and no check can show that it was repaired, so policy does not fail back to it. If the site itself goes
 * down, that explains the failure, and its return is the sign of repair.
 */
import type { SiteId } from "../base/ids.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { findGroup, type GroupConfig, majority, type TargetKey, targetKey } from "../model/config.js";
import type { EvidenceKind } from "../model/observation.js";
import { isServiceExpected, primaryChecks } from "../model/primary-checks.js";
import type { GroupState, State } from "../model/state.js";

/** The group as it leaves a primary that is down. */
export function withFailedService(state: State, config: GroupConfig, group: GroupState): GroupState {
  const { site } = group.ticket;
  if (site === null || !isServiceExpected(group, site) || isExcused(state, config, site)) return group;
  const keys = [...primaryChecks(config, site), ...agentKeys(config, site)];
  if (!keys.some((key) => isDown(state, key))) return group;
  return { ...group, failedServices: [...(group.failedServices ?? []), site] };
}

export function withoutFailedService(group: GroupState, site: SiteId): GroupState {
  const { failedServices = [], ...rest } = group;
  const left = failedServices.filter((one) => one !== site);
  return left.length === 0 ? rest : { ...rest, failedServices: left };
}

/** Forgets the sites that have gone down altogether, or no longer have such checks. */
export function withoutExcused(before: State): State {
  let state = before;
  for (const group of Object.values(before.groups))
    for (const site of group.failedServices ?? []) {
      const config = state.config === null ? undefined : findGroup(state.config, group.id);
      if (config === undefined || !isExcused(state, config, site)) continue;
      const after = withoutFailedService(state.groups[group.id] ?? group, site);
      state = { ...state, groups: { ...state.groups, [group.id]: after } };
    }
  return state;
}

function isExcused(state: State, config: GroupConfig, site: SiteId): boolean {
  const { targets = [] } = config.sites.find((one) => one.site === site) ?? {};
  return (
    primaryChecks(config, site).length === 0 ||
    targets.some(({ id, required }) => required && isDown(state, targetKey(config.id, site, id))) ||
    // An agent that reports itself down may only be saying that a service has ended.
    agentKeys(config, site).some((key) => isDown(state, key, "ambiguous"))
  );
}

function agentKeys(config: GroupConfig, site: SiteId): readonly TargetKey[] {
  return agentsAt(config, site).map((agent) => targetKey(config.id, site, agentTarget(agent)));
}

function isDown({ config, witnesses }: State, key: TargetKey, kind?: EvidenceKind): boolean {
  const down = Object.values(witnesses).filter(({ stale, abstaining, observations: { [key]: seen } }) => {
    return (
      !stale && !abstaining && seen?.opinion === "down" && (kind === undefined || seen.evidence.kind === kind)
    );
  });
  return config !== null && down.length >= majority(config);
}
