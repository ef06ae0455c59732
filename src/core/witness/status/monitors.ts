/** The part of readiness about monitoring servers: one that is lost with the primary's site gives no verdict. */
import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId } from "../../base/ids.js";
import { isRequiredOfPrimary, isSingleProbe, type TargetConfig } from "../../model/config.js";
import type { Obstacle } from "../../model/readiness.js";
import type { PolicyInput } from "../../policy/policy.js";

/** An obstacle if a failover to `to` needs a monitor that is known to be at the primary's site; else a caution. */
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
