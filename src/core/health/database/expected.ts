/** What the source's database must contain, from all that one witness knows (docs/internals/protocol.md, C8). */
import type { SiteId } from "../../base/ids.js";
import {
  type Behind,
  type Expected,
  hasAllWrites,
  isSourceInDoubt,
  isSourceUnwatched,
  mayBeWritable,
} from "../../model/database/data.js";
import {
  type Branch,
  behindAnother,
  evaluateHistory,
  longest,
  newestOf,
} from "../../model/database/history.js";
import { grantEpoch, runningPlan } from "../../model/group.js";
import { confirmedAt, type DataEvidence, heardAt } from "./evidence.js";

/** When the policy stays for one of these reasons, no failover is coming, so the source must not wait for one. */
const NO_FAILOVER: readonly (string | null)[] = ["no_candidate", "all_down", "budget_spent"];

/** `isFit`: whether a site could take over. */
export function expectedOf(evidence: DataEvidence, isFit: (site: SiteId) => boolean): Expected {
  const { state, limits, reading, leaseMs } = evidence;
  const others = otherSites(evidence);
  const isInDoubt = isSourceInDoubt(state);
  const mayTakeOver = (site: SiteId): boolean =>
    isReporting(evidence, site) && !NO_FAILOVER.includes(state.notedCode) && isFit(site);
  const received = (site: SiteId): readonly Branch[] => receivedBy(evidence, site);
  const sourceKnownMs = (state.source && heardAt(evidence, state.source.site)?.knownMs) ?? evidence.awakeMs;
  const isAwaited = (site: SiteId): boolean =>
    (isInDoubt || hasFollowed(evidence, site)) &&
    !isKnown(evidence, site) &&
    (heardAt(evidence, site)?.knownMs ?? sourceKnownMs) < 2 * leaseMs;
  const doubt = isInDoubt ? whyUnproven(evidence) : undefined;
  const isForced = runningPlan(state)?.acceptsLoss === true;
  const later = others.map((site) => ({ site, branches: laterAt(evidence, site) }));
  const elsewhere = isInDoubt
    ? longest(...later.map(({ branches }) => branches))
    : longest(...others.filter(mayTakeOver).map(received));
  // A server that its site has elected is compared only with `reached`.
  const required = isSourceUnwatched(state) ? [elsewhere] : [];
  const durable = longest(state.reached?.durable ?? [], reading?.durable ?? []);
  return {
    reached: longest(
      state.reached?.branches ?? [],
      reading?.branches ?? [],
      ...others.map(received),
      ...required,
    ),
    ...(durable.length > 0 && { durable }),
    elsewhere,
    lossBytes: limits.lossBytes ?? 0,
    confirmed: isForced ? [] : others.map((site) => ({ site, position: leastAt(evidence, site) })),
    ...(doubt && { doubt }),
    ...(isInDoubt && later.length > 0 && { later }),
    ...(others.some(isAwaited) && { isPending: true }),
    ...(state.reached?.abandons && { abandons: state.reached.abandons }),
  };
}

/**
 * Why the source may not resume. Its agent finds that out under a lease; after a restore or a takeover there is none
 * yet, so the witness compares the reports itself.
 */
export function behindOf(evidence: DataEvidence): Behind | undefined {
  const { state } = evidence;
  const { behind: claimed, facts } = (state.source && heardAt(evidence, state.source.site)?.claim) ?? {};
  const behind = claimed?.epoch === state.source?.epoch ? claimed : undefined;
  const history = facts?.role === "standby" ? facts.history : undefined;
  if (!isSourceInDoubt(state)) return behind;
  const expected = expectedOf(evidence, () => false);
  if (history === undefined) return behind && (behindAnother(behind, expected.later) ?? behind);
  return behindAnother(history, expected.later) ?? evaluateHistory(history, expected) ?? behind;
}

