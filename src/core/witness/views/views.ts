/**
 * What a witness knows of each witness's view: the newest complete one, and when it arrived.
 *
 * Only what differs from the replicated record is proposed: a quiet cluster writes next to nothing to its log. A view
 * of a former incarnation of a witness, or one that was superseded, is dropped. Invariant: a witness whose views
 * stopped counts as stale no later than `viewTimeoutMs` after the last one, and never sooner than that after this
 * leader began to listen.
 */

import type { WitnessId } from "../../base/ids.js";
import { watchedOf } from "../../model/agents/lease.js";
import { type ClusterConfig, type GroupConfig, groupOfTarget, type TargetKey } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { Command } from "../../model/log/command.js";
import { FIELDS_VERSION, logVersionOf } from "../../model/log/log-version.js";
import {
  type Discovery,
  type GroupView,
  isSameOpinion,
  type Observation,
  type UnheardSite,
  type View,
  type ViewHeader,
  type ViewPart,
  type ViewRequest,
} from "../../model/observation.js";
import type { RecordedObservation, State, WitnessRecord } from "../../model/state.js";
import { isDiskFault, isSamePreflight, type Preflight, UNCHECKED } from "../../model/status/readiness.js";
import type { HeardView } from "../../policy/policy.js";
import { NewReasons } from "./new-reasons.js";
import { isSameContent, type JoinedView, ViewJoiner } from "./view-parts.js";

type Sending = Pick<ViewHeader, "incarnation" | "seq">;

/** The incarnation of a witness that is believed to be the current one. */
interface Sender extends Sending {
  readonly atMonoMs: number;
  /** Incarnations that were replaced by another one, with their last `seq`: late messages of theirs are dropped. */
  readonly formerIncarnations: readonly Sending[];
}

/** The newest complete view of a witness. */
interface Heard {
  header: ViewHeader;
  atMonoMs: number;
  groups: Map<string, GroupView>;
  /** The groups whose replicated record may differ from this view. */
  readonly unwritten: Set<string>;
  readonly reasons: NewReasons;
}

/** The records of the witnesses, as far as a leader can rely on them. */
export interface CurrentRecords {
  readonly witnesses: State["witnesses"];
  /** The log holds everything received, and every witness that is not stale has been heard from. */
  readonly isComplete: boolean;
}

/** Number of former incarnations remembered. No message is delayed across more restarts than that. */
const FORMER_INCARNATIONS_MAX = 8;
/** A command takes no more groups once it has this many observations. The rest go in the next command. */
const OBSERVE_MAX = 512;
/** The same for preflight reports, each of which may have several long texts. */
const PREFLIGHTS_MAX = 64;

export class Views {
  readonly #senders = new Map<WitnessId, Sender>();
  readonly #joiners = new Map<WitnessId, ViewJoiner>();
  readonly #heard = new Map<WitnessId, Heard>();
  readonly #silenceMs: number;
  readonly #onChanged: (group: string) => void;

  /**
   * `silenceMs`: an incarnation that sends no view for this long may have ended, since views are sent at a fixed
   * interval. `onChanged` is called for each group whose view changed at some witness.
   */
  constructor(silenceMs: number, onChanged: (group: string) => void = () => undefined) {
    this.#silenceMs = silenceMs;
    this.#onChanged = onChanged;
  }

