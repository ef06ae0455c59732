/**
 * Unanswered requests: who is waiting, for what, and how each is finally answered.
 *
 * A write is answered after its command is applied, never before. A follower forwards the write to the leader and
 * relays the answer. A write that may have been decided is answered with `unknown_outcome`, never as a failure
 * (docs/internals/decisions.md, "Done, failed or unknown"); a leader that loses leadership answers all pending writes
 * that way. A forwarded write is resent until it is answered, but only to the same leader in the same term, which
 * recognises its id and decides it once. A client that may retry a write gives it a name (state-machine/sessions.ts)
 * and gets the outcome of the first write with that name. A read waits until a quorum has confirmed its index.
 */
import { assert } from "../../base/assert.js";
import type { LogIndex, Term, WitnessId } from "../../base/ids.js";
import { type AdminResponse, type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import { isSafeToRetry } from "../../model/code.js";
import type { Command } from "../../model/log/command.js";
import type { SessionKey, WriteOutcome } from "../../model/state.js";
import type { AppliedEntry } from "../replica/replica.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "monoMs" | "state" | "role" | "reply" | "send" | "readIndex">;

/** Who is waiting: a client of this witness, or a peer that forwarded its client's write. */
export type Origin = { readonly kind: "client" } | { readonly kind: "peer"; readonly witness: WitnessId };

interface Forwarded {
  readonly write: WriteRequest;
  readonly to: WitnessId;
  /** The term in which `to` leads. */
  readonly term: Term;
  sentAtMonoMs: number;
  /** When that leadership was first seen to be over; its answer may still be on the way. */
  lostAtMonoMs: number | null;
  readonly deadlineMonoMs: number;
}

interface Read {
  readonly deadlineMonoMs: number;
  askedAtMonoMs: number;
  index: LogIndex | null;
  readonly answer: () => AdminResponse;
}

/** Maximum number of pending requests. Further client requests and forwarded writes are refused as `busy`. */
const WAITING_MAX = 1024;
/**
 * Number of answers to forwarded writes that are cached, so that a resent write is not decided again. It exceeds what
 * all peers together can have pending: evicting an answer whose write may still be resent could decide it twice.
 */
const ANSWERED_MAX = 8 * WAITING_MAX;

/** The name that a client gave its write, as a string. */
function nameOf(session: SessionKey | undefined): string | null {
  return session === undefined ? null : `${session.id} ${session.sequence}`;
}

/** The answer for an outcome. */
export function responseOf(outcome: WriteOutcome): AdminResponse {
  return outcome.kind === "accepted" ? outcome : refuse(outcome.code, outcome.message);
}

/**
 * What to log for a write that the leader has validated: its command. The refusal of a named write is logged too,
 * because an earlier copy of the write may still be in flight. A refusal returned unchanged is answered immediately:
 * either the write has no name, or the client should retry.
 */
export function entryOf(write: WriteRequest, validated: Command | Refusal): Command | Refusal {
  if (validated.kind !== "refused") return validated;
  if (write.session === undefined || isSafeToRetry(validated.code)) return validated;
  return { kind: "refuse", code: validated.code, message: validated.message };
}

export class PendingRequests {
  readonly #context: Context;
  readonly #resendMs: number;
  readonly #timeoutMs: number;
  /** Proposed by this leader, waiting to be applied; `name` is the client's own, if it gave one. */
  readonly #proposed = new Map<string, { readonly origin: Origin; readonly name: string | null }>();
  /**
   * Names of the writes that this leader has proposed and not yet seen applied, including those nobody is waiting for.
   */
  readonly #named = new Set<string>();
  readonly #forwarded = new Map<string, Forwarded>();
  readonly #reads = new Map<string, Read>();
  readonly #answered = new Map<string, AdminResponse>();

  constructor(context: Context, options: { readonly resendMs: number; readonly timeoutMs: number }) {
    this.#context = context;
    this.#resendMs = options.resendMs;
    this.#timeoutMs = options.timeoutMs;
  }

  get size(): number {
    return this.#proposed.size + this.#forwarded.size + this.#reads.size;
  }

  /** Whether the limit on pending requests is reached. `elsewhere`: the number pending outside this class. */
  isFull(elsewhere: number): boolean {
    return this.size + elsewhere >= WAITING_MAX;
  }

  /** True when the write is known already: it was answered again, or still waits for its decision. */
  isRepeated(id: string, origin: Origin): boolean {
    const answer = this.#answered.get(id);
    if (answer !== undefined) this.answer(id, origin, answer);
    return answer !== undefined || this.#proposed.has(id);
  }

  /**
   * True if an earlier copy of the write was logged in this leadership and is not yet applied. The request then waits
   * for that copy, so that retries caused by a slow disk do not add to the disk's load.
   */
  joins(id: string, origin: Origin, session: SessionKey | undefined): boolean {
    const name = nameOf(session);
    if (name === null || !this.#named.has(name)) return false;
    this.#proposed.set(id, { origin, name });
    return true;
  }

  /** The write of `id` was proposed; it is answered when it is applied. */
  onProposed(id: string, origin: Origin, session?: SessionKey): void {
    const name = nameOf(session);
    this.#proposed.set(id, { origin, name });
    if (name !== null) this.#named.add(name);
  }

  /** Answers a write that this witness evaluated. */
  answer(id: string, origin: Origin, response: AdminResponse): void {
    const { appliedIndex } = this.#context.state;
    assert(
      response.kind !== "accepted" || response.index <= appliedIndex,
      () => `${id} is answered before it was applied: the state is at ${appliedIndex}`,
    );
    if (origin.kind === "client") return this.#context.reply(id, response);
    this.#answered.set(id, response);
    for (const oldest of this.#answered.keys()) {
      if (this.#answered.size <= ANSWERED_MAX) break;
      this.#answered.delete(oldest);
    }
    this.#context.send(origin.witness, { kind: "forwarded", request: id, response });
  }

  /** An entry was applied: whoever waits for it is answered. */
  onApplied(entry: AppliedEntry): void {
    if (entry.envelope === null || entry.applied === null) return;
    const { request, session } = entry.envelope;
    const name = nameOf(session);
    const ids = request === null ? [] : [request];
    if (name !== null && this.#named.delete(name)) {
      for (const [id, waiting] of this.#proposed) if (waiting.name === name && id !== request) ids.push(id);
    }
    for (const id of ids) {
      const origin = this.#proposed.get(id)?.origin;
      if (origin === undefined) continue;
      this.#proposed.delete(id);
      this.answer(id, origin, responseOf(entry.applied.outcome));
    }
  }

  /** Called on losing leadership: the outcome of the proposals is no longer known here. */
  onLeadershipLost(): void {
    const { leader } = this.#context.role;
    this.#named.clear();
    for (const [id, { origin }] of this.#proposed) {
      const message =
        "the leader lost its leadership before the request was decided: look at status and history";
      this.answer(id, origin, refuse("unknown_outcome", message, leader));
    }
    this.#proposed.clear();
  }

  /** Forwards a client's write to the leader. */
  forward(id: string, write: WriteRequest, leader: WitnessId): void {
    const { monoMs, role } = this.#context;
    const { term } = role;
    this.#forwarded.set(id, {
      write,
      to: leader,
      term,
      sentAtMonoMs: monoMs,
      lostAtMonoMs: null,
      deadlineMonoMs: monoMs + this.#timeoutMs,
    });
    this.#context.send(leader, { kind: "forward", request: id, term, write });
  }

  /** The leader answered a write that was forwarded to it. */
  onForwarded(id: string, from: WitnessId, response: AdminResponse): void {
    if (this.#forwarded.get(id)?.to !== from) return;
    this.#forwarded.delete(id);
    this.#context.reply(id, response);
  }

  /** A read waits for a quorum to confirm its index (`onReadIndex`), and for the state to reach that index. */
  read(id: string, answer: () => AdminResponse): void {
    const { monoMs } = this.#context;
    const deadlineMonoMs = monoMs + this.#timeoutMs;
    this.#reads.set(id, { deadlineMonoMs, askedAtMonoMs: monoMs, index: null, answer });
    this.#context.readIndex(id);
  }

  onReadIndex(id: string, index: LogIndex): void {
    const read = this.#reads.get(id);
    if (read === undefined) return;
    read.index = index;
    this.answerReads();
  }

  /** Answers the reads whose index is applied. */
  answerReads(): void {
    for (const [id, read] of this.#reads) {
      if (read.index === null || read.index > this.#context.state.appliedIndex) continue;
      this.#reads.delete(id);
      this.#context.reply(id, read.answer());
    }
  }

  /** The client of `id` disconnected. */
  abandon(id: string): void {
    this.#forwarded.delete(id);
    this.#reads.delete(id);
    if (this.#proposed.get(id)?.origin.kind === "client") this.#proposed.delete(id);
  }

  /** Called on shutdown: answers all pending requests. A write that may have been decided is not reported as failed. */
  end(): void {
    const { leader } = this.#context.role;
    this.onLeadershipLost();
    const message = "this witness stopped before the leader answered: look at status and history";
    for (const id of this.#forwarded.keys())
      this.#context.reply(id, refuse("unknown_outcome", message, leader));
    for (const id of this.#reads.keys())
      this.#context.reply(id, refuse("stopping", "this witness is stopping; ask another one", leader));
    this.#forwarded.clear();
    this.#reads.clear();
  }

  /** Resends unanswered requests and fails those that have timed out. */
  onTick(): void {
    const { monoMs, role } = this.#context;
    for (const [id, write] of this.#forwarded) {
      if (role.term !== write.term) write.lostAtMonoMs ??= monoMs;
      const isLost = write.lostAtMonoMs !== null && monoMs - write.lostAtMonoMs >= this.#resendMs;
      if (isLost || monoMs >= write.deadlineMonoMs) {
        this.#forwarded.delete(id);
        const message = `the leader ${write.to} did not answer: the request may have been decided; look at status and history`;
        this.#context.reply(id, refuse("unknown_outcome", message, role.leader));
      } else if (write.lostAtMonoMs === null && monoMs - write.sentAtMonoMs >= this.#resendMs) {
        write.sentAtMonoMs = monoMs;
        const { to, term } = write;
        this.#context.send(to, { kind: "forward", request: id, term, write: write.write });
      }
    }
    for (const [id, read] of this.#reads) {
      if (monoMs < read.deadlineMonoMs) {
        if (read.index !== null || monoMs - read.askedAtMonoMs < this.#resendMs) continue;
        read.askedAtMonoMs = monoMs;
        this.#context.readIndex(id);
        continue;
      }
      this.#reads.delete(id);
      this.#context.reply(
        id,
        refuse("no_leader", "no majority confirmed the read in time; ask again, or without --linearizable"),
      );
    }
  }
}
