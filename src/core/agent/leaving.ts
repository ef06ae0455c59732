/**
 * The agent's part in `pointsman leave` (model/agents/leave.ts): when the host lets go of a group, and when it cleans
 * up.
 *
 * Invariant: once a group's departure has begun, also before a restart, the agent does nothing else for that group.
 */
import type { AgentGroupReply } from "../model/agents/agent.js";
import type { Departure, DepartureReport, LeaveOrder } from "../model/agents/leave.js";
import { cutFaultText } from "../model/status/readiness.js";
import type { AgentContext } from "./agent-context.js";

const RETRY_MS = 3000;

/** An effect that is repeated until it has succeeded. */
interface Task {
  isDone: boolean;
  /** Null: it is not running. */
  op: number | null;
  failure: { readonly text: string; readonly atMonoMs: number } | null;
}

export class Leaving {
  readonly #context: AgentContext;
  /** By group: those that have begun. */
  readonly #departures = new Map<string, Departure & Task>();
  /** By group, from the last reply. */
  #orders: ReadonlyMap<string, LeaveOrder> = new Map();
  /** The groups that the last reply gives a primary, and no order to leave. */
  #managed: ReadonlySet<string> = new Set();
  #finish = newTask(false);

  constructor(context: AgentContext) {
    this.#context = context;
  }

  restore(departures: readonly DepartureReport[]): void {
    for (const { group, role, isDone } of departures)
      this.#departures.set(group, { group, role, ...newTask(isDone) });
  }

  has(group: string): boolean {
    return this.#departures.has(group);
  }

  get reports(): readonly DepartureReport[] {
    return [...this.#departures.values()].map(({ group, role, isDone }) => ({ group, role, isDone }));
  }

  /** Why the last attempt to let go of the group failed, or that the cluster counts on a standby that has left. */
  troubleOf(group: string): string | null {
    const departure = this.#departures.get(group);
    const isMissed = departure?.role === "standby" && this.#managed.has(group);
    const missed = `its host has left ${group}: bring it back with \`pointsman invite agent ${group}\`, or run \`pointsman leave ${group}\` again`;
    return departure?.failure?.text ?? (isMissed ? missed : null);
  }

  /** Whether traffic passes here without a lease. */
  isUngated(group: string): boolean {
    return this.#departures.get(group)?.role !== "standby";
  }

  onReplies(replies: readonly AgentGroupReply[]): void {
    const orders = new Map<string, LeaveOrder>();
    for (const { group, leave } of replies) if (leave !== undefined) orders.set(group, leave);
    this.#orders = orders;
    if (this.#departures.size === 0) return;
    this.#managed = new Set(
      replies.flatMap(({ group, primary, leave }) => (primary !== null && !leave ? group : [])),
    );
  }

  onPerformed(op: number, failure: string | null, atMonoMs: number): void {
    const task = [...this.#departures.values(), this.#finish].find((one) => one.op === op);
    if (task === undefined) return;
    task.op = null;
    task.isDone = failure === null;
    task.failure = failure === null ? null : { text: cutFaultText(failure), atMonoMs };
    this.#context.isReportDue = true;
  }

  /**
   * Does what is due. `managed`: the groups that it has not let go of. `letGo`: ends the agent's other work for the
   * group; false if it is too early for that.
   */
  update(
    monoMs: number,
    managed: readonly { readonly id: string }[],
    letGo: (group: string, order: LeaveOrder) => boolean,
  ): void {
    if (this.#orders.size + this.#departures.size === 0) return;
    for (const [group, order] of this.#orders) {
      if (order.stage === "wait" || this.has(group) || !letGo(group, order)) continue;
      this.#departures.set(group, { group, role: order.role, ...newTask(false) });
      this.#finish = newTask(false);
      this.#context.isReportDue = true;
    }
    for (const departure of this.#departures.values()) {
      if (!isDue(departure, monoMs)) continue;
      departure.op = this.#context.nextOp();
      this.#context.emit({
        kind: "leave",
        op: departure.op,
        group: departure.group,
        together: this.#together,
      });
    }
    if (!isDue(this.#finish, monoMs)) return;
    if (!this.#isOver(managed.some(({ id }) => !this.#orders.has(id) && !this.has(id)))) return;
    this.#finish.op = this.#context.nextOp();
    this.#context.emit({ kind: "finish_leave", op: this.#finish.op });
  }

  get #together(): readonly Departure[] {
    const all = new Map<string, Pick<Departure, "role">>([...this.#orders, ...this.#departures]);
    return [...all].map(([group, { role }]) => ({ group, role }));
  }

  /**
   * The clean-up ends this process unless a group stays, so the log must have all that it has to tell. A primary's
   * agent that keeps running also keeps reporting, which is all that a standby that was declared off needs of it.
   */
  #isOver(doesGroupStay: boolean): boolean {
    const departures = [...this.#departures.values()];
    const orders = departures.flatMap(({ group }) => this.#orders.get(group) ?? []);
    return (
      departures.every(({ isDone }) => isDone) &&
      orders.length > 0 &&
      orders.every(({ stage, role }) => stage === "over" || (doesGroupStay && role === "primary"))
    );
  }
}

function newTask(isDone: boolean): Task {
  return { isDone, op: null, failure: null };
}

function isDue({ isDone, op, failure }: Task, monoMs: number): boolean {
  return !isDone && op === null && (failure === null || monoMs - failure.atMonoMs >= RETRY_MS);
}
