/**
 * Handles client requests. Reads are answered from what this witness knows. Writes are validated by the leader alone,
 * against the state and its additional knowledge. Pending requests are tracked in pending-requests.ts.
 */

import { type LogIndex, NO_NODE, type Term, type WitnessId } from "../../base/ids.js";
import { NO_ACCESS } from "../../model/access.js";
import {
  type AdminRequest,
  type AdminResponse,
  type ExerciseRequest,
  isAccessWrite,
  isConfigWrite,
  isMemberWrite,
  type Refusal,
  refuse,
  type StatusFilter,
  type WriteRequest,
} from "../../model/admin.js";
import type { LiveStatus } from "../../model/agents/failsafe-status.js";
import type { Command } from "../../model/log/command.js";
import { votersOf } from "../../model/members.js";
import type { State } from "../../model/state.js";
import type { TakeoverRequest } from "../../model/takeover.js";
import type { HeardView } from "../../policy/policy.js";
import { accessRefusal } from "../../state-machine/apply-access.js";
import { maintenanceRefusal } from "../../state-machine/apply-maintenance.js";
import { recall } from "../../state-machine/sessions.js";
import { membersReport, validateMemberWrite } from "../../state-machine/validate-members.js";
import type { PeerMessage } from "../contract.js";
import type { FailsafeMembers } from "../leases/failsafe-members.js";
import type { LeadershipTransfer } from "../members/leadership-transfer.js";
import type { Membership } from "../members/membership.js";
import { explain, movesReport } from "../status/report.js";
import type { WitnessContext } from "../witness-context.js";
import { entryOf, type Origin, type PendingRequests, responseOf } from "./pending-requests.js";
import { seenIndexOf } from "./unseen-changes.js";
import type { Newcomers } from "./validate-accept-host.js";
import { type HeardAgents, validateLeave } from "./validate-leave.js";
import {
  commandOfConfigWrite,
  configWriteRefusal,
  previewPlan,
  unknownGroup,
  validateGroupWrite,
} from "./validate-write.js";

/** What requests are validated against, besides the replicated state. */
export interface LeaderKnowledge {
  readonly failsafeMembers: Pick<FailsafeMembers, "isOverdue" | "silentHosts"> & HeardAgents;
  readonly newcomers: Newcomers;
  /** The witnesses' records, minus anything this leader cannot confirm is current. */
  readonly currentRecords: () => State["witnesses"];
  readonly status: (filter?: StatusFilter) => AdminResponse;
  /** The newest view received from each witness. */
  readonly heard: () => readonly HeardView[];
  readonly liveStatus: () => LiveStatus;
  readonly takeover: (request: TakeoverRequest) => AdminResponse;
  /** Why this witness's newer configuration is not used, or null. */
  readonly configRefusal: () => string | null;
}

/** A write that is revalidated when the leader has applied `index`. */
interface Postponed {
  readonly index: LogIndex;
  readonly id: string;
  readonly origin: Origin;
  readonly write: WriteRequest;
}

const TOO_MANY = refuse("busy", "too many requests are waiting; try again");

export class RequestHandler {
  readonly #context: WitnessContext;
  readonly #requests: PendingRequests;
  readonly #leadershipTransfer: LeadershipTransfer;
  readonly #membership: Membership;
  readonly #knowledge: LeaderKnowledge;
  /** The first term in which this process led; what a former process of this witness decided is not known here. */
  #firstLedTerm: Term | null = null;
  /**
   * Writes that the applied state refuses, while more is committed than applied: a follower may have applied that
   * already, and shown it to an operator, while the leader's own disk is still busy. They are revalidated at `index`.
   */
  #postponed: readonly Postponed[] = [];
  /** The keys of holds and rejections that may not be applied yet, and so cannot be in the history. */
  #objections: readonly string[] = [];

