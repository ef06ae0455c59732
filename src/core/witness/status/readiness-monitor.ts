/**
 * The leader writes to the log when a group stops being ready for a failover, and when it is ready again.
 *
 * A change counts when it is seen twice, some seconds apart: the restart of a witness should wake nobody. Only groups
 * affected by an event or waiting on a timer are checked.
 */
import { movingWith } from "../../model/agents/service-change.js";
import type { GroupConfig } from "../../model/config.js";
import { REJOIN_WAITS } from "../../model/database/data.js";
import { lookup } from "../../model/group.js";
import { type Obstacle, PRIMARY_UNKNOWN, type Readiness } from "../../model/status/readiness.js";
import { policyInputOf } from "../policy-input.js";
import type { FailoverWaits } from "../views/failover-waits.js";
import type { WitnessContext } from "../witness-context.js";
import { readinessOf } from "./readiness.js";

/** Interval between checks of a group, as a fraction of `preflightMs`: 5 s. */
const CHECK_FRACTION = 1 / 6;
const CHECKS_PER_TICK = 25;

interface Watch {
  readonly dueMs: number;
  /** The code that the last check would have written: null for "ready". Absent: it found no change. */
  readonly seen?: string | null;
}

type Context = Pick<WitnessContext, "state" | "moment" | "preflightMs" | "propose" | "isProposed">;

export class ReadinessMonitor {
  readonly #context: Context;
  readonly #waits: Pick<FailoverWaits, "of">;
  /** Ordered by due time. */
  readonly #watched = new Map<string, Watch>();
  #checkedAtMonoMs: number | null = null;

  constructor(context: Context, waits: Pick<FailoverWaits, "of">) {
    this.#context = context;
    this.#waits = waits;
  }

  /** Called on losing leadership. */
  end(): void {
    this.#watched.clear();
  }

  /** `evaluated`: the groups that the reconciler has just evaluated. */
  update(evaluated: readonly Pick<GroupConfig, "id">[]): void {
    const { moment } = this.#context;
    const dueMs = moment.monoMs + CHECK_FRACTION * this.#context.preflightMs;
    for (const { id } of evaluated) this.#watch(id, dueMs);
    if (moment.monoMs === this.#checkedAtMonoMs) return;
    this.#checkedAtMonoMs = moment.monoMs;
    let left = CHECKS_PER_TICK;
    for (const [id, watch] of this.#watched) {
      if (watch.dueMs > moment.monoMs || left-- === 0) return;
      this.#watched.delete(id);
      const next = this.#check(id, watch);
      if (next !== null) this.#watched.set(id, { ...next, dueMs });
    }
  }

  /** An unknown primary may be an outage, so the policy's note counts as the first of the two checks. */
  #watch(id: string, dueMs: number): void {
    const { notedCode, notReady, plan } = lookup(this.#context.state.groups, id) ?? {};
    const isUrgent = notedCode === PRIMARY_UNKNOWN && notReady !== PRIMARY_UNKNOWN && plan?.status === "done";
    if (isUrgent && this.#watched.get(id)?.seen !== PRIMARY_UNKNOWN) this.#watched.delete(id);
    if (!this.#watched.has(id))
      this.#watched.set(id, isUrgent ? { dueMs, seen: PRIMARY_UNKNOWN } : { dueMs });
  }

  /** Proposes a change once it persists. Returns null if the group needs no further check. */
  #check(id: string, { seen }: Watch): Pick<Watch, "seen"> | null {
    const { state, moment } = this.#context;
    const input = policyInputOf(state, id, { nowMs: moment.nowMs });
    // A group that never had a primary has notes of its own.
    if (input === null || input.state.ticket.site === null || input.state.leave !== undefined) return null;
    // The end of the wait brings its own news.
    if (Object.keys(this.#waits.of(movingWith(input.config, id))).length > 0) return {};
    const current = input.state;
    const readiness = readinessOf(state, input);
    const worst = worstObstacle(readiness);
    if (readiness.state === "pending" && worst?.code !== PRIMARY_UNKNOWN) return {};
    const { code, message } = readinessNote(readiness);
    // A spent budget, its own or a partner's, is the one lasting obstacle that ends without an event.
    if (code === (current.notReady ?? null))
      return worst?.code === "budget_spent" || worst?.code === "partner_blocks" ? {} : null;
    const key = `readiness ${id}`;
    if (code === seen && !this.#context.isProposed(key))
      this.#context.propose(key, { kind: "readiness", group: id, code, message });
    return { seen: code };
  }
}

/** What people are told of this readiness. A `code` of null means "ready". */
export function readinessNote(readiness: Readiness): {
  readonly code: string | null;
  readonly message: string;
} {
  const worst = worstObstacle(readiness);
  // A rejoin that needs a person is news, whether or not the group was ready before.
  const waiting =
    worst?.code === PRIMARY_UNKNOWN ? undefined : readiness.warnings.find((one) => one.code === REJOIN_WAITS);
  const code = [worst, waiting].flatMap((one) => one?.code ?? []).join(", ") || null;
  const where = worst?.witnesses.length ? ` (found by ${worst.witnesses.join(", ")})` : "";
  const reason = worst === undefined ? `site ${readiness.to} would take over` : `${worst.message}${where}`;
  // A rejoin that waits explains why there is no candidate.
  const parts = [waiting?.message, waiting && worst?.code === "no_candidate" ? undefined : reason];
  return { code, message: parts.filter((part) => part !== undefined).join("; ") };
}

function worstObstacle({ obstacles }: Readiness): Obstacle | undefined {
  return obstacles.find(({ code }) => code === PRIMARY_UNKNOWN) ?? obstacles[0];
}
