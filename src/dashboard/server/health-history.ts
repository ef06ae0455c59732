/** The witnesses' observations of a group over time, and the majority's verdicts, from the audit records. Pure. */
import { logIndex, type SiteId, siteId } from "../../core/base/ids.js";
import { evaluateGroup, evaluateSite, evaluateTarget } from "../../core/health/verdict.js";
import { agentTarget } from "../../core/model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  isRequiredOfPrimary,
  majority,
  targetKey,
} from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import { movesOf } from "../../core/model/move.js";
import type { Opinion } from "../../core/model/observation.js";
import { fieldsOf } from "../../core/model/old-records.js";
import { IDLE_TEXT, primaryChecks } from "../../core/model/primary-checks.js";
import {
  type AuditRecord,
  type GroupState,
  HISTORY_MAX,
  type RecordedObservation,
  type State,
  type WitnessRecord,
} from "../../core/model/state.js";
import type { Sighting } from "./view.js";

/** Only the newest changes are replayed. */
const CHANGES_MAX = 400;

export interface HealthHistory {
  /** Oldest first. */
  readonly sightings: readonly Sighting[];
  /** By site: its verdict from each moment on, oldest first. */
  readonly verdicts: ReadonlyMap<string, readonly VerdictChange[]>;
  /** Nothing is known before this record; null if the history is complete. */
  readonly since: AuditRecord | null;
}

interface VerdictChange {
  readonly atMs: number;
  readonly wallMs: number;
  readonly verdict: Opinion;
}

/** A witness's opinion of a target, or whether its opinions count. */
type Change = { readonly record: AuditRecord; readonly witness: string } & (
  | { readonly sighting: Sighting }
  | { readonly counts: boolean }
);

export function healthHistory(state: State, config: ClusterConfig, group: GroupConfig): HealthHistory {
  const all = state.history.filter(
    ({ kind, group: id }) => kind === "witness" || (kind === "observation" && id === group.id),
  );
  const records = all.slice(-CHANGES_MAX);
  const oldest = state.history.length < HISTORY_MAX ? null : state.history[0];
  const since = (all.length > records.length ? records[0] : oldest) ?? null;
  const changes = records.flatMap((record) => changeOf(record) ?? []);
  const sightings = changes.flatMap((change) => ("sighting" in change ? [change.sighting] : []));
  const current = lookup(state.groups, group.id);
  const enabledMs = enabledAt(current);
  // A group that was enabled later may not have existed yet, so nothing is assumed about its targets.
  const isCut = since !== null && enabledMs < since.atMs;
  const witnesses = before(state, group, changes, isCut);
  // A site serves without its agents while the group is observed, and until agents that were added have started.
  const asObserved: GroupConfig = { ...group, mode: "observe" };
  const sites = group.sites.map(({ site }) => {
    const startedMs = isCut ? undefined : agentsStartedAt(config, sightings, site);
    const isAwaited = current?.ticket.ungated !== undefined && current.ticket.site === site;
    return { site, agentsFromMs: Math.max(enabledMs, startedMs ?? (isAwaited ? Infinity : -Infinity)) };
  });
  const verdicts = new Map<string, VerdictChange[]>(group.sites.map(({ site }) => [site, []]));
  // A check with `required: primary` counts from when it passes until a witness stops probing it.
  const counting = new Set<string>();
  const hasFailed = (key: string): boolean => {
    const { verdict, up, down } = evaluateTarget(config, key, { required: false }, witnesses);
    if (verdict === "up") counting.add(key);
    else if (up.length + down.length === 0) counting.delete(key);
    return verdict === "down" && counting.has(key);
  };
  const evaluate = ({ atMs, wallMs }: AuditRecord): void => {
    for (const { site, agentsFromMs } of sites) {
      const ofHost = evaluateSite(config, atMs > agentsFromMs ? group : asObserved, site, witnesses).verdict;
      const verdict = primaryChecks(group, site).map(hasFailed).includes(true) ? "down" : ofHost;
      const known = verdicts.get(site);
      if (known?.at(-1)?.verdict !== verdict) known?.push({ atMs, wallMs, verdict });
    }
  };
  if (since !== null) evaluate(since);
  for (const change of changes) {
    const known = witnesses[change.witness];
    if (known === undefined) continue;
    if ("counts" in change) known.stale = !change.counts;
    else {
      const key = keyOf(group, change.sighting);
      known.observations[key] = opinionOnly(change.sighting.opinion);
      if (change.sighting.evidence === IDLE_TEXT) counting.delete(key);
    }
    evaluate(change.record);
  }
  return { sightings, verdicts, since };
}

