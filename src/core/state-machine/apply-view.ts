/**
 * `observe` and `stale`: each witness's view, as committed to the log.
 *
 * `sinceMs` and `index` of an observation change only with the opinion, so that "down since" is the time of the change
 * and not of the last repetition; the evidence is refreshed each time. The history records only changes of opinion, and
 * a witness falling silent or returning.
 */

import { allWatched } from "../model/agents/lease.js";
import type { ClusterConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { logVersionOf, WAS_DOWN_VERSION } from "../model/log/log-version.js";
import { isSameOpinion, type Observation } from "../model/observation.js";
import type { RecordedObservation, State, WitnessRecord } from "../model/state.js";
import { isSamePreflight, type Preflight } from "../model/status/readiness.js";
import { type AuditEvent, auditEvent, type Change, refused, type Stamp, withFields } from "./change.js";
import { withoutExcused } from "./failed-services.js";
import { withoutPassed } from "./new-checks.js";

/** Stores one witness's view in the state; targets that are not configured are dropped. */
export function observe(state: State, stamp: Stamp, command: CommandOf<"observe">): Change {
  const before = lookup(state.witnesses, command.witness);
  if (before === undefined || state.config === null)
    return refused(`no witness ${command.witness} is configured`);
  const seen = new Map(command.observations.map((observation) => [observation.target, observation]));
  const observed: AuditEvent[] = [];
  const observations: Record<string, RecordedObservation> = {};
  // Rebuilt in configuration order, so that equal views have equal encodings.
  for (const { key, group, site, name } of allWatched(state.config)) {
    const old = lookup(before.observations, key);
    const now = seen.get(key);
    const record = now === undefined ? old : recorded(old, now, stamp);
    if (record === undefined) continue;
    const wasDown =
      record.opinion === "unknown" && old?.opinion === "down" && logVersionOf(state) >= WAS_DOWN_VERSION;
    observations[key] = wasDown ? { ...record, wasDown } : record;
    if (record.opinion === (old?.opinion ?? "unknown")) continue;
    const [{ witness }, text] = [before, because(record)];
    const message = `site ${site} of ${group.id}: target ${name} ${SEEN[record.opinion]} by ${witness} (${text})`;
    const fields = { result: record.opinion, site, target: name, witness, text };
    observed.push(withFields(auditEvent("observation", group.id, message), fields));
  }
  const after: WitnessRecord = {
    witness: before.witness,
    stale: false,
    abstaining: command.abstaining,
    sinceMs: before.stale || before.abstaining !== command.abstaining ? stamp.nowMs : before.sinceMs,
    observations,
    ...preflightsAfter(before, state.config, command.preflights),
  };
  const seenState = withWitness(state, after, [...conditionEvents(before, after), ...observed]);
  const passed = withoutPassed(seenState.state);
  return {
    kind: "changed",
    state: withoutExcused(passed.state),
    events: [...seenState.events, ...passed.events],
  };
}

/** The record's preflight reports merged with the `changed` ones, for the configured groups and in their order. */
export function preflightsAfter(
  { preflights }: WitnessRecord,
  config: ClusterConfig,
  changed?: readonly Preflight[],
): Pick<WitnessRecord, "preflights"> {
  if (changed === undefined) return preflights === undefined ? {} : { preflights };
  const reports = new Map(changed.map(({ group, ...report }) => [group, report]));
  const kept = config.groups.flatMap(({ id }) => {
    const report = reports.get(id) ?? lookup(preflights ?? {}, id);
    return report === undefined || isSamePreflight(report, undefined) ? [] : [[id, report] as const];
  });
  return { preflights: Object.fromEntries(kept) };
}

/** Marks a witness as silent; all its opinions count as unknown from now on. */
export function stale(state: State, stamp: Stamp, command: CommandOf<"stale">): Change {
  const before = lookup(state.witnesses, command.witness);
  if (before === undefined) return refused(`no witness ${command.witness} is configured`);
  if (before.stale) return refused(`witness ${command.witness} is stale already`);
  const after: WitnessRecord = { ...before, stale: true, sinceMs: stamp.nowMs };
  return withWitness(state, after, conditionEvents(before, after));
}

const SEEN = { up: "seen up", down: "seen down", unknown: "no longer judged" } as const;

function recorded(old: RecordedObservation | undefined, now: Observation, stamp: Stamp): RecordedObservation {
  if (old !== undefined && isSameOpinion(old, now)) return { ...old, evidence: now.evidence };
  return {
    opinion: now.opinion,
    sinceMs: stamp.nowMs,
    sinceWallMs: stamp.wallMs,
    index: stamp.index,
    evidence: now.evidence,
  };
}

function because({ evidence }: RecordedObservation): string {
  return evidence.text === "" ? evidence.kind : evidence.text;
}

function conditionEvents(before: WitnessRecord, after: WitnessRecord): AuditEvent[] {
  const message =
    before.stale !== after.stale
      ? after.stale
        ? `witness ${after.witness} is silent; what it saw counts as unknown`
        : `witness ${after.witness} is reporting${after.abstaining ? ", but was paused, so what it saw counts as unknown" : ""}`
      : before.abstaining !== after.abstaining
        ? after.abstaining
          ? `witness ${after.witness} was paused; what it saw counts as unknown`
          : `witness ${after.witness} has repeated its checks, and counts again`
        : null;
  const result = after.stale ? "silent" : after.abstaining ? "paused" : "reporting";
  if (message === null) return [];
  return [withFields(auditEvent("witness", null, message), { result, witness: after.witness })];
}

function withWitness(
  state: State,
  record: WitnessRecord,
  events: readonly AuditEvent[],
): Extract<Change, { kind: "changed" }> {
  return {
    kind: "changed",
    state: { ...state, witnesses: { ...state.witnesses, [record.witness]: record } },
    events,
  };
}