/** Why the source is not proven to be the newest. An unreadable site matters only if the data may have moved. */
function whyUnproven(evidence: DataEvidence): string | undefined {
  const { ticket } = evidence.state;
  const isMissed = (seen: number): boolean =>
    ticket.unconfirmed === true ? seen > ticket.epoch : seen > grantEpoch(ticket) && seen < ticket.epoch;
  const hasMissedSwitch = [...evidence.sites.keys()].some((site) =>
    heardAt(evidence, site)?.seen.some(isMissed),
  );
  const unknown = otherSites(evidence).find((site) => !isKnown(evidence, site));
  const isUnwatched = isSourceUnwatched(evidence.state);
  const cause = isUnwatched ? "the group was removed" : "the witnesses have missed a switch";
  return unknown === undefined || !(hasMissedSwitch || isUnwatched)
    ? undefined
    : `${cause}, and the database at ${unknown} does not show whether it has later writes`;
}

/** The position that a standby must show before its promotion: what it has confirmed, as far as `loss` demands that. */
function leastAt(evidence: DataEvidence, site: SiteId): number {
  const { state, limits, reading } = evidence;
  if (hasAllWrites(state, site)) return confirmedAt(evidence, site) ?? 0;
  const follower = reading?.followers.find((one) => one.site === site);
  return Math.max(0, Math.min(follower?.position ?? 0, (reading?.position ?? 0) - (limits.lossBytes ?? 0)));
}

function otherSites({ sites, state }: DataEvidence): readonly SiteId[] {
  return [...sites.keys()].filter((site) => site !== state.source?.site);
}

export function isReporting(evidence: DataEvidence, site: SiteId): boolean {
  return (heardAt(evidence, site)?.ageMs ?? Number.POSITIVE_INFINITY) <= evidence.leaseMs;
}

/** Whether it is known what the site's database contains. One that waits for consent has been compared already. */
export function isKnown(evidence: DataEvidence, site: SiteId): boolean {
  const facts = heardAt(evidence, site)?.claim.facts;
  if (facts === undefined) return false;
  // An old report may be from before the removal, and a writable database may be taking writes.
  if (isSourceUnwatched(evidence.state) && (!isReporting(evidence, site) || mayBeWritable(facts)))
    return false;
  return facts.history !== undefined || facts.role === "empty" || facts.diverged?.isWaiting === true;
}

/** Whether the site has streamed from this source. If not, it may have writes that a failover or a person gave up. */
function hasFollowed({ state, reading }: DataEvidence, site: SiteId): boolean {
  return [...(state.reached?.followers ?? []), ...(reading?.followers ?? [])].some(
    (one) => one.site === site,
  );
}

/** The branch that the source was last known to write. */
function headOf({ state, reading }: DataEvidence): string | undefined {
  return (reading?.branches ?? state.reached?.branches)?.at(-1)?.id;
}

/**
 * What a standby has of the source's last branch. A later branch of its own is ignored, because it comes from a
 * promotion that acknowledged nothing.
 */
function receivedBy(evidence: DataEvidence, site: SiteId): readonly Branch[] {
  const heard = heardAt(evidence, site);
  if (heard === undefined || !hasFollowed(evidence, site)) return [];
  const present = isReporting(evidence, site) ? newestOf(heard.claim.facts.history) : [];
  return longest(heard.followed, present).filter(({ id }) => id === headOf(evidence));
}

/**
 * The site's newest branches, in case it became the source without the log's knowledge. Empty if the site had left the
 * source's history before the last known branch, or waits for consent.
 */
function laterAt(evidence: DataEvidence, site: SiteId): readonly Branch[] {
  const { history, diverged } = heardAt(evidence, site)?.claim.facts ?? {};
  const head = headOf(evidence);
  const isDescendant = head === undefined || history?.branches.some(({ id }) => id === head) === true;
  return isDescendant && diverged?.isWaiting !== true ? newestOf(history) : [];
}
