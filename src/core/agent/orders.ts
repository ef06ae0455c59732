/**
 * The host's own hooks: `drain` and `promote`, which a plan waits for, and `demote`, for which nothing waits.
 *
 * Every reply repeats an order until its outcome is in the log. It runs once per incarnation: a new leader orders it
 * under another attempt and receives the outcome of the running one, so that a hook never runs twice at once. A hook
 * that is no longer ordered is stopped.
 */
import type { Epoch } from "../base/ids.js";
import type { Order, OrderOutcome } from "../model/agents/agent.js";
import type { StepKey, StepOutcome } from "../model/state.js";
import type { AgentContext } from "./agent-context.js";
import type { HookOrder } from "./contract.js";

/** The deadline of the `demote` hook; the epoch that it undoes has already ended. */
const DEMOTE_MS = 60_000;
/** The outcome of an order that gives the hook no time: a drain that is only for the running requests. */
const NO_HOOK: StepOutcome = { kind: "done", code: "ok", message: "", retriable: true, detail: "" };

interface Run {
  readonly run: number;
  /** The key under which its outcome is reported: that of the newest attempt that ordered it. */
  key: StepKey;
}

export class Orders {
  readonly #group: string;
  readonly #context: AgentContext;
  #running: Run | null = null;
  /** The running hook, even if nobody waits for it any more. Only one runs at a time, as hooks undo each other. */
  #hook: number | null = null;
  /** That hook undoes a promotion. */
  #isUndoing = false;
  #ended: OrderOutcome | null = null;
  readonly #dataFacts: () => HookOrder["data"];

  constructor(group: string, context: AgentContext, dataFacts: () => HookOrder["data"]) {
    this.#dataFacts = dataFacts;
    this.#group = group;
    this.#context = context;
  }

  /** A hook of the group runs on this host. */
  get isBusy(): boolean {
    return this.#hook !== null;
  }

  get isDemoting(): boolean {
    return this.isBusy && this.#isUndoing;
  }

  /** The outcome of the order that the leader is still repeating. */
  get outcomes(): readonly OrderOutcome[] {
    return this.#ended === null ? [] : [this.#ended];
  }

  /** That outcome, if it is the success of a `promote` hook. */
  get promotion(): OrderOutcome | undefined {
    return this.outcomes.find(({ key, outcome }) => key.step === "promote" && outcome.kind === "done");
  }

  /**
   * Processes the orders of each reply; a plan gives one at a time. An order that cannot start yet starts on a later
   * call. Returns the epoch for which a promotion was started, or null.
   */
  onOrders(orders: readonly Order[]): Epoch | null {
    const order = orders[0];
    if (order === undefined) {
      if (this.#running !== null) this.#context.emit({ kind: "cancel", run: this.#running.run });
      this.#running = null;
      this.#ended = null;
      return null;
    }
    if (this.#ended !== null && isOfStep(this.#ended.key, order.key)) {
      // A new leader orders a step that has already ended: reuse a success, retry a failure.
      if (this.#ended.outcome.kind === "done") this.#ended = { ...this.#ended, key: order.key };
      if (this.#ended.key.attempt === order.key.attempt) return null;
    }
    if (this.#running !== null && isOfStep(this.#running.key, order.key)) {
      this.#running.key = order.key;
      return null;
    }
    if (this.#running !== null) this.#context.emit({ kind: "cancel", run: this.#running.run });
    this.#running = null;
    this.#ended = null;
    if (this.#hook !== null) {
      // A host that becomes primary again has nothing to undo, and its site is waiting for it.
      if (this.#isUndoing && order.key.step === "promote") {
        this.#isUndoing = false;
        this.#context.emit({ kind: "cancel", run: this.#hook });
      }
      return null;
    }
    const { key, plan, from, to, reason, deadlineMs, leavesDownSite } = order;
    if (deadlineMs === 0) {
      this.#ended = { key, outcome: NO_HOOK };
      this.#context.isReportDue = true;
      return null;
    }
    const name = key.step === "drain" ? "drain" : "promote";
    const about = { kind: plan, from, to, reason, ...(leavesDownSite && { leavesDownSite }) };
    this.#running = { run: this.#context.nextRun(), key };
    this.#run(this.#running.run, {
      name,
      group: this.#group,
      epoch: key.epoch,
      attempt: key.attempt,
      plan: about,
      deadlineMs,
    });
    return name === "promote" ? key.epoch : null;
  }

  /** The epoch under which this host served is over, and its gate is shut. */
  demote(epoch: Epoch): void {
    const group = this.#group;
    this.#run(this.#context.nextRun(), {
      name: "demote",
      group,
      epoch,
      attempt: 1,
      plan: null,
      deadlineMs: DEMOTE_MS,
    });
  }

  /** A hook has ended. Returns true if the leader is waiting for its outcome. */
  onHooked(run: number, outcome: StepOutcome): boolean {
    if (this.#hook === run) {
      this.#hook = null;
      if (this.#isUndoing && outcome.kind !== "done") {
        const message = `the demote hook of ${this.#group} did not succeed, and is not run again: ${outcome.message}. Stop or demote the service on this host by hand`;
        this.#context.warn("demote_failed", message);
      }
    }
    if (this.#running?.run !== run) return false;
    this.#ended = { key: this.#running.key, outcome };
    this.#running = null;
    return true;
  }

  #run(run: number, hook: HookOrder): void {
    this.#hook = run;
    this.#isUndoing = hook.name === "demote";
    const data = this.#dataFacts();
    this.#context.emit({ kind: "hook", run, hook: { ...hook, ...(data && { data }) } });
  }
}

function isOfStep(a: StepKey, b: StepKey): boolean {
  return a.epoch === b.epoch && a.step === b.step;
}