  /** Takes in a whole view that arrived at `monoMs`. Returns false for one that is out of date. */
  onView(view: View, monoMs: number): boolean {
    if (this.#isOvertaken(view) || !this.#admits(view, monoMs)) return false;
    this.#joiners.delete(view.witness);
    this.#take({ header: view, groups: byGroup(view), isWhole: true, atMonoMs: monoMs });
    return true;
  }

  /** Takes in a part of a view. Returns whether it has completed a newer view. */
  onPart(part: ViewPart, monoMs: number): boolean {
    const isOvertaken = this.#isOvertaken(part);
    if (!this.#admits(part, monoMs)) return false;
    let joiner = this.#joiners.get(part.witness);
    if (joiner?.firstSeq !== part.firstSeq) {
      if (isOvertaken) return false;
      joiner = new ViewJoiner(part, monoMs);
      this.#joiners.set(part.witness, joiner);
    }
    const joined = joiner.add(part, monoMs);
    if (joined !== null) this.#take(joined);
    return joined !== null;
  }

  /** What to ask other witnesses for, because parts of their views have been missing since `byMonoMs`. */
  takeRequests(byMonoMs: number): readonly ViewRequest[] {
    return [...this.#joiners.values()].flatMap((joiner) => joiner.takeRequest(byMonoMs) ?? []);
  }

  #isOvertaken({ witness, incarnation, seq }: ViewHeader): boolean {
    const known = this.#senders.get(witness);
    return known?.incarnation === incarnation && seq <= known.seq;
  }

  /** Whether the header is from the witness's current incarnation. It may make a different incarnation current. */
  #admits({ witness, incarnation, seq }: ViewHeader, monoMs: number): boolean {
    const known = this.#senders.get(witness);
    let formerIncarnations = known?.formerIncarnations ?? [];
    if (known === undefined || known.incarnation === incarnation) {
      if (known !== undefined && seq <= known.seq) return true;
    } else {
      // Incarnations have no order. A late view of a former one may come first, or last, and look like a new one; then
      // the one that keeps sending is the current one.
      const former = formerIncarnations.find((each) => each.incarnation === incarnation);
      const isSilent = monoMs - known.atMonoMs > this.#silenceMs;
      if (former !== undefined && (!isSilent || seq <= former.seq)) return false;
      const others = formerIncarnations.filter((each) => each !== former);
      const replaced = { incarnation: known.incarnation, seq: known.seq };
      formerIncarnations = [...others, replaced].slice(-FORMER_INCARNATIONS_MAX);
      this.#joiners.delete(witness);
    }
    this.#senders.set(witness, { incarnation, seq, atMonoMs: monoMs, formerIncarnations });
    return true;
  }

  #take({ header, groups, isWhole, atMonoMs }: JoinedView): void {
    const heard = this.#heard.get(header.witness) ?? {
      header,
      atMonoMs,
      groups: new Map(),
      unwritten: new Set(),
      reasons: new NewReasons(),
    };
    this.#heard.set(header.witness, heard);
    const before = heard.groups;
    heard.header = header;
    heard.atMonoMs = atMonoMs;
    if (isWhole) heard.groups = new Map();
    for (const view of groups) {
      const old = before.get(view.group);
      heard.groups.set(view.group, view);
      if (old !== undefined && isSameContent(old, view)) continue;
      heard.unwritten.add(view.group);
      this.#onChanged(view.group);
    }
    for (const group of isWhole ? before.keys() : []) {
      if (heard.groups.has(group)) continue;
      heard.unwritten.delete(group);
      this.#onChanged(group);
    }
  }

  /**
   * Compares every group again, because something other than this leader's `dueCommand` may have changed the records.
   */
  compareAll(): void {
    for (const { groups, unwritten } of this.#heard.values())
      for (const group of groups.keys()) unwritten.add(group);
  }

  /**
   * The records, minus anything that a leader listening since `sinceMonoMs` cannot confirm is current. A witness it has
   * not heard from since then counts as stale, and an opinion that the latest view contradicts counts as unknown: the
   * log may predate a power cut, with its correction still in flight. A stale witness's last view does not count and
   * may never be written, so nothing waits for it once the witness is silent.
   *
   * `of`: the result is valid only for that group, and only that group is processed; null: for no group.
   */
  currentRecords(
    records: State["witnesses"],
    sinceMonoMs: number,
    monoMs: number,
    of?: GroupConfig | null,
  ): CurrentRecords {
    let isComplete = true;
    const witnesses: Record<string, WitnessRecord> = {};
    for (const [id, record] of Object.entries(records)) {
      const heard = this.#heard.get(record.witness);
      const isHeard = heard !== undefined && heard.atMonoMs >= sinceMonoMs;
      if (record.stale) {
        if (isHeard && monoMs - heard.atMonoMs <= this.#silenceMs) isComplete = false;
        witnesses[id] = record;
      } else if (isHeard) {
        const current = withoutOutdated(record, heard, of);
        if (current !== record) isComplete = false;
        witnesses[id] = current;
      } else {
        isComplete = false;
        witnesses[id] = { ...record, stale: true };
      }
    }
    return { witnesses, isComplete };
  }

  /** What the witness says of a target, unless its view is stale or follows an older configuration. */
  observationOf(
    witness: WitnessId,
    target: TargetKey,
    { version, timings }: ClusterConfig,
    monoMs: number,
  ): Observation | undefined {
    const view = this.#heard.get(witness);
    if (view === undefined || monoMs - view.atMonoMs > timings.viewTimeoutMs) return undefined;
    if ((view.header.configVersion ?? 0) < version) return undefined;
    return view.groups.get(groupOfTarget(target))?.observations.find((one) => one.target === target);
  }

  /** The newest view of each witness: of one group, or of all. */
  newest(monoMs: number, group?: string): readonly HeardView[] {
    return [...this.#heard.values()].map(({ header: { witness, configVersion }, groups, atMonoMs }) => {
      const { unheard = [], looks = [] } = (group === undefined ? ofAll(groups) : groups.get(group)) ?? {};
      const [anyGroup] = groups.values();
      const fault = anyGroup?.preflights?.[0]?.faults.find(isDiskFault);
      const disk = fault && { diskFault: fault.message };
      return { witness, ageMs: monoMs - atMonoMs, unheard, looks, configVersion, ...disk };
    });
  }

  /**
   * The command that brings the record of `witness` up to date, or null when it is. Do not call while the previous one
   * is pending. `sinceMonoMs`: when this leader began to listen; `targets`: those of the replicated configuration.
   */
  dueCommand(
    witness: WitnessId,
    state: State,
    at: {
      monoMs: number;
      sinceMonoMs: number;
      viewTimeoutMs: number;
      configVersion: number;
      targets: ReadonlySet<TargetKey>;
    },
  ): Command | null {
    const record = state.witnesses[witness];
    if (record === undefined) return null;
    const heard = this.#heard.get(witness);
    const lastMs = Math.max(heard?.atMonoMs ?? Number.NEGATIVE_INFINITY, at.sinceMonoMs);
    if (at.monoMs - lastMs > at.viewTimeoutMs) return record.stale ? null : { kind: "stale", witness };
    if (heard === undefined || at.monoMs - heard.atMonoMs > at.viewTimeoutMs) return null;
    // Observations under an older configuration may come from different checks. The next view is on its way.
    if ((heard.header.configVersion ?? at.configVersion) < at.configVersion) return null;
    const changed = changes(record, heard, at.targets, state);
    if (changed !== null) return changed;
    const observations = heard.reasons.takeDue(record, heard.groups.values(), at.monoMs, OBSERVE_MAX);
    return observations.length === 0
      ? null
      : { kind: "observe", witness, abstaining: record.abstaining, observations };
  }
}

