/** The part of readiness that asks whether the primary's failure would be noticed at all. */

import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId, WitnessId } from "../../base/ids.js";
import {
  isRequiredOfPrimary,
  isSingleProbe,
  majority,
  type TargetConfig,
  targetKey,
} from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { TargetVerdict } from "../../model/observation.js";
import { targetOf } from "../../model/old-records.js";
import type { State } from "../../model/state.js";
import { type Obstacle, PRIMARY_UNKNOWN } from "../../model/status/readiness.js";
import { type PolicyInput, siteBecause } from "../../policy/policy.js";

/** Why a failure of the primary might start no failover; null if it would. `left`: the witnesses at other sites. */
export function whyUndetectable(
  state: State,
  { config, group, verdicts }: PolicyInput,
  primary: SiteId,
  left: readonly WitnessId[],
): Omit<Obstacle, "witnesses"> | null {
  const verdict = verdicts.find(({ site }) => site === primary);
  if (verdict === undefined) return null;
  const faultAt = (witness: WitnessId, { target }: TargetVerdict): string | undefined => {
    const { stale = true, preflights = {} } = lookup(state.witnesses, witness) ?? {};
    return stale
      ? undefined
      : lookup(preflights, group.id)?.faults.find(
          (one) => one.code === "no_verdict" && targetOf(one) === target,
        )?.message;
  };
  const required = verdict.targets.filter((one) => one.required && one.isNew !== true);
  if (verdict.verdict === "unknown") {
    const [cause] = required.flatMap((one) => one.unknown.flatMap((id) => faultAt(id, one) ?? []));
    const message = `site ${primary} is primary and may be down, but no majority can tell, so nothing fails over (${cause ?? siteBecause(verdict)})`;
    return { code: PRIMARY_UNKNOWN, message };
  }
  const unseen = (message: string) => ({ code: "primary_unseen", message });
  const checks = group.sites.find(({ site }) => site === primary)?.targets.filter(isRequiredOfPrimary) ?? [];
  const counts = (id: string): boolean =>
    required.some(({ target }) => target === targetKey(group.id, primary, id));
  // Beside checks with `required: primary`, the others watch only the host.
  const ofService = checks.filter(({ atPrimary }) => atPrimary);
  if ([checks, ofService].some((some) => some.length > 0 && !some.some(({ id }) => counts(id))))
    return unseen(
      `a failure of the service at ${primary} would go unnoticed: none of its checks has passed yet`,
    );

  const needed = majority(config);
  const observersOf = (one: TargetVerdict): readonly WitnessId[] =>
    [...one.up, ...one.down].filter((id) => faultAt(id, one) === undefined);
  const blind = required.find((one) => observersOf(one).length < needed);
  if (blind !== undefined)
    return unseen(`a failure of ${blind.target} would go unnoticed: too few witnesses would get a verdict`);
  // One target that is down takes the site down. Too few survivors are an obstacle of their own.
  const [best] = required
    .map((one) => ({ target: one.target, unable: left.filter((id) => !observersOf(one).includes(id)) }))
    .sort((a, b) => a.unable.length - b.unable.length);
  if (best === undefined || left.length < needed || left.length - best.unable.length >= needed) return null;
  return unseen(
    `if all of site ${primary} failed, no majority would see it down: ${best.target} gives no verdict at ${best.unable.join(", ")}`,
  );
}

/**
 * A monitoring server that is lost with the primary's site gives no verdict. Depending on one for a failover to `to` is
 * an obstacle if the server is known to be at that site, and otherwise a caution.
 */
export function monitorReadiness(
  input: PolicyInput,
  primary: SiteId,
  to: SiteId | null,
): { readonly obstacles: readonly Obstacle[]; readonly cautions: readonly Obstacle[] } {
  const { sites, fence } = input.group;
  const checksAt = (id: SiteId | null) => sites.find(({ site }) => site === id)?.targets ?? [];
  const ofPrimary = checksAt(primary).filter(isRequiredOfPrimary).map(monitorOf);
  const ofStandby = checksAt(to).flatMap((one) =>
    one.required || one.forPromotion ? (monitorOf(one) ?? []) : [],
  );
  // An agent, or one direct check, is enough to see the site down.
  const needed =
    fence.kind === "agent" || ofPrimary.includes(null) ? [] : ofPrimary.flatMap((one) => one ?? []);
  const isLost = (host: string): boolean => isOnlyAt(input, host, primary);
  const found = (code: string, message: string): Obstacle[] => [{ code, message, witnesses: [] }];
  const lost = (code: string, host: string, what: string) => ({
    obstacles: found(
      code,
      `if all of site ${primary} failed, so would the monitor at ${host}, and nobody would see ${what}`,
    ),
    cautions: [],
  });
  const [first] = needed;
  if (first !== undefined && needed.every(isLost))
    return lost("primary_unseen", first, "the site down: add a required check that asks the service itself");
  const standbys = ofStandby.find(isLost);
  if (standbys !== undefined)
    return lost("standby_unseen", standbys, `${to} up: ask a monitor at another site`);
  const caution = `only monitors watch site ${primary}, so nothing fails over if they, or their data, are lost with it: add a required check that asks the service itself`;
  return { obstacles: [], cautions: first === undefined ? [] : found("primary_unseen", caution) };
}

function monitorOf({ probe }: TargetConfig): string | null {
  return (isSingleProbe(probe) ? checkSpecOf(probe).monitor?.(probe) : undefined) ?? null;
}

/** Whether the configuration names that host for a witness or a check of `site`, and for none elsewhere. */
function isOnlyAt({ config, group }: PolicyInput, host: string, site: SiteId): boolean {
  const isHost = (address: string): boolean => address.replace(/^\[|\]?:\d+$/g, "").toLowerCase() === host;
  const asks = ({ probe }: TargetConfig): boolean =>
    isSingleProbe(probe) && checkSpecOf(probe).host?.(probe) === host;
  const places = [
    ...config.witnesses.filter(({ peers }) => peers.some(isHost)),
    ...group.sites.filter(({ targets }) => targets.some(asks)),
  ];
  return places.length > 0 && places.every((place) => place.site === site);
}
