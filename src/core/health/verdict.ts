/**
 * Combines the witnesses' opinions into verdicts. Pure functions of the configuration and the replicated records.
 *
 * The majority is of all configured witnesses, not of those that answered: with two of five cut off, three
 * must agree. A witness that is missing, stale or abstaining counts as unknown, never as up or down.
 *
 *   target: up or down when a majority says so, else unknown
 *   site:   down when any required target is down; up when all required targets are up; else unknown. A site without
 *           required targets (which configuration refuses) is unknown: absence of evidence is not health.
 *           A check for promotion is not required: policy applies it only to a site that is to become primary.
 *           A check with `required: primary` is required only where the service should be running.
 *           The agents that hold the site's ticket are required: all of them, or one if configured as `any`.
 *           A silent agent is not required while the site still serves without it.
 *           A new check is not required of the site that holds the ticket: if it fails, the check is more likely at
 *           fault than the site.
 */
import { logIndex, type SiteId, type WitnessId } from "../base/ids.js";
import { agentsAt, agentTarget, needsOneAgent } from "../model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  majority,
  type TargetConfig,
  type TargetKey,
  targetKey,
} from "../model/config.js";
import { DATA_TARGET, isUnsynced } from "../model/database/data.js";
import { lookup } from "../model/group.js";
import type { Observation, Opinion, OwnProbe, SiteVerdict, TargetVerdict } from "../model/observation.js";
import { isServiceExpected, probedUnder } from "../model/primary-checks.js";
import type { GroupState, State } from "../model/state.js";
import {
  currentFaults,
  type Fault,
  MOVE_EMPTIES,
  stopsFailover,
  stopsPlanned,
} from "../model/status/readiness.js";
import { UNSYNCED_TEXT } from "./database/fitness.js";

type Records = State["witnesses"];

/** The role of a target in its site's verdict. */
type AskedTarget = Pick<TargetConfig, "id" | "required" | "forPromotion" | "atPrimary" | "weight">;

/**
 * The majority's verdict on one target, with the evidence of the witnesses that see it down. With `epoch`, only
 * opinions formed under it count.
 */
export function evaluateTarget(
  config: ClusterConfig,
  target: TargetKey,
  { required, forPromotion, weight }: Omit<AskedTarget, "id">,
  witnesses: Records,
  epoch?: number | null,
): TargetVerdict {
  const voters: Record<Opinion, WitnessId[]> = { up: [], down: [], unknown: [] };
  const since: Record<Opinion, number[]> = { up: [], down: [], unknown: [] };
  const reasons: { witness: WitnessId; text: string }[] = [];
  const answers: string[] = [];
  for (const { id } of config.witnesses) {
    const record = witnesses[id];
    const last = record?.observations[target];
    const observation = epoch === undefined || last?.evidence.epoch === epoch ? last : undefined;
    const heard = record !== undefined && observation !== undefined && !record.stale && !record.abstaining;
    const opinion = heard ? observation.opinion : "unknown";
    voters[opinion].push(id);
    // An opinion counts from when it was formed or its witness became trusted again, whichever is later.
    if (heard) since[opinion].push(Math.max(observation.sinceMs, record.sinceMs));
    if (heard && opinion === "down") reasons.push({ witness: id, text: observation.evidence.text });
    if (heard && opinion === "down" && observation.evidence.kind === "definite")
      answers.push(observation.evidence.text);
  }
  const quorum = majority(config);
  const verdict = voters.up.length >= quorum ? "up" : voters.down.length >= quorum ? "down" : "unknown";
  const [answer] = verdict === "down" && 2 * answers.length >= reasons.length ? answers : [];
  return {
    target,
    required,
    ...(forPromotion === true ? { forPromotion } : {}),
    ...(weight === undefined ? {} : { weight }),
    verdict,
    ...voters,
    sinceMs: verdict === "unknown" ? null : quorumSince(since[verdict], quorum),
    reasons,
    ...(answer === undefined ? {} : { answer }),
  };
}

