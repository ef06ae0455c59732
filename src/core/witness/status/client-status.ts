/**
 * The one rule for whether a group's clients are served. Every view, metric and page reads its result.
 *
 * - Served: every part works (service-parts.ts), and the `client` check passes (client-votes.ts).
 * - Not served: a part, or the `client` check, has kept failing, and no move or restart explains that.
 * - Unknown: all that is between.
 *
 * The witnesses' probes pass through a shut gate, and connect to a read-only database, so a passing `client` check
 * proves nothing about either. It replaces only the site's own checks. The leader logs outages and their ends.
 */
import { memoize } from "../../base/memoize.js";
import type { LiveStatus } from "../../model/agents/failsafe-status.js";
import { findGroup, type GroupConfig, majority } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { GroupState, State } from "../../model/state.js";
import {
  blamedPart,
  type ClientStatus,
  type ClientsCommand,
  EXPECTED_FAILURES,
  type ExpectedFailure,
  outageText,
  PART_CHECKS,
  PLANNED_MS,
} from "../../model/status/clients.js";
import type { Observer } from "../views/observer.js";
import type { WitnessContext } from "../witness-context.js";
import { ClientVotes } from "./client-votes.js";
import { OutageTimers } from "./outage-timers.js";
import { type PartEvidence, ServiceParts } from "./service-parts.js";

/** Longer than an election takes. Unit: ms. */
const ALONE_MS = 10_000;
/** A witness that has a leader reports an outage itself if the log still lacks it after this time. Unit: ms. */
const UNLOGGED_MS = 15_000;
const COUNT_EVERY_MS = 500;
/** A longer gap between two counts means that this witness was paused. Unit: ms. */
const PAUSE_MS = 5000;
/** Larger clusters take turns. */
const GROUPS_AT_ONCE = 250;
/** A lost site may take a thousand groups with it, and their failovers need the log first. */
const NOTES_AT_ONCE = 50;

const unservedAmong = memoize((groups: State["groups"]): readonly string[] =>
  Object.values(groups).flatMap(({ id, notServed }) => (notServed === undefined ? [] : [id])),
);

/** All that is known of one group now. */
interface Evidence {
  readonly group: GroupConfig;
  readonly state: GroupState;
  readonly parts: readonly PartEvidence[];
  readonly failure: PartEvidence | undefined;
  /** Undefined: the group has no `client` check. */
  readonly checked: ClientStatus | undefined;
}

