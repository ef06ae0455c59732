/**
 * Which sites could become primary, and why the others could not.
 *
 * A candidate is up in the majority's view, has been so for the group's stability, passes its checks for promotion, and
 * was not left behind by a failed switch. A site that the majority has no opinion of is not a candidate: moving to the
 * unknown is worse than waiting.
 */
import type { SiteId, WitnessId } from "../base/ids.js";
import { type ClusterConfig, type GroupConfig, majority } from "../model/config.js";
import { isUnderMaintenance, type Maintenance } from "../model/maintenance.js";
import type { Look, SiteVerdict, TargetVerdict, UnheardSite } from "../model/observation.js";
import type { GroupState } from "../model/state.js";
import { duration, siteBecause, targetsBecause } from "./evidence-text.js";

/** All that policy looks at. `nowMs`: cluster time. */
export interface PolicyInput {
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
  readonly state: GroupState;
  readonly verdicts: readonly SiteVerdict[];
  readonly nowMs: number;
  /** The newest view of each witness. Absent: what only views tell is not asked. */
  readonly heard?: readonly HeardView[];
  /** The other groups that move together with it, each without partners of its own. Absent: none. */
  readonly partners?: readonly PolicyInput[];
  readonly maintenance?: readonly Maintenance[] | undefined;
  /** The failback windows that are open now, as the configuration writes them. Absent: none. */
  readonly openWindows?: readonly string[] | undefined;
}

/** What is known here of one witness's view. */
export interface HeardView {
  readonly witness: WitnessId;
  /** How long ago it came. */
  readonly ageMs: number;
  readonly unheard: readonly UnheardSite[];
  readonly looks: readonly Look[];
  /** Only in a follower's reports: the real view does not reach the follower, and this is a guess. */
  readonly isMissing?: true;
}

/** The verdict on a site; unknown where the caller has none. */
export function verdictOn(input: PolicyInput, site: SiteId): SiteVerdict {
  return (
    input.verdicts.find((verdict) => verdict.site === site) ?? {
      site,
      verdict: "unknown",
      sinceMs: null,
      targets: [],
    }
  );
}

/**
 * Why `site` is not up and stable for `upForMs`, as the end of a sentence that begins with its name; null
 * when it is.
 */
export function whyNotUp(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  const verdict = verdictOn(input, site);
  if (verdict.verdict === "down") return `is down (${siteBecause(verdict)})`;
  if (verdict.verdict === "unknown") return `is neither up nor down for a majority (${siteBecause(verdict)})`;
  const forMs = verdict.sinceMs === null ? 0 : input.nowMs - verdict.sinceMs;
  return forMs < upForMs ? `has been up for ${duration(forMs)}, and must be for ${duration(upForMs)}` : null;
}

/**
 * Which check for promotion `site` does not pass in the majority's view, as the end of a sentence that begins with its
 * name; null: none. The site that holds the ticket was judged when it got it, and its data are the ones that count.
 */
export function whyUnfit(input: PolicyInput, site: SiteId): string | null {
  if (input.state.ticket.site === site) return null;
  const { targets } = verdictOn(input, site);
  const failed = targets.filter(({ forPromotion, verdict }) => forPromotion === true && verdict !== "up");
  return failed.length === 0 ? null : `fails its checks for promotion (${targetsBecause(failed)})`;
}

/** Why `site` waits for a person, as the end of a sentence that begins with its name; null: it does not. */
export function whyExcluded(input: PolicyInput, site: SiteId): string | null {
  if (input.state.failedSites.includes(site))
    return "is excluded since a switch to it failed (`pointsman resume` admits it again)";
  return isUnderMaintenance(input, site) && input.state.ticket.site !== site
    ? `is under maintenance (\`pointsman drain-site ${site} --end\` admits it again)`
    : null;
}

/** Why `site` is not a candidate, as the end of a sentence that begins with its name; null when it is one. */
export function whyNotCandidate(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  return whyExcluded(input, site) ?? whyNotUp(input, site, upForMs) ?? whyUnfit(input, site);
}

/**
 * Whether a majority has had good answers of all that `site` needs since `failing`, which is down, began to fail. A
 * witness that does not see that one down has to have spoken since a majority does: by then it would have noticed.
 */
export function isHeardSince(input: PolicyInput, site: SiteId, failing: SiteId): boolean {
  const { config, group, heard, nowMs } = input;
  if (heard === undefined) return true;
  const down = verdictOn(input, failing);
  const downForMs = nowMs - (down.sinceMs ?? nowMs);
  const hasHeard = (witness: WitnessId): boolean => {
    const view = heard.find((one) => one.witness === witness);
    if (view === undefined) return false;
    if (view.unheard.some((one) => one.group === group.id && one.site === site && one.since === failing))
      return false;
    return (
      view.isMissing === true ||
      view.ageMs < downForMs ||
      down.targets.some((target) => target.required && target.down.includes(witness))
    );
  };
  const required = verdictOn(input, site).targets.filter((target) => target.required);
  return required.every(({ up }) => up.filter(hasHeard).length >= majority(config));
}

/** What a switch to `site` would fail at, as the end of a sentence that begins with its name; null: nothing known. */
export function whyUnable(input: PolicyInput, site: SiteId): string | null {
  const { fault } = verdictOn(input, site);
  return fault === undefined ? null : `fails a preflight check (${fault})`;
}

/** The first target that `site` needs and that no majority would see up without the witnesses at `lost`. */
export function unseenWithout(input: PolicyInput, site: SiteId, lost: SiteId): TargetVerdict | undefined {
  const { config } = input;
  const left = config.witnesses.flatMap((witness) => (witness.site === lost ? [] : [witness.id]));
  return verdictOn(input, site).targets.find(
    ({ required, forPromotion, up }) =>
      (required || forPromotion === true) && up.filter((id) => left.includes(id)).length < majority(config),
  );
}

/**
 * Why `site` may stop being a candidate in a moment, as the end of a sentence that begins with its name; null: no
 * reason. The witnesses at a primary that is down may be lost with it, and still count until they are missed.
 */
function whyDoubtful(input: PolicyInput, site: SiteId): string | null {
  const primary = input.state.ticket.site;
  if (primary === null || verdictOn(input, primary).verdict !== "down") return null;
  const unseen = unseenWithout(input, site, primary);
  return unseen === undefined
    ? null
    : `needs a witness at site ${primary} for a majority on ${unseen.target}`;
}

/**
 * The first candidate of `sites`, and a line on each one that was passed over. A doubtful one is the second choice. One
 * that fails a preflight check is the last: the check may be wrong, and nothing is lost by trying.
 */
export function firstCandidate(
  input: PolicyInput,
  sites: readonly SiteId[],
): { readonly site: SiteId | null; readonly passed: readonly string[] } {
  const passed: string[] = [];
  type Choice = { readonly site: SiteId; readonly passed: readonly string[] };
  let second: Choice | null = null;
  let lastResort: Choice | null = null;
  for (const site of sites) {
    const why = whyNotCandidate(input, site, input.group.stabilityMs);
    const unable = whyUnable(input, site);
    const flaw = why ?? unable ?? whyDoubtful(input, site);
    if (flaw === null) return { site, passed };
    if (why === null && unable === null) second ??= { site, passed: [...passed] };
    if (why === null) lastResort ??= { site, passed: [...passed] };
    passed.push(`site ${site} ${flaw}`);
  }
  return second ?? lastResort ?? { site: null, passed };
}

/** Every site of the group is down in the majority's view. */
export function isAllDown(input: PolicyInput): boolean {
  return input.group.sites.every(({ site }) => verdictOn(input, site).verdict === "down");
}