/** Whether any witness's last opinion of the target, other than unknown, is down. */
export function wasLastDown({ witnesses }: Pick<State, "witnesses">, target: TargetKey): boolean {
  return Object.values(witnesses).some(({ observations }) => {
    const last = observations[target];
    return last?.opinion === "down" || last?.wasDown === true;
  });
}

/**
 * Since when a majority has agreed: the `quorum`-th earliest time at which an agreeing witness formed its opinion. The
 * majority was complete at that moment, and none of its members has changed its opinion since. (An earlier, different
 * majority is not counted, so stability is never overstated.)
 */
function quorumSince(times: readonly number[], quorum: number): number | null {
  return [...times].sort((a, b) => a - b)[quorum - 1] ?? null;
}

/** The verdict on one site of a group. */
export function evaluateSite(
  config: ClusterConfig,
  group: GroupConfig,
  site: SiteId,
  witnesses: Records,
  current?: GroupState,
): SiteVerdict {
  const configured = group.sites.find((candidate) => candidate.site === site)?.targets ?? [];
  const agents = agentsAt(group, site).map(
    (agent): AskedTarget => ({ id: agentTarget(agent), required: true }),
  );
  const isObserved = group.mode === "observe";
  const isServing = (isObserved ? current?.observed : current?.ticket)?.site === site;
  const evaluateService = (key: TargetKey): TargetVerdict => {
    const epoch = probedUnder(current, site);
    const required = isObserved ? isServing : current !== undefined && isServiceExpected(current, site);
    const verdict = evaluateTarget(config, key, { required }, witnesses, epoch);
    return { ...verdict, atPrimary: true, ...(epoch === null && { isIdle: true }) };
  };
  const all = [...configured, ...agents].map((target) => {
    const key = targetKey(group.id, site, target.id);
    const verdict = target.atPrimary ? evaluateService(key) : evaluateTarget(config, key, target, witnesses);
    if (verdict.isIdle) return verdict;
    return current?.newChecks?.includes(key) === true ? { ...verdict, isNew: true } : verdict;
  });
  const ofAgents = all.slice(configured.length);
  const targets = [
    ...all.slice(0, configured.length),
    ...(needsOneAgent(group, site) ? requireBest(ofAgents) : ofAgents).map((one) =>
      isUnheard(one) && isAwaited(group, site, one, current) ? { ...one, required: false } : one,
    ),
  ];
  if (group.data !== undefined) targets.push(evaluateData(config, group, site, witnesses, current));
  const required = targets.filter((target) => target.required && !(isServing && target.isNew === true));
  const down = required.filter((target) => target.verdict === "down");
  if (down.length > 0) return { site, verdict: "down", sinceMs: Math.min(...sinceOf(down)), targets };
  if (required.length > 0 && required.every((target) => target.verdict === "up")) {
    return { site, verdict: "up", sinceMs: Math.max(...sinceOf(required)), targets };
  }
  return { site, verdict: "unknown", sinceMs: null, targets };
}

/** No majority hears the agent that this verdict is about. */
export function isUnheard({ verdict, answer }: TargetVerdict): boolean {
  return verdict !== "up" && answer === undefined;
}

/** The site serves without this agent so far. */
function isAwaited(
  group: GroupConfig,
  site: SiteId,
  { target }: TargetVerdict,
  current?: GroupState,
): boolean {
  const ungated = current?.ticket.ungated?.agents ?? [];
  return (
    group.mode === "observe" ||
    ungated.some((agent) => targetKey(group.id, site, agentTarget(agent)) === target)
  );
}

/** Opinions about an earlier source do not count, and the log knows first that a site is no longer synced. */
function evaluateData(
  config: ClusterConfig,
  group: GroupConfig,
  site: SiteId,
  witnesses: Records,
  current?: GroupState,
): TargetVerdict {
  const key = targetKey(group.id, site, DATA_TARGET);
  const seen = evaluateTarget(
    config,
    key,
    { required: false, forPromotion: true },
    witnesses,
    current?.source?.epoch ?? 0,
  );
  if (seen.verdict !== "up" || current === undefined || !isUnsynced(group, current, site)) return seen;
  return { ...seen, verdict: "down", up: [], down: [...seen.up, ...seen.down], answer: UNSYNCED_TEXT };
}