export class ClientStatuses {
  readonly parts: ServiceParts;
  readonly #context: WitnessContext;
  readonly #observer: Observer;
  readonly #votes: ClientVotes;
  readonly #timers = new OutageTimers();
  /** In a large cluster: the groups without a `client` check that were served at their last turn. */
  readonly #served = new Map<string, ClientStatus>();
  /** The groups whose last hold was that of a restore, a takeover or a leave. */
  readonly #heldUnasked = new Set<string>();
  #turn = 0;
  #silentMs = 0;
  #countedAtMonoMs = Number.NEGATIVE_INFINITY;
  #notedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: WitnessContext, observer: Observer) {
    this.#context = context;
    this.#observer = observer;
    this.#votes = new ClientVotes(context, observer, (group) => this.#isRestarting(group));
    this.parts = new ServiceParts(context, observer);
  }

  /** `silentMs`: how long this witness has listened without hearing a leader. */
  onTick(silentMs: number): void {
    const { state, monoMs, timings } = this.#context;
    this.#silentMs = silentMs;
    const gapMs = monoMs - this.#countedAtMonoMs;
    if (gapMs < COUNT_EVERY_MS) return;
    this.#countedAtMonoMs = monoMs;
    if (gapMs > PAUSE_MS + timings.tickMs) this.#timers.clear();
    this.#votes.update(this.#hasLeader);
    for (const id of this.#timers.groups) if (lookup(state.groups, id) === undefined) this.#timers.end(id);
    const groups = state.config?.groups ?? [];
    if (this.#turn >= groups.length) this.#turn = 0;
    const isLarge = groups.length > GROUPS_AT_ONCE;
    if (!isLarge) this.#served.clear();
    for (const { id } of groups.slice(this.#turn, this.#turn + GROUPS_AT_ONCE)) this.#time(id, isLarge);
    this.#turn += GROUPS_AT_ONCE;
  }

  #time(id: string, isLarge: boolean): void {
    const { monoMs } = this.#context;
    const evidence = this.#evidenceOn(id);
    const status =
      isLarge && evidence !== undefined && !evidence.checked ? this.#statusOf(evidence) : undefined;
    if (status?.state === "served") this.#served.set(id, status);
    else this.#served.delete(id);
    if (evidence?.failure !== undefined && evidence.state.plan !== null)
      this.#timers.onPlan(evidence.state.plan, this.#context.moment);
    if (evidence?.failure !== undefined)
      this.#timers.onFailure(id, evidence.failure, this.#whyQuiet(evidence) !== undefined, monoMs);
    else if (evidence?.parts.every(({ state }) => state === "works")) this.#timers.end(id);
    else this.#timers.onUnknown(id, monoMs);
  }

  /** On the leader: writes which outages have begun or ended. */
  propose(): void {
    const context = this.#context;
    const { state, monoMs } = context;
    if (monoMs - this.#notedAtMonoMs < COUNT_EVERY_MS) return;
    this.#notedAtMonoMs = monoMs;
    let left = NOTES_AT_ONCE;
    for (const group of new Set([...this.#suspects, ...unservedAmong(state.groups)])) {
      const key = `clients ${group}`;
      const evidence = context.isProposed(key) ? undefined : this.#evidenceOn(group);
      const change = evidence && (evidence.state.notServed ? this.#end(evidence) : this.#beginning(evidence));
      if (change === undefined) continue;
      context.propose(key, { kind: "clients", group, ...change });
      if (--left === 0) return;
    }
  }

  /** The groups that may be without service. */
  get #suspects(): readonly string[] {
    const checked = [...this.#observer.clientProbes.all.keys()];
    return [...this.#timers.groups, ...checked.filter((id) => this.#votes.on(id).down.length > 0)];
  }

  #beginning(evidence: Evidence): Omit<ClientsCommand, "kind" | "group"> | undefined {
    const { group, failure } = evidence;
    const { monoMs } = this.#context;
    const byCheck = this.#isRestarting(group) ? undefined : this.#majority(group, "down");
    if (failure === undefined || !(byCheck !== undefined || this.#hasLasted(evidence))) return byCheck;
    const cause = causeOf(failure, evidence.state);
    const forMs = Math.max(this.#timers.ageMs(group.id, monoMs), failure.ageMs ?? 0, byCheck?.forMs ?? 0);
    return { isServed: false, witnesses: [], forMs, ...cause };
  }

  /** Only evidence ends an outage: an agent that restarts or falls silent repairs nothing. */
  #end({ group, state, parts }: Evidence): Omit<ClientsCommand, "kind" | "group"> | undefined {
    const isChecked = group.client !== undefined;
    if (!parts.every((one) => one.state === "works" || (isChecked && isStoodInFor(one)))) return undefined;
    const byCheck = this.#majority(group, "up");
    if (isChecked && byCheck === undefined) return undefined;
    const proof = state.notServed?.part === undefined ? {} : { text: proofOf(parts) };
    return { isServed: true, witnesses: [], text: "", forMs: 0, ...byCheck, ...proof };
  }

  /** What to log if a majority has that opinion of the group's `client` check. */
  #majority({ id }: GroupConfig, opinion: "up" | "down"): Omit<ClientsCommand, "kind" | "group"> | undefined {
    const { state, monoMs } = this.#context;
    const watch = this.#observer.clientProbes.all.get(id)?.watch;
    if (watch === undefined || state.config === null) return undefined;
    const { [opinion]: witnesses, texts } = this.#votes.on(id);
    if (witnesses.length < majority(state.config)) return undefined;
    const forMs = watch.opinion === opinion ? Math.round(monoMs - watch.sinceMs) : 0;
    return { isServed: opinion === "up", witnesses, text: texts[opinion], forMs };
  }

  /** What the groups' reports gain. */
  live(): NonNullable<LiveStatus["live"]> {
    const { state, role } = this.#context;
    const isOld = role.leader === null || !this.#hasLeader;
    return Object.fromEntries(
      (state.config?.groups ?? []).map((group) => {
        const clients = this.#served.get(group.id) ?? this.of(group.id);
        const own = isOld && { ownProbes: this.#observer.detector.ownProbes(state, group) };
        return [group.id, { ...(clients && { clients }), ...own }];
      }),
    );
  }

  /** The groups that this witness has to report itself, because the log cannot do it. */
  unservedHere(): readonly string[] {
    if (this.#isAlone)
      return [...new Set(this.#suspects)].filter((id) => this.of(id)?.state === "not_served");
    // The leader may not hear this witness.
    return [...this.#timers.groups].filter((id) => {
      const evidence = lookup(this.#context.state.groups, id)?.notServed ? undefined : this.#evidenceOn(id);
      const isFirstHand = this.#context.isLeader || evidence?.failure?.part !== "site";
      return evidence !== undefined && isFirstHand && this.#hasLasted(evidence, UNLOGGED_MS);
    });
  }

  /** Undefined: there is no such group. */
  of(id: string): ClientStatus | undefined {
    const evidence = this.#evidenceOn(id);
    return evidence && this.#statusOf(evidence);
  }

  #statusOf(evidence: Evidence): ClientStatus {
    const { state, parts, failure, checked } = evidence;
    const { id } = state;
    const { self, moment } = this.#context;
    const isLocal = this.#isAlone;
    const { passing = [], failing = [], measured } = checked ?? {};
    const facts = { passing, failing, isLocal, ...(measured && { measured }) };
    const noted = isLocal ? undefined : state.notServed;
    const notedMs = noted === undefined ? 0 : Math.max(0, Math.round(moment.nowMs - noted.sinceMs));
    if (failure !== undefined) {
      const forMs = Math.max(this.#timers.ageMs(id, moment.monoMs), failure.ageMs ?? 0, notedMs);
      const text = outageText(causeOf(failure, state), state.source === undefined);
      const message = isLocal
        ? `${text}. If ${self} is merely cut off, clients elsewhere may still be served`
        : text;
      const checkedMs = checked?.state === "not_served" ? (checked.forMs ?? 0) : undefined;
      const failed = {
        ...facts,
        check: PART_CHECKS[failure.part],
        forMs: Math.max(forMs, checkedMs ?? 0),
        message,
      };
      if (noted !== undefined || checkedMs !== undefined || this.#hasLasted(evidence))
        return { ...failed, state: "not_served" };
      const expected = this.#whyQuiet(evidence);
      const excused = expected && { expected, message: EXPECTED_FAILURES[expected] };
      return { ...failed, state: "unknown", isInterrupted: true, ...excused };
    }
    if (checked?.state === "not_served") return checked;
    const missing = parts.filter((one) => one.state !== "works" && !(checked && isStoodInFor(one)));
    const blamed = missing.find(({ part }) => noted !== undefined && part === blamedPart(noted));
    if (noted !== undefined && blamed?.state === "unknown") {
      const message = blamed.mayBeBypassed ? blamed.text : outageText(noted, state.source === undefined);
      return { ...facts, state: "not_served", check: PART_CHECKS[blamed.part], forMs: notedMs, message };
    }
    if (missing[0] !== undefined) {
      const { part, text } = missing[0];
      const message = missing[0].state === "fails" ? `the client check passes, but ${text}` : text;
      return { ...facts, state: "unknown", check: PART_CHECKS[part], forMs: null, message };
    }
    const check = parts.map(({ part }) => PART_CHECKS[part]).join(", ");
    return checked ?? { ...facts, state: "served", check, forMs: null, message: proofOf(parts) };
  }

  #evidenceOn(id: string): Evidence | undefined {
    const { config, groups } = this.#context.state;
    const [group, state] = [config === null ? undefined : findGroup(config, id), lookup(groups, id)];
    if (group === undefined || state === undefined) return undefined;
    this.#noteHold(state);
    const parts = this.parts.of(group, state, this.#hasLeader);
    const checked = this.#votes.of(id, this.#isAlone);
    // A site's check may be wrong, or stricter than its clients, so a passing `client` check leaves the matter open.
    const isContradicted = (one: PartEvidence): boolean => one.part === "site" && checked?.state === "served";
    const failure = parts.find((one) => one.state === "fails" && !isContradicted(one));
    return { group, state, parts, failure, checked };
  }

  #hasLasted(evidence: Evidence, moreMs = 0): boolean {
    const { group, failure } = evidence;
    if (failure === undefined || !this.#timers.hasLasted(group.id, failure, moreMs)) return false;
    return this.#whyQuiet(evidence) === undefined;
  }

  /** Why the failure is expected. */
  #whyQuiet({ group, state, failure }: Evidence): ExpectedFailure | undefined {
    const { plan, ticket, observed, source } = state;
    const { moment } = this.#context;
    const isFirst = plan === null && ticket.site === null && observed?.site == null;
    if (isFirst && observed?.isRestored !== true) {
      const isStuck = failure?.database !== undefined && source === undefined && observed === undefined;
      return isStuck || (failure?.part === "gate" && this.parts.wasServed(group)) ? undefined : "start";
    }
    const isMoving = plan?.status === "running" || plan?.status === "rolled_back";
    // A move does not excuse an outage that came first, even if the log lacks it.
    const isOutage = failure !== undefined && this.#timers.hasLasted(group.id, failure);
    if (isMoving && plan.kind !== "failover" && !isOutage) {
      const failingMs = this.#timers.ageMs(group.id, moment.monoMs);
      // A rollback shares the allowance of the move that it undoes.
      const movingMs = plan.kind === "rollback" ? failingMs : this.#timers.planAgeMs(plan, moment);
      if (Math.min(failingMs, movingMs) < PLANNED_MS) return plan.kind === "initial" ? "start" : "move";
    }
    const isStopped = failure?.part === "gate" && !this.#hasLeader;
    return !isStopped && this.#isRestarting(group) ? "restart" : undefined;
  }

  /** A restore, a takeover and a leave hold the group too, but nobody has asked for that to restart a database. */
  #noteHold({ id, mode, ticket, leave }: GroupState): void {
    const isAsked = ticket.unconfirmed !== true && leave === undefined;
    if (!isAsked) this.#heldUnasked.add(id);
    else if (mode === "hold") this.#heldUnasked.delete(id);
  }

  /** A restart outlasts its hold, so the last hold counts also after a resume. */
  #isRestarting(group: GroupConfig): boolean {
    const { monoMs } = this.#context;
    const watch = this.#observer.clientProbes.all.get(group.id)?.watch;
    const checkMs = watch?.opinion === "down" ? monoMs - watch.sinceMs : 0;
    if (this.#observer.waits.isRestarting(group, Math.max(checkMs, this.#timers.ageMs(group.id, monoMs))))
      return true;
    return !this.#heldUnasked.has(group.id) && this.#observer.restarts.isRestarting(group);
  }

  get #hasLeader(): boolean {
    return this.#silentMs < this.#context.timings.electionMinMs;
  }

  get #isAlone(): boolean {
    return this.#silentMs >= ALONE_MS;
  }
}

/** The `client` check, if there is one, says what the site's own checks cannot. */
function isStoodInFor({ part, state }: PartEvidence): boolean {
  return part === "site" && state === "unknown";
}

function proofOf(parts: readonly PartEvidence[]): string {
  return parts.flatMap(({ state, text }) => (state === "works" ? text : [])).join(", and ");
}

/** The failure as the log stores it. */
function causeOf(
  { part, text, database }: PartEvidence,
  { observed }: GroupState,
): Pick<ClientsCommand, "part" | "text" | "database"> {
  if (database === undefined) return { part, text };
  // An observed group has no primary database.
  return observed === undefined
    ? { text, database }
    : { part, text: `the database at ${database} takes no writes (${text})` };
}