  constructor(
    context: WitnessContext,
    parts: {
      readonly requests: PendingRequests;
      readonly leadershipTransfer: LeadershipTransfer;
      readonly membership: Membership;
      readonly knowledge: LeaderKnowledge;
    },
  ) {
    this.#context = context;
    this.#requests = parts.requests;
    this.#leadershipTransfer = parts.leadershipTransfer;
    this.#membership = parts.membership;
    this.#knowledge = parts.knowledge;
  }

  /** The number of unanswered requests, from clients and peers. */
  get waitingCount(): number {
    return this.#requests.size + this.#postponed.length;
  }

  /** Called on becoming leader. */
  begin(): void {
    this.#firstLedTerm ??= this.#context.role.term;
  }

  onRequest(id: string, request: AdminRequest | ExerciseRequest): void {
    if (this.#requests.isFull(this.#postponed.length)) return this.#context.reply(id, TOO_MANY);
    const { state, role, moment, isLeader, isReady, openWindows } = this.#context;
    switch (request.kind) {
      case "status":
        if (!request.linearizable) return this.#context.reply(id, this.#knowledge.status(request.filter));
        if (role.leader === null) return this.#context.reply(id, noLeader(state, "try again"));
        return this.#requests.read(id, () => this.#knowledge.status(request.filter));
      case "moves": {
        const report = movesReport(state, request.group);
        return this.#context.reply(
          id,
          report === null ? unknownGroup(state.config, request.group) : { kind: "moves", report },
        );
      }
      case "explain": {
        const present = {
          nowMs: moment.nowMs,
          heard: this.#knowledge.heard(),
          openWindows,
          liveStatus: this.#knowledge.liveStatus(),
        };
        const explanation = explain(state, request.group, present, this.#knowledge.configRefusal());
        const unknown = unknownGroup(state.config, request.group);
        return this.#context.reply(id, explanation === null ? unknown : { kind: "explain", explanation });
      }
      case "plan": {
        const witnesses = isReady ? this.#knowledge.currentRecords() : state.witnesses;
        const found = previewPlan(state, witnesses, moment.nowMs, request, this.#knowledge.liveStatus());
        const none = {
          code: "no_leader",
          message: "no leader is known: nothing can be decided now",
        } as const;
        const preview = found === null || role.leader !== null ? found : { ...found, refusal: none };
        const unknown = unknownGroup(state.config, request.group);
        return this.#context.reply(id, preview === null ? unknown : { kind: "plan", preview });
      }
      case "exercise":
        return this.#onExercise(id, request);
      case "takeover":
        if (request.confirmed !== undefined) this.#membership.deferVoters();
        return this.#context.reply(id, this.#knowledge.takeover(request));
      case "members":
        return this.#context.reply(id, this.#members());
      case "access": {
        const { tokens, revocations } = state.access ?? NO_ACCESS;
        const report = { tokens: tokens.map(({ sha256: _, ...token }) => token), revocations };
        return this.#context.reply(id, { kind: "access", report });
      }
      default: {
        if (isLeader) return this.#onWrite(id, { kind: "client" }, request);
        if (role.leader === null) return this.#context.reply(id, noLeader(state, "nothing was done"));
        // A leader of an older release would drop what it cannot read, and the outcome would stay unknown.
        const command = isConfigWrite(request)
          ? commandOfConfigWrite(request)
          : isAccessWrite(request) ||
              request.kind === "maintenance" ||
              request.kind === "hold" ||
              request.kind === "leave"
            ? request
            : null;
        const tooNew = command === null ? null : this.#membership.upgrade.refusalOf(command);
        if (tooNew !== null) return this.#context.reply(id, tooNew);
        return this.#requests.forward(id, request, role.leader);
      }
    }
  }

  /** A write that a peer forwarded to this witness as the leader of one term. */
  onForward(from: WitnessId, forward: Extract<PeerMessage, { kind: "forward" }>): void {
    const { request, term: addressed, write } = forward;
    const { isLeader, role, self } = this.#context;
    const origin: Origin = { kind: "peer", witness: from };
    if (isLeader && role.term === addressed) return this.#onWrite(request, origin, write);
    if (this.#requests.isRepeated(request, origin)) return;
    // If this process had decided the write while leading that term, it would know. An earlier process may have.
    const led = this.#firstLedTerm !== null && addressed >= this.#firstLedTerm;
    const refusal = led
      ? refuse("not_leader", `${self} is no longer the leader; nothing was done`, role.leader)
      : refuse("unknown_outcome", `${self} was restarted: look at status and history`, role.leader);
    this.#requests.answer(request, origin, refusal);
  }

  /** Revalidates postponed writes whose entries are applied, or all of them if this witness is no longer the leader. */
  onApplied(): void {
    if (this.#postponed.length === 0) return;
    const { appliedIndex } = this.#context.state;
    const isDue = ({ index }: Postponed): boolean => index <= appliedIndex || !this.#context.isLeader;
    const due = this.#postponed.filter(isDue);
    this.#postponed = this.#postponed.filter((one) => !isDue(one));
    for (const { id, origin, write } of due) this.#onWrite(id, origin, write, true);
  }

  /** The client disconnected. */
  abandon(abandoned: string): void {
    this.#postponed = this.#postponed.filter(({ id }) => id !== abandoned);
    this.#requests.abandon(abandoned);
  }

  /** Called on shutdown: answers all pending requests. */
  halt(): void {
    const message = "this witness stopped; nothing was done, ask another one";
    for (const { id, origin } of this.#postponed)
      this.#requests.answer(id, origin, refuse("stopping", message));
    this.#postponed = [];
    this.#requests.end();
  }

  #members(): AdminResponse {
    const { raft, state, self, moment, isLeader } = this.#context;
    const { lead, lastIndex } = raft.status();
    const report = membersReport(state, {
      witness: self,
      leaderNode: lead === NO_NODE ? null : lead,
      lastIndex,
      nowMs: moment.nowMs,
      view: isLeader ? this.#membership.view() : null,
    });
    return { kind: "members", report };
  }

  /** A write, on the witness that a client or a peer believes to be the leader. */
  #onWrite(id: string, origin: Origin, write: WriteRequest, isFinal = false): void {
    if (this.#leadershipTransfer.isRequestedBy(id) || this.#requests.isRepeated(id, origin)) return;
    if (this.#postponed.some((other) => other.id === id)) return;
    const answer = (response: AdminResponse): void => this.#requests.answer(id, origin, response);
    const refusal = this.#refusalOfWrites();
    if (refusal !== null) return answer(refusal);
    if (write.kind === "transfer") return this.#leadershipTransfer.onAsked(id, write.to, answer);
    const { state, self, raft } = this.#context;
    // Checked before validation: a switchover that succeeded the first time would be refused as "already there".
    const known = write.session === undefined ? null : recall(state.sessions, write.session);
    if (known !== null) return answer(responseOf(known));
    // A client's own request was counted on arrival; a forwarded write is counted here.
    if (this.#requests.isFull(this.#postponed.length)) return answer(TOO_MANY);
    if (this.#requests.joins(id, origin, write.session)) return;
    this.#objections = this.#objections.filter((key) => this.#context.isProposed(key));
    if (seenIndexOf(write) !== undefined && this.#objections.length > 0)
      return answer(refuse("busy", "a hold or a rejection is being decided; nothing was done, try again"));
    const validated = this.#evaluate(write);
    if (validated.kind !== "refused" && this.#leadershipTransfer.handsOverBefore(validated)) {
      const message = `${self} is the leader and is about to be removed, so it hands over leadership first; nothing was done, try again`;
      return answer(refuse("not_ready", message));
    }
    if (validated.kind === "refused" && !isFinal) {
      const { commit } = raft.status();
      if (commit > state.appliedIndex) {
        this.#postponed = [...this.#postponed, { index: commit, id, origin, write }];
        return;
      }
    }
    const command = entryOf(write, validated);
    if (command.kind === "refused") return answer(command);
    const tooNew = this.#membership.upgrade.refusalOf(command);
    // A refusal whose code not every member can read is answered without the log.
    if (tooNew !== null) return answer(validated.kind === "refused" ? validated : tooNew);
    // This key stops the reconciler from making decisions based on a configuration that is about to be replaced.
    const key = command.kind === "configure" ? "configure" : `request ${id}`;
    const proposed = this.#context.propose(key, command, id, write.session);
    if (command.kind === "hold" || command.kind === "reject") this.#objections = [...this.#objections, key];
    if (proposed) this.#requests.onProposed(id, origin, write.session);
    else answer(refuse("busy", "the leader cannot take proposals now; nothing was done, try again"));
  }

  /** The command that carries the write out, or why there is none. */
  #evaluate(write: Exclude<WriteRequest, { kind: "transfer" }>): Command | Refusal {
    const { state, moment } = this.#context;
    if (isMemberWrite(write)) return validateMemberWrite(state, this.#membership.view(), write);
    if (isAccessWrite(write)) {
      const { session: _, ...command } = write;
      return accessRefusal(state, command) ?? command;
    }
    if (write.kind === "maintenance") {
      const { session: _, ...command } = write;
      return maintenanceRefusal(state, command) ?? command;
    }
    if (write.kind === "leave") return validateLeave(state, this.#knowledge.failsafeMembers, write);
    if (isConfigWrite(write))
      return this.#context.isProposed("configure")
        ? refuse("busy", "another change of the configuration is being decided; nothing was done, try again")
        : (configWriteRefusal(state, write) ?? commandOfConfigWrite(write));
    const known = { witnesses: this.#knowledge.currentRecords(), heard: this.#knowledge.heard() };
    const liveStatus =
      write.kind === "rejoin" || write.kind === "resume" ? this.#knowledge.liveStatus() : undefined;
    return validateGroupWrite(
      state,
      {
        ...known,
        liveStatus,
        openWindows: this.#context.openWindows,
        failsafeMembers: this.#knowledge.failsafeMembers,
        newcomers: this.#knowledge.newcomers,
      },
      moment.nowMs,
      write,
    );
  }

  /** On the leader only: it is not forwarded. */
  #onExercise(id: string, { data }: ExerciseRequest): void {
    const refusal = this.#refusalOfWrites();
    if (refusal !== null) return this.#context.reply(id, refusal);
    if (this.#context.propose(`request ${id}`, { kind: "noop", data }, id))
      this.#requests.onProposed(id, { kind: "client" });
    else
      this.#context.reply(
        id,
        refuse("busy", "the leader cannot take proposals now; nothing was done, try again"),
      );
  }

  /** Why this witness cannot accept writes now, or null. */
  #refusalOfWrites(): Refusal | null {
    const { isStopping, isLeader, isReady, self, role } = this.#context;
    if (isStopping) return refuse("stopping", "this witness is stopping; ask another one");
    if (!isLeader) return refuse("not_leader", `${self} does not lead; nothing was done`, role.leader);
    if (!isReady) return refuse("not_ready", "the leader was just elected; nothing was done, try again");
    return null;
  }
}

/** Explains how many witnesses must be running to elect a leader, and what to do if they cannot be. */
function noLeader(state: State, outcome: string): Refusal {
  const voters = votersOf(state).map(({ witness }) => witness);
  if (voters.length === 0) return refuse("no_leader", `no leader is known; ${outcome}`);
  const quorum = `${Math.floor(voters.length / 2) + 1} of the voters ${voters.join(", ")} have to run and reach each other`;
  const remedy = "If too many are lost, `pointsman status` says whether to use `pointsman takeover`";
  return refuse("no_leader", `no leader is known: ${quorum}; ${outcome}. ${remedy}`);
}