/** The verdicts on a group's sites if this witness, with these observations, were the only one. */
export function evaluateAlone(
  config: ClusterConfig,
  group: GroupConfig,
  seen: readonly Observation[],
  current?: GroupState,
): readonly OwnProbe[] {
  const alone = { ...config, witnesses: config.witnesses.slice(0, 1) };
  const observations = Object.fromEntries(
    seen.map((one) => [one.target, { ...one, sinceMs: 0, sinceWallMs: 0, index: logIndex(0) }]),
  );
  const records = Object.fromEntries(
    alone.witnesses.map(({ id }) => [
      id,
      { witness: id, stale: false, abstaining: false, sinceMs: 0, observations },
    ]),
  );
  return group.sites.map(({ site }) => {
    const { verdict: opinion, targets } = evaluateSite(alone, group, site, records, current);
    const decisive = targets.find((one) => one.required && one.verdict === opinion)?.target ?? "";
    return { site, opinion, text: observations[decisive]?.evidence.text ?? "no result yet" };
  });
}

/** Where one agent is enough, only the best one is required: the one that has been up longest, or went down last. */
function requireBest(agents: readonly TargetVerdict[]): TargetVerdict[] {
  const withVerdict = (opinion: Opinion): TargetVerdict[] =>
    agents.filter(({ verdict }) => verdict === opinion).sort((a, b) => (a.sinceMs ?? 0) - (b.sinceMs ?? 0));
  const best = withVerdict("up")[0] ?? withVerdict("unknown")[0] ?? withVerdict("down").at(-1);
  return agents.map((agent) => ({ ...agent, required: agent === best }));
}

/** The verdicts on all sites of a group, in priority order. `current`: the group's replicated state. */
export function evaluateGroup(
  config: ClusterConfig,
  group: GroupConfig,
  witnesses: Records,
  current?: GroupState,
): readonly SiteVerdict[] {
  const verdicts = group.sites.map(({ site }) => evaluateSite(config, group, site, witnesses, current));
  const reports = config.witnesses.flatMap(({ id }) => {
    const { stale = true, preflights = {} } = witnesses[id] ?? {};
    const report = lookup(preflights, group.id);
    return stale ? [] : [current === undefined ? (report?.faults ?? []) : currentFaults(report, current)];
  });
  if (reports.every((faults) => faults.length === 0)) return verdicts;
  return verdicts.map((verdict) => ({ ...verdict, ...faultsAt(group, verdict.site, reports) }));
}

/** `reports`: the faults reported by each witness that is not stale. */
function faultsAt(
  group: GroupConfig,
  site: SiteId,
  reports: readonly (readonly Fault[])[],
): Pick<SiteVerdict, "fault" | "plannedFault" | "emptied"> {
  const isForAll = ({ stops }: Fault): boolean => stops === "any_witness";
  const own = reports.flat().find((one) => one.site === site && isForAll(one) && stopsFailover(group, one));
  const met = reports.map((faults) =>
    faults.filter((one) => (one.site ?? site) === site && stopsPlanned(group, one)),
  );
  const planned =
    met.flat().find(isForAll) ?? (met.every((faults) => faults.length > 0) ? met[0]?.[0] : undefined);
  const emptied = reports.flat().find((one) => one.code === MOVE_EMPTIES && one.site === site)?.message;
  return {
    ...(own && { fault: own.message }),
    ...(planned && { plannedFault: planned.message }),
    ...(emptied && { emptied }),
  };
}

function sinceOf(targets: readonly TargetVerdict[]): number[] {
  return targets.map((target) => target.sinceMs ?? 0);
}
