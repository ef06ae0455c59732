/**
 * Lets a group's running requests finish before a planned move: the host holds back new connections, and waits for the
 * open ones. Their clients try again by themselves, and reach the new site.
 *
 * Only the leader's replies keep new connections held back, so a move that has lost its leader does not shut out the
 * clients of a primary that still serves. Safety does not depend on any of this: it admits nothing, and delays neither
 * the end of a lease nor the report of a shut gate.
 */
import type { Order, OrderOutcome } from "../model/agents/agent.js";
import type { StepOutcome } from "../model/state.js";
import type { AgentContext } from "./agent-context.js";

/** How long new connections stay held back after the leader's last reply. It outlasts an election. Unit: ms. */
export const HOLD_BACK_MS = 6_000;
/** The kernel's timer is restarted at most this often. Unit: ms. */
const RENEW_MS = 1_000;

export class Drain {
  readonly #group: string;
  readonly #context: AgentContext;
  /** The `requestsMs` of the leader's last reply. */
  #limitMs: number | undefined;
  /** When the kernel's timer was last started; null: new connections are not held back. */
  #heldAtMonoMs: number | null = null;
  /** The kernel has the rules, even if their timer has expired. */
  #hasRules = false;
  /** The wait for the connections that were open when new ones began to be held back. */
  #wait: { readonly run: number; outcome: StepOutcome | null } | null = null;

  constructor(group: string, context: AgentContext) {
    this.#group = group;
    this.#context = context;
  }

  /** `requestsMs`: absent unless the leader wants new connections held back. */
  onReply(requestsMs: number | undefined, monoMs: number): void {
    const heldAtMonoMs = this.#heldAtMonoMs;
    this.#limitMs = requestsMs;
    if (requestsMs === undefined) {
      if (this.#hasRules) this.#holdBack(0);
      this.#forget();
    } else if (heldAtMonoMs === null || monoMs - heldAtMonoMs >= RENEW_MS) {
      this.#heldAtMonoMs = monoMs;
      this.#holdBack(HOLD_BACK_MS);
    }
  }

  /** Once the timer has expired, new requests may be running, so an earlier wait no longer counts. */
  onTick(monoMs: number): void {
    if (this.#heldAtMonoMs !== null && monoMs - this.#heldAtMonoMs >= HOLD_BACK_MS) this.#forget();
  }

  /** Begins the wait if the leader's order calls for it. Returns whether the rest of that order may be carried out. */
  admits(order: Order | undefined): boolean {
    const limitMs = this.#limitMs;
    if (limitMs === undefined || order?.key.step !== "drain") return true;
    if (this.#wait === null && this.#heldAtMonoMs !== null) {
      this.#wait = { run: this.#context.nextRun(), outcome: null };
      this.#context.emit({ kind: "await_requests", run: this.#wait.run, group: this.#group, limitMs });
    }
    return this.#wait?.outcome != null;
  }

  onEnded(run: number, outcome: StepOutcome): void {
    if (this.#wait?.run !== run) return;
    this.#wait.outcome = outcome;
    this.#context.isReportDue = true;
  }

  /** The outcomes to report, given those of the hook and the database. */
  outcomesOf(others: readonly OrderOutcome[]): readonly OrderOutcome[] {
    if (this.#limitMs === undefined) return others;
    const own = this.#wait?.outcome;
    return others.flatMap(({ key, outcome }) => {
      if (key.step !== "drain" || outcome.kind !== "done") return { key, outcome };
      if (own == null) return [];
      const message = [own.message, outcome.message].filter(Boolean).join("; ");
      return { key, outcome: { ...outcome, message } };
    });
  }

  #holdBack(forMs: number): void {
    this.#hasRules = forMs > 0;
    this.#context.emit({ kind: "hold_back", group: this.#group, forMs });
  }

  #forget(): void {
    if (this.#wait?.outcome === null) this.#context.emit({ kind: "cancel", run: this.#wait.run });
    this.#wait = null;
    this.#heldAtMonoMs = null;
  }
}
