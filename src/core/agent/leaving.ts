/**
 * The agent's part in `pointsman leave` (model/agents/leave.ts): when the host lets go of a group, and when it cleans
 * up.
 *
 * Invariant: once a group's departure has begun, also before a restart, the agent does nothing else for that group. A
 * primary's departure includes releasing its database (database/leave.ts), and is complete only after that.
 */
import type { AgentGroupReply } from "../model/agents/agent.js";
import type { Departure, DepartureReport, LeaveOrder } from "../model/agents/leave.js";
import { cutFaultText } from "../model/status/readiness.js";
import type { AgentContext } from "./agent-context.js";
import type { Database } from "./database/database.js";

const RETRY_MS = 3000;

/** An effect that is repeated until it has succeeded. */
interface Task {
  isDone: boolean;
  /** Null: it is not running. */
  op: number | null;
  failure: { readonly text: string; readonly atMonoMs: number } | null;
}

interface DepartureTask extends Departure, Task {
  /** The latest `leave` effect had `pendingDatabase`, so its success does not complete the departure. */
  isPartial: boolean;
  /** The departure is on the disk. */
  isRecorded: boolean;
}

export class Leaving {
  readonly #context: AgentContext;
  /** By group: those that have begun. */
  readonly #departures = new Map<string, DepartureTask>();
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
      this.#departures.set(group, { group, role, isPartial: false, isRecorded: true, ...newTask(isDone) });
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
    const departure = [...this.#departures.values()].find((one) => one.op === op);
    const task = departure ?? this.#finish;
    if (task.op !== op) return;
    if (departure !== undefined && failure === null) departure.isRecorded = true;
    task.op = null;
    task.isDone = failure === null && departure?.isPartial !== true;
    task.failure = failure === null ? null : { text: cutFaultText(failure), atMonoMs };
    this.#context.isReportDue = true;
  }

  /**
   * Does what is due. `managed`: the groups that it has not let go of. `letGo`: ends the agent's other work for the
   * group; false if it is too early for that. `databaseOf`: the database of a group that it has let go of.
   */
  update(
    monoMs: number,
    managed: readonly { readonly id: string }[],
    letGo: (group: string, order: LeaveOrder) => boolean,
    databaseOf: (group: string) => Database | undefined,
  ): void {
    if (this.#orders.size + this.#departures.size === 0) return;
    for (const [group, order] of this.#orders) {
      if (order.stage === "wait" || this.has(group) || !letGo(group, order)) continue;
      this.#departures.set(group, {
        group,
        role: order.role,
        isPartial: false,
        isRecorded: false,
        ...newTask(false),
      });
      this.#finish = newTask(false);
      this.#context.isReportDue = true;
    }
    for (const departure of this.#departures.values())
      if (!departure.isDone) this.#continue(departure, databaseOf(departure.group), monoMs);
    if (!isDue(this.#finish, monoMs)) return;
    if (!this.#isOver(managed.some(({ id }) => !this.#orders.has(id) && !this.has(id)))) return;
    this.#finish.op = this.#context.nextOp();
    this.#context.emit({ kind: "finish_leave", op: this.#finish.op });
  }

  #continue(departure: DepartureTask, database: Database | undefined, monoMs: number): void {
    const { group, failure, isPartial } = departure;
    const isEffectDue = isDue(departure, monoMs);
    if (isEffectDue && failure !== null) database?.onLeaveFailed();
    database?.updateLeave(monoMs, departure.isRecorded);
    const pending = database?.leave?.isReleased === false ? database.leave : null;
    if (!isEffectDue || (pending !== null && isPartial && failure === null)) return;
    departure.isPartial = pending !== null;
    departure.op = this.#context.nextOp();
    this.#context.emit({
      kind: "leave",
      op: departure.op,
      group,
      together: this.#together,
      ...(pending && { pendingDatabase: { baseline: pending.baseline } }),
    });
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