function ofAll(groups: Heard["groups"]): Pick<GroupView, "unheard" | "looks"> {
  const [unheard, looks]: [UnheardSite[], Discovery[]] = [[], []];
  // Most groups have neither, and then this allocates nothing.
  groups.forEach((view) => {
    if (view.unheard.length > 0) unheard.push(...view.unheard);
    if (view.looks.length > 0) looks.push(...view.looks);
  });
  return { unheard, looks };
}

function byGroup(view: View): readonly GroupView[] {
  type Gathered = {
    group: string;
    observations: Observation[];
    unheard: UnheardSite[];
    looks: Discovery[];
    preflights?: Preflight[];
  };
  const groups = new Map<string, Gathered>();
  const of = (group: string): Gathered => {
    const known = groups.get(group) ?? { group, observations: [], unheard: [], looks: [] };
    groups.set(group, known);
    return known;
  };
  for (const one of view.observations) of(groupOfTarget(one.target)).observations.push(one);
  for (const one of view.unheard) of(one.group).unheard.push(one);
  for (const one of view.looks) of(one.group).looks.push(one);
  for (const one of view.preflights ?? []) of(one.group).preflights = [one];
  return [...groups.values()];
}

/** An observe command with what differs between the record and the view, or null. */
function changes(
  record: WitnessRecord,
  heard: Heard,
  targets: ReadonlySet<TargetKey>,
  state: State,
): Command | null {
  const { header, groups, unwritten } = heard;
  // A witness that is heard from again supplies fresh evidence for everything, if one command can hold that.
  const whole = record.stale && targets.size <= OBSERVE_MAX;
  const observations: Observation[] = [];
  const preflights: Preflight[] = [];
  for (const group of whole ? groups.keys() : unwritten) {
    if (observations.length >= OBSERVE_MAX || preflights.length >= PREFLIGHTS_MAX) break;
    const differing = (groups.get(group)?.observations ?? []).filter(
      (seen) => targets.has(seen.target) && (whole || !isSameOpinion(record.observations[seen.target], seen)),
    );
    observations.push(...differing);
    const report = groups.get(group)?.preflights?.[0];
    const isNews =
      Object.hasOwn(state.groups, group) && !isSamePreflight(report, lookup(record.preflights ?? {}, group));
    if (isNews) preflights.push(loggable(state, { ...(report ?? UNCHECKED), group }));
    else if (differing.length === 0) unwritten.delete(group);
  }
  const { witness, abstaining } = header;
  if (preflights.length > 0) return { kind: "observe", witness, abstaining, observations, preflights };
  if (!record.stale && record.abstaining === abstaining && observations.length === 0) return null;
  return { kind: "observe", witness, abstaining, observations };
}

/** The record with each opinion that the view contradicts made unknown. `of`: see `currentRecords`. */
function withoutOutdated(record: WitnessRecord, heard: Heard, of?: GroupConfig | null): WitnessRecord {
  const groups = of === undefined ? [...heard.unwritten] : of === null ? [] : [of.id];
  const outdated = groups
    .flatMap((group) => heard.groups.get(group)?.observations ?? [])
    .filter(({ target, opinion }) => {
      const recorded = lookup(record.observations, target);
      return recorded !== undefined && recorded.opinion !== "unknown" && recorded.opinion !== opinion;
    });
  const { abstaining } = heard.header;
  if (outdated.length === 0)
    return record.abstaining === abstaining ? record : { ...record, abstaining: true };
  const observations = of == null ? { ...record.observations } : observationsOf(record, of);
  for (const { target } of outdated) {
    const recorded = observations[target];
    if (recorded !== undefined) observations[target] = { ...recorded, opinion: "unknown" };
  }
  return { ...record, abstaining: record.abstaining || abstaining, observations };
}

function observationsOf(record: WitnessRecord, group: GroupConfig): Record<TargetKey, RecordedObservation> {
  const observations: Record<TargetKey, RecordedObservation> = {};
  for (const { key } of watchedOf(group)) {
    const recorded = record.observations[key];
    if (recorded !== undefined) observations[key] = recorded;
  }
  return observations;
}

function loggable(state: State, report: Preflight): Preflight {
  if (logVersionOf(state) >= FIELDS_VERSION) return report;
  return { ...report, faults: report.faults.map(({ target: _, ...fault }) => fault) };
}