/** When the group's first switch began, in cluster time. Infinity: it is only observed; -Infinity: that is not kept. */
function enabledAt(group: GroupState | undefined): number {
  if (group === undefined || group.observed !== undefined) return Infinity;
  const first = movesOf(group)[0] ?? group.plan;
  return first?.from === null ? first.startedAtMs : -Infinity;
}

/** When a majority had first heard an agent of the site, in cluster time. */
function agentsStartedAt(
  config: ClusterConfig,
  sightings: readonly Sighting[],
  site: SiteId,
): number | undefined {
  const heardBy = new Set<string>();
  return sightings
    .filter((one) => one.site === site && one.opinion === "up" && one.target.startsWith(agentTarget("")))
    .find(({ witness }) => heardBy.add(witness).size >= majority(config))?.atMs;
}

function changeOf(record: AuditRecord): Change | null {
  const { atMs, wallMs } = record;
  const { witness, result, site = "", target = "", text: evidence = "" } = fieldsOf(record);
  if (witness === undefined) return null;
  if (record.kind === "witness") return { record, witness, counts: result === "reporting" };
  const opinion = result === "up" || result === "down" ? result : "unknown";
  return { record, witness, sighting: { atMs, wallMs, witness, site, target, opinion, evidence } };
}

type Replayed = Omit<WitnessRecord, "stale" | "observations"> & {
  stale: boolean;
  readonly observations: Record<string, RecordedObservation>;
};

/**
 * The witnesses' state before the first change. Values that never changed are as they are now. A value that did change
 * was unknown if the history is complete, and otherwise the opposite of what it became.
 */
function before(
  state: State,
  group: GroupConfig,
  changes: readonly Change[],
  isCut: boolean,
): Record<string, Replayed> {
  const current = state.config === null ? [] : evaluateGroup(state.config, group, state.witnesses);
  const keys = current.flatMap(({ targets }) => targets.map(({ target }) => target));
  const witnesses: Record<string, Replayed> = {};
  for (const now of Object.values(state.witnesses)) {
    const observations = Object.fromEntries(
      keys.map((key) => [key, opinionOnly(now.observations[key]?.opinion ?? "unknown")]),
    );
    witnesses[now.witness] = { ...now, stale: now.stale || now.abstaining, abstaining: false, observations };
  }
  for (const change of changes.toReversed()) {
    const known = witnesses[change.witness];
    if (known === undefined) continue;
    if ("counts" in change) known.stale = change.counts;
    else {
      const opposite = change.sighting.opinion === "up" ? "down" : "up";
      known.observations[keyOf(group, change.sighting)] = opinionOnly(isCut ? opposite : "unknown");
    }
  }
  return witnesses;
}

function keyOf(group: GroupConfig, { site, target }: Sighting): string {
  return targetKey(group.id, siteId(site), target);
}

function opinionOnly(opinion: Opinion): RecordedObservation {
  const evidence = { kind: "start", text: "", count: 0, falseAlarm: null, rttMs: null, loss: null } as const;
  return { opinion, sinceMs: 0, sinceWallMs: 0, index: logIndex(0), evidence };
}

/**
 * When a witness first saw the failure by which the site was down at `atMs`, in cluster time. Null: it was not down
 * then, or the records of its failure are gone.
 */
export function firstFailure(
  { sightings, verdicts }: HealthHistory,
  group: GroupConfig,
  site: string,
  atMs: number,
): number | null {
  if (verdicts.get(site)?.findLast((change) => change.atMs <= atMs)?.verdict !== "down") return null;
  const targets = group.sites.find((one) => one.site === site)?.targets ?? [];
  const optional = targets.filter((one) => !isRequiredOfPrimary(one)).map(({ id }) => id);
  const latest = new Map<string, Sighting>();
  for (const one of sightings) {
    if (one.site === site && one.atMs <= atMs && !optional.includes(one.target))
      latest.set(`${one.witness} ${one.target}`, one);
  }
  // A witness with a bad link may have reported a target down long before it was.
  const downMs = verdicts.get(site)?.findLast((change) => change.atMs <= atMs)?.atMs ?? atMs;
  const times = [...latest.values()].filter(
    (one) => one.opinion === "down" && one.atMs >= downMs - LONE_OPINION_MS,
  );
  return times.length === 0 ? null : Math.min(...times.map((one) => one.atMs));
}

/** An opinion that the majority did not share for this long had a different cause. Unit: ms. */
const LONE_OPINION_MS = 60_000;
