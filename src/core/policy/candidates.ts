/**
 * Which sites could become primary, and why the others could not.
 *
 * A candidate is up in the majority's view, has been up for the group's stability period, passes its checks for
 * promotion, and was not excluded after a failed switch. A site without a majority verdict is not a candidate: moving
 * to a site in an unknown state is worse than waiting.
 */

import type { SiteId, WitnessId } from "../base/ids.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { type ShutdownOf, type ShutdownStage, shutdownAt } from "../model/agents/shutdown.js";
import { type ClusterConfig, type GroupConfig, majority, targetKey } from "../model/config.js";
import { DATA_TARGET } from "../model/database/data.js";
import { isUnderMaintenance, type Maintenance } from "../model/maintenance.js";
import type { Discovery, SiteVerdict, TargetVerdict, UnheardSite } from "../model/observation.js";
import { isServiceDown } from "../model/primary-checks.js";
import type { GroupState } from "../model/state.js";
import { duration, siteBecause, siteFailure, targetsBecause } from "./evidence-text.js";

/** Everything that policy depends on. `nowMs`: cluster time. */
export interface PolicyInput {
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
  readonly state: GroupState;
  readonly verdicts: readonly SiteVerdict[];
  readonly nowMs: number;
  /** As in the state. */
  readonly logVersion?: number | undefined;
  /** The newest view of each witness. If absent, conditions that depend on views are skipped. */
  readonly heard?: readonly HeardView[];
  /** The other groups that move together with it, each without partners of its own. Absent: none. */
  readonly partners?: readonly PolicyInput[];
  /** Only in the input that stands for a whole set: the groups that were merged into it. */
  readonly merged?: readonly PolicyInput[];
  readonly maintenance?: readonly Maintenance[] | undefined;
  /** The failback windows that are open now, as written in the configuration. Absent: none. */
  readonly openWindows?: readonly string[] | undefined;
  /** Whether the leader hears nothing from that agent. Absent: only the leader's last note tells. */
  readonly isSilent?: (agent: string) => boolean;
  /** Whether the leader has missed that agent's last few reports, or has had none yet. Absent: it has not. */
  readonly isOverdue?: (agent: string) => boolean;
  /** What agents have told the leader about a shutdown. Absent: nothing. */
  readonly shutdownOf?: ShutdownOf;
  /** By group: why its failing primary may be back soon (witness/views/failover-waits.ts). Absent: none may. */
  readonly waits?: Readonly<Record<string, string>> | undefined;
}

