/**
 * Decides when a leader transfers leadership, and to whom.
 *
 * It does so when an operator asks, when it is stopped, when a membership change removes it from the voters, when it is
 * repeatedly paused or its steps repeatedly fail, when it cannot bring a witness up to date (stranded.ts), and when
 * another witness is better placed (membership.ts). All but the first two are best effort: a failed transfer costs
 * nothing, and the leader carries on.
 */

import { type LogIndex, logIndex, NO_NODE, type NodeId, type WitnessId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import { type AdminResponse, refuse } from "../../model/admin.js";
import type { GroupConfig } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { Command } from "../../model/log/command.js";
import { memberByNode } from "../../model/members.js";
import type { GroupState, State, StepRecord } from "../../model/state.js";
import { currentFaults, type RecordedPreflight } from "../../model/status/readiness.js";
import { isUnreadable, lacksMeans, type StepName } from "../../model/step.js";
import { TRIES_OF_ONE, whoTried } from "../../model/turns.js";
import type { ProgressStatus } from "../../raft/types.js";
import { ANY_DECISION } from "../replica/proposals.js";
import type { WitnessContext } from "../witness-context.js";
import { StrandedWitnesses } from "./stranded.js";

/** Minimum time after an election before the leader hands over to a preferred witness. */
const SETTLED_MS = 10_000;
/** Minimum time without writes before such a handover. */
const IDLE_MS = 1_000;
/** A leader that is paused this many times within `STALLS_MS` hands over. */
const STALLS_MAX = 3;
const STALLS_MS = 20_000;

/** Maximum wait for other groups' healthy plans to finish, since the next leader would have to restart a step. */
const OTHER_PLANS_WAIT_MS = 1_500;

/** Whether the next attempt at a step, if any, should be left to another leader. */
export function needsAnotherLeader({ status, attempt, outcome }: StepRecord): boolean {
  if (outcome === null || (status !== "failed" && status !== "unknown")) return false;
  return lacksMeans(outcome) || attempt % TRIES_OF_ONE === 0;
}

/** The groups with a running plan whose current step has not failed. */
const progressingGroups = memoize((groups: State["groups"]) =>
  Object.values(groups).flatMap(({ id, plan }) => {
    const record = plan?.status === "running" ? plan.steps[plan.cursor] : undefined;
    return record?.status === "begun" || record?.status === "pending" ? [id] : [];
  }),
);

/** A transfer that an operator asked for. */
interface RequestedTransfer {
  readonly id: string;
  readonly answer: (response: AdminResponse) => void;
  readonly to: WitnessId;
  /** It waits for running plans, and Raft has not been asked yet. */
  readonly isWaiting: boolean;
  /** The deadline of the wait, or otherwise of the transfer. */
  readonly deadlineMonoMs: number;
}

export class LeadershipTransfer {
  readonly #context: WitnessContext;
  readonly #stranded: StrandedWitnesses;
  #requested: RequestedTransfer | null = null;
  #leadingSinceMonoMs: number | null = null;
  /** The times of this witness's recent pauses. */
  #stalls: readonly number[] = [];
  /** The failed attempt after which leadership was last offered to another witness, and that witness. */
  #offered = { step: "", attempt: 0, to: NO_NODE };
  /** By group: the plan step in which a server sent this leader an unparsable response. */
  readonly #unreadable = new Map<string, string>();
  /** The last log index at the previous check, and since when it has been unchanged. */
  #idleSince: { readonly index: LogIndex; readonly monoMs: number } = {
    index: logIndex(0),
    monoMs: 0,
  };
  /** Who should lead; empty when none is better than another. */
  #preferred: readonly WitnessId[] = [];

  constructor(context: WitnessContext) {
    this.#context = context;
    this.#stranded = new StrandedWitnesses(context.timings.viewTimeoutMs);
  }

  /** Called on becoming leader. */
  begin(): void {
    this.#leadingSinceMonoMs = this.#context.monoMs;
  }

  /** Called on losing leadership. */
  end(): void {
    this.#leadingSinceMonoMs = null;
  }

  /** Sets who should lead, and tells Raft whether this witness is among them. */
  prefer(preferred: readonly WitnessId[]): void {
    this.#preferred = preferred;
    const { raft, self } = this.#context;
    raft.prefer(preferred.length === 0 ? "equal" : preferred.includes(self) ? "yes" : "no");
  }

  /** Whether that request asked for the transfer that is under way. */
  isRequestedBy(id: string): boolean {
    return this.#requested?.id === id;
  }

  /** An operator asks this leader to hand over to `to`. Answered when `to` leads or has failed to take over in time. */
  onAsked(id: string, to: WitnessId, answer: (response: AdminResponse) => void): void {
    const { raft, state, self, options, monoMs, timings } = this.#context;
    if (raft.nodeOf(to) === null) {
      const known = (state.config ?? options.config).witnesses.map((witness) => witness.id).join(", ");
      return answer(refuse("unknown_witness", `no witness ${to}; there are: ${known}`));
    }
    if (to === self) return answer(this.#accepted(`${to} leads already`));
    if (this.#requested !== null)
      return answer(refuse("busy", `a transfer to ${this.#requested.to} is under way`));
    this.#requested = { id, answer, to, isWaiting: true, deadlineMonoMs: monoMs + timings.electionMaxMs };
    this.#startRequested();
  }

  /** Plans get a moment to finish first: the next leader would have to wait for the timeouts of their hooks. */
  #startRequested(): void {
    const requested = this.#requested;
    if (requested?.isWaiting !== true) return;
    const { raft, monoMs, timings, isLeader } = this.#context;
    if (isLeader && monoMs < requested.deadlineMonoMs && this.#hasProgressingPlan()) return;
    this.#requested = { ...requested, isWaiting: false, deadlineMonoMs: monoMs + 2 * timings.electionMaxMs };
    const node = raft.nodeOf(requested.to);
    if (isLeader && node !== null) raft.node.transferLeader(node);
  }

  /** Starts a transfer that was waiting, or fails one that has timed out. */
  onTick(): void {
    this.#startRequested();
    if (this.#requested === null || this.#context.monoMs < this.#requested.deadlineMonoMs) return;
    const { answer, to } = this.#requested;
    this.#requested = null;
    const message = `${to} did not take over in time: is it up and caught up?`;
    answer(refuse("not_ready", message));
  }

  /** Called when this witness's role or leader changes. */
  onRole(): void {
    const { leader, term } = this.#context.role;
    if (this.#requested === null || leader !== this.#requested.to) return;
    const { answer, to } = this.#requested;
    this.#requested = null;
    answer(this.#accepted(`${to} leads now, in term ${term}`));
  }

  /** Called on shutdown: a client waiting for a transfer is told that the outcome is unknown. */
  halt(): void {
    const message = "this witness stopped before it saw who leads next: look at status";
    this.#requested?.answer(refuse("unknown_outcome", message));
  }

  /**
   * Called after a pause. A leader that is paused repeatedly may respond just in time to stay leader, but too late to
   * renew leases and drive plans.
   */
  onStalled(): void {
    const { monoMs, isLeader } = this.#context;
    this.#stalls = [...this.#stalls.filter((atMonoMs) => monoMs - atMonoMs < STALLS_MS), monoMs];
    if (!isLeader || this.#stalls.length < STALLS_MAX) return;
    this.#stalls = [];
    this.handOver();
  }

  /** `relay` has passed this leader a view that `witness` made under an older configuration. */
  onOutdatedView(witness: WitnessId, configVersion: number, relay: WitnessId): void {
    const { raft, monoMs } = this.#context;
    const progress = raft.status().progress.find(({ id }) => id === raft.nodeOf(witness));
    if (progress === undefined || progress.active || progress.isLearner) return;
    if (!this.#stranded.onView(witness, configVersion, monoMs)) return;
    if (this.#isTransferBarred() || this.#hasProgressingPlan()) return;
    const successor = this.#candidates().find(({ id }) => id === raft.nodeOf(relay));
    if (successor === undefined) return;
    this.#stranded.onTransfer(witness, monoMs);
    raft.node.transferLeader(successor.id);
  }

  /** Transfers leadership to the best successor. Returns false if there is none. */
  handOver(): boolean {
    const successor = this.#bestSuccessor();
    if (successor !== null) this.#context.raft.node.transferLeader(successor);
    return successor !== null;
  }

  /**
   * A leader hands over before a change removes it from the voters. Otherwise it might be the only one to know of its
   * removal, and the others could need the vote of a member that cannot be elected (etcd #10563). Returns true if there
   * is a successor, which then makes the change.
   */
  handsOverBefore(command: Command): boolean {
    const { raft, state } = this.#context;
    const own = raft.adopted.node;
    const leaves =
      (command.kind === "member_remove" && command.node === own) ||
      (command.kind === "member_promote" && memberByNode(state, command.node)?.replaces === own);
    if (!leaves) return false;
    const successor = this.#bestSuccessor();
    if (successor === null) return false;
    if (raft.status().leadTransferee === NO_NODE) raft.node.transferLeader(successor);
    return true;
  }

  /** Lets another witness lead, if that is better. `evaluated`: the groups that the reconciler has just evaluated. */
  update(evaluated: readonly Pick<GroupConfig, "id">[]): void {
    this.#yieldToPreferred();
    for (const { id } of evaluated) if (this.yieldAfterFailure(id)) return;
  }

  #yieldToPreferred(): void {
    const { state, raft, monoMs, self } = this.#context;
    const since = this.#leadingSinceMonoMs;
    if (since === null || monoMs - since < SETTLED_MS || this.#requested !== null || raft.changeRunning)
      return;
    const preferred = this.#preferred;
    if (preferred.length === 0 || preferred.includes(self)) return;
    const { lastIndex, leadTransferee } = raft.status();
    // A transfer blocks proposals, so start one only when the log is idle.
    if (lastIndex !== this.#idleSince.index) this.#idleSince = { index: lastIndex, monoMs };
    if (leadTransferee !== NO_NODE || monoMs - this.#idleSince.monoMs < IDLE_MS) return;
    if (Object.values(state.groups).some(({ plan }) => plan?.status === "running")) return;
    const successor = this.#candidates().find(({ id, match }) => {
      const witness = raft.witnessOf(id);
      return (
        match === lastIndex && witness !== null && preferred.includes(witness) && this.#isSteady(witness)
      );
    });
    if (successor === undefined) return;
    // Whether or not it succeeds, wait the same time again before the next attempt.
    this.#leadingSinceMonoMs = monoMs;
    raft.node.transferLeader(successor.id);
  }

  /**
   * When a step fails on this leader, the fault may be local: a wrong key, a missing hook, or an unreachable name
   * server. Another witness then continues the plan. There is one transfer per attempt, successful or not. An
   * unparsable response is not such a fault: its sender must not be able to choose the leader. Returns true if a
   * transfer starts now.
   */
  yieldAfterFailure(id: string): boolean {
    const { state, raft, self } = this.#context;
    const plan = state.groups[id]?.plan ?? null;
    const record = plan?.status === "running" ? plan.steps[plan.cursor] : undefined;
    if (plan === null || record === undefined || record.outcome === null || record.by !== self) return false;
    const { attempt, outcome } = record;
    const step = `${id} ${plan.epoch} ${record.step}`;
    if (isUnreadable(outcome)) this.#unreadable.set(id, step);
    if (this.#unreadable.get(id) === step || !needsAnotherLeader(record)) return false;
    // The reconciler has just run, and proposed either the end of the plan or the next attempt.
    if (this.#context.isProposed(`group ${id}`)) return false;
    if ((lacksMeans(outcome) || record.step === "announce") && this.#isBusyWithOthers(id, record))
      return false;
    const offered = this.#offered;
    if (offered.step === step && offered.attempt === attempt) return false;
    if (this.#isTransferBarred()) return false;
    // A witness that did not take the offer for this step is skipped until all the others have had it.
    const last = offered.step === step ? offered.to : raft.adopted.node;
    const tried = whoTried(state, plan);
    // The first offer avoids witnesses that are known to fail too. Later ones do not, as a check may be out of date.
    const able = this.#candidates().filter((one) => {
      const witness = raft.witnessOf(one.id);
      return witness !== null && !tried.has(witness) && !this.#failsPreflight(witness, id, record.step);
    });
    const next = this.#nextInTurn(
      offered.step !== step && able.length > 0 ? able : this.#candidates(),
      last,
      tried,
    );
    if (next === null) return false;
    this.#offered = { step, attempt, to: next };
    raft.node.transferLeader(next);
    return true;
  }

  /**
   * The changed records of a group could not be written. If the preflight checks say that this witness cannot write
   * them and another one can, that one leads. While no witness can, a transfer would only go round in circles.
   */
  yieldForRecords(group: GroupState): void {
    const { state, raft, self } = this.#context;
    const reportOf = (witness: WitnessId | null): RecordedPreflight | undefined =>
      lookup(lookup(state.witnesses, witness ?? "")?.preflights ?? {}, group.id);
    const isHindered = (report: RecordedPreflight | undefined): boolean =>
      currentFaults(report, group).some(({ step, stops }) => step === "route" && stops === "this_witness");
    if (!isHindered(reportOf(self)) || this.#isTransferBarred() || this.#hasProgressingPlan()) return;
    const able = this.#candidates().filter(({ id }) => {
      const report = reportOf(raft.witnessOf(id));
      return report?.checked === true && !isHindered(report);
    });
    const successor = this.#bestSuccessor(able);
    if (successor !== null) raft.node.transferLeader(successor);
  }

  /** Whether the witness's last preflight check, from before the switch, says that it would fail at that step. */
  #failsPreflight(witness: WitnessId, group: string, step: StepName): boolean {
    const report = lookup(lookup(this.#context.state.witnesses, witness)?.preflights ?? {}, group);
    return report?.faults.some((fault) => fault.step === step && fault.stops === "this_witness") === true;
  }

  /** A decision counts before it is applied, since its entry may already begin a hook (look-ahead.ts). */
  #hasProgressingPlan(exceptOf?: string): boolean {
    return (
      this.#context.isProposed(ANY_DECISION) ||
      progressingGroups(this.#context.state.groups).some((id) => id !== exceptOf)
    );
  }

  #isTransferBarred(): boolean {
    const { raft } = this.#context;
    return this.#requested !== null || raft.changeRunning || raft.status().leadTransferee !== NO_NODE;
  }

  /**
   * Whether another group's plan is progressing here and may still finish before `failed` forces a handover. A failed
   * announcement never forces one: the next leader would have to wait out whatever is running here.
   */
  #isBusyWithOthers(group: string, failed: StepRecord): boolean {
    const { moment } = this.#context;
    if (failed.step !== "announce" && moment.nowMs - (failed.finishedAtMs ?? 0) >= OTHER_PLANS_WAIT_MS)
      return false;
    return this.#hasProgressingPlan(group);
  }

  /** Whether the witness has been neither silent nor paused for `SETTLED_MS`. */
  #isSteady(witness: WitnessId): boolean {
    const { state, moment } = this.#context;
    const record = state.witnesses[witness];
    if (record === undefined || record.stale || record.abstaining) return false;
    return moment.nowMs - record.sinceMs >= SETTLED_MS;
  }

  /** The responsive voter with the longest matching log. */
  #bestSuccessor(among = this.#candidates()): NodeId | null {
    return among.sort((a, b) => b.match - a.match || a.id - b.id)[0]?.id ?? null;
  }

  /**
   * The first of the `voters` after `last`, so that all take turns; those that have not `tried` come before the
   * others. Only in the first round are those preferred whose log is up to date: the most distant witness is always a
   * little behind, and would otherwise never have its turn again.
   */
  #nextInTurn(voters: readonly ProgressStatus[], last: NodeId, tried: ReadonlySet<WitnessId>): NodeId | null {
    const fresh = voters.filter(({ id }) => {
      const witness = this.#context.raft.witnessOf(id);
      return witness !== null && !tried.has(witness);
    });
    const all = fresh.length > 0 ? fresh : voters;
    const ready = fresh.filter(({ match }) => match >= this.#context.state.appliedIndex);
    const candidates = ready.length > 0 ? ready : all;
    return (candidates.find(({ id }) => id > last) ?? candidates[0])?.id ?? null;
  }

  /** The other possible leaders: responsive voters that have lost none of their log. */
  #candidates(): ProgressStatus[] {
    const { raft } = this.#context;
    return raft.status().progress.filter(({ id, active, isLearner, recovering }) => {
      return active && !isLearner && !recovering && id !== raft.adopted.node;
    });
  }

  #accepted(message: string): AdminResponse {
    return { kind: "accepted", index: this.#context.state.appliedIndex, epoch: null, message };
  }
}