/** What this witness knows about one witness's view. */
export interface HeardView {
  readonly witness: WitnessId;
  /** The time since the view arrived. */
  readonly ageMs: number;
  readonly unheard: readonly UnheardSite[];
  readonly looks: readonly Discovery[];
  /** Of the configuration that the view follows. */
  readonly configVersion?: number | undefined;
  /** The log may not show this: if most disks stall, nothing can be written. */
  readonly diskFault?: string;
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

/** Why `site` has not been up for `upForMs`, as a phrase to follow its name; null if it has. */
export function whyNotUp(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  const verdict = verdictOn(input, site);
  if (verdict.verdict === "down") return siteFailure(verdict);
  if (verdict.verdict === "unknown") return `is not known to be up or down (${siteBecause(verdict)})`;
  const forMs = verdict.sinceMs === null ? 0 : input.nowMs - verdict.sinceMs;
  return forMs < upForMs
    ? `has been up for ${duration(forMs)}, and counts as stable after ${duration(upForMs)}`
    : null;
}

/**
 * Which checks for promotion `site` fails in the majority's view, as a phrase to follow its name; null if none. The
 * ticket's holder is exempt: it was checked when it got the ticket, and its data is authoritative.
 */
export function whyUnfit(input: PolicyInput, site: SiteId): string | null {
  if (input.state.ticket.site === site) return null;
  const { targets } = verdictOn(input, site);
  const failed = targets.filter(({ forPromotion, verdict }) => forPromotion === true && verdict !== "up");
  const data = failed.find(({ target }) => target.includes(`/${DATA_TARGET}`))?.answer;
  if (data !== undefined) return `is not fit to take over (${data})`;
  return failed.length === 0 ? null : `fails its checks for promotion (${targetsBecause(failed)})`;
}

/** Why a planned move would lose data that the primary keeps by staying, with the remedy; null if it would not. */
export function whyMoveEmpties(input: PolicyInput): string | null {
  const found = (input.merged ?? [input]).flatMap((one) => {
    const { site } = one.state.ticket;
    return site === null || site !== one.state.source?.site ? [] : (verdictOn(one, site).emptied ?? []);
  });
  return found[0] ?? null;
}

/** The stage of a shutdown that takes `site` down, for the group or for one that is merged into it. */
export function shutdownOfSite(input: PolicyInput, site: SiteId): ShutdownStage | undefined {
  const stages = (input.merged ?? [input]).map((one) => {
    const isUp = (agent: string): boolean =>
      verdictOn(one, site).targets.some(
        ({ target, verdict }) =>
          target === targetKey(one.group.id, site, agentTarget(agent)) && verdict !== "down",
      );
    return one.shutdownOf && shutdownAt(one.group, site, one.shutdownOf, isUp);
  });
  return stages.includes("proceeding") ? "proceeding" : stages.find((stage) => stage !== undefined);
}

/** Why `site` is excluded whatever its health, as a phrase to follow its name; null if it is not. */
export function whyExcluded(input: PolicyInput, site: SiteId): string | null {
  if (input.state.failedSites.includes(site))
    return "is excluded since a switch to it failed (`pointsman resume` admits it again)";
  if (shutdownOfSite(input, site) !== undefined && verdictOn(input, site).verdict !== "down")
    return "is shutting down";
  return isUnderMaintenance(input, site) && input.state.ticket.site !== site
    ? `is under maintenance (\`pointsman drain-site ${site} --end\` admits it again)`
    : whyAhead(input, site);
}

/** Why an agent of `site` would refuse the ticket, as a phrase to follow the site's name; null if none would. */
export function whyAhead(input: PolicyInput, site: SiteId): string | null {
  const [fault] = (input.merged ?? [input]).flatMap(({ group, state: { agentFaults = [] } }) =>
    agentFaults.filter(({ agent, code }) => code === "agent_ahead" && agentsAt(group, site).includes(agent)),
  );
  return fault === undefined ? null : `cannot become primary (${fault.message})`;
}

/** Why the service may not start at `site`, as a phrase to follow its name; null if there is no reason. */
export function whyUnrepaired(input: PolicyInput, site: SiteId): string | null {
  const failed = (input.merged ?? [input]).find(
    (one) =>
      one.state.failedServices?.includes(site) &&
      (one.state.ticket.site !== site || isServiceDown(verdictOn(one, site))),
  );
  return failed === undefined
    ? null
    : `was left because its service failed, and no check can show a repair (confirm it with \`pointsman resume ${failed.group.id}\`)`;
}

/** Why `site` is not a candidate, as a phrase to follow its name; null if it is one. */
export function whyNotCandidate(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  return whyExcluded(input, site) ?? whyNotUp(input, site, upForMs) ?? whyUnfit(input, site);
}

/**
 * Whether a majority has probed every required target of `site` successfully since `failing`, which is down, began to
 * fail. A witness that does not see `failing` down counts only if its view is newer than the majority's verdict: by
 * then it would have noticed the failure.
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

/** Why a switch to `site` would fail, as a phrase to follow its name; null if no fault is known. */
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
 * Why `site` may soon stop being a candidate, as a phrase to follow its name; null if there is no reason. The witnesses
 * at a failed primary may have been lost with it, but still count until they time out.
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
 * The first candidate among `sites`, with a line for each site that was skipped. A doubtful site is the second choice.
 * One that fails a preflight check is the last resort: the check may be wrong, and trying costs nothing.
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
    const error = why ?? unable ?? whyDoubtful(input, site) ?? whyUnrepaired(input, site);
    if (error === null) return { site, passed };
    if (why === null && unable === null) second ??= { site, passed: [...passed] };
    if (why === null) lastResort ??= { site, passed: [...passed] };
    passed.push(`site ${site} ${error}`);
  }
  return second ?? lastResort ?? { site: null, passed };
}

/** For a choice in which any site that is up counts as stable. */
export function withoutStability(input: PolicyInput): PolicyInput {
  return { ...input, group: { ...input.group, stabilityMs: 0 } };
}

/** Every site of the group is down in the majority's view. */
export function isAllDown(input: PolicyInput): boolean {
  return input.group.sites.every(({ site }) => verdictOn(input, site).verdict === "down");
}
