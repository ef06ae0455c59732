/**
 * Recognises the restart or restore of a primary database under a hold, which should neither page nor fail over.
 *
 * It only delays what the leader would do, for a bounded time, and only while the database's agent reports no damage.
 */
import type { DataWatch } from "../../health/health.js";
import type { GroupConfig } from "../../model/config.js";
import type { DataFacts } from "../../model/database/data.js";
import { lookup } from "../../model/group.js";
import type { WitnessContext } from "../witness-context.js";

/** The longest that a restart may take: enough for a package upgrade. Unit: ms. */
const RESTART_MS = 300_000;
/**
 * How long to wait for an agent's report, because a `resume` can overtake the report of the server's start. This is
 * shorter than the agent's own wait before it starts a server. Unit: ms.
 */
const REPORT_MS = 2000;
/** Time to promote a server that is running read-only when the hold ends. Unit: ms. */
const PROMOTION_MS = 15_000;
/** Added to the time that the checks need to pass again. Unit: ms. */
const SETTLE_MS = 5000;

/** One restart, in monotonic time. `sinceMs` is its start; each other time says when that condition last held. */
interface Restart {
  readonly sinceMs: number;
  heldMs: number;
  unwritableMs: number;
  failingMs: number;
  answer?: { readonly role: DataFacts["role"]; readonly atMs: number };
}

export class HeldRestarts {
  readonly #context: WitnessContext;
  readonly #data: DataWatch;
  readonly #restarts = new Map<string, Restart>();
  /** By group: when it was last on hold. */
  readonly #heldAtMs = new Map<string, number>();

  constructor(context: WitnessContext, data: DataWatch) {
    this.#context = context;
    this.#data = data;
  }

  onTick(): void {
    for (const group of this.#data.groups) this.isRestarting(group);
  }

  /** `isFailing`: the primary's checks fail, which may be the first sign of a restart. */
  isRestarting(group: GroupConfig, isFailing = false): boolean {
    const { state, monoMs } = this.#context;
    const { mode, hold, plan, source } = lookup(state.groups, group.id) ?? {};
    if (source === undefined || plan?.status !== "done") {
      this.#restarts.delete(group.id);
      return false;
    }
    // A hold that has needed a reminder may have been forgotten.
    const isHeld = mode === "hold" && hold?.remindedAtMs === undefined;
    const known = this.#restarts.get(group.id);
    if (isHeld) this.#heldAtMs.set(group.id, monoMs);
    const wasJustHeld = monoMs - (this.#heldAtMs.get(group.id) ?? Number.NEGATIVE_INFINITY) <= REPORT_MS;
    const claim = wasJustHeld || known ? this.#data.currentClaimAt(group, source.site) : undefined;
    if (claim === undefined) return false;
    const { role, disk } = claim.facts;
    const hasLongRefused = (claim.unwritable?.forMs ?? 0) > SETTLE_MS;
    if (known === undefined && role === "primary" && (!isFailing || hasLongRefused)) return false;
    // The first sign of a quick restart may be its read-only start, reported after the `resume`.
    if (known === undefined && !isHeld && role !== "standby") return false;

    const restart = known ?? { sinceMs: monoMs, heldMs: monoMs, unwritableMs: monoMs, failingMs: monoMs };
    if (isHeld) restart.heldMs = monoMs;
    const failsAgain = isFailing && monoMs - restart.failingMs > REPORT_MS;
    if (role !== "primary" || failsAgain) restart.unwritableMs = monoMs;
    if (role !== "primary" || isFailing) restart.failingMs = monoMs;
    if (role === "primary" || role === "standby") restart.answer = { role, atMs: monoMs };
    const settleMs = SETTLE_MS + riseMs(group);
    if (monoMs - restart.failingMs > settleMs) this.#restarts.delete(group.id);
    else this.#restarts.set(group.id, restart);

    // Going back in time is the purpose of a restore under a hold.
    const hasLostData = role === "empty" || (claim.behind !== undefined && !isHeld);
    const isDamaged = hasLostData || claim.unwritable?.isStorage || disk?.hasFailed;
    return !isDamaged && monoMs < endOf(restart, settleMs);
  }
}

function riseMs({ sites, client }: GroupConfig): number {
  const checks = sites.flatMap(({ targets }) => targets.map(({ rise, intervalMs }) => rise * intervalMs));
  return Math.max(2 * (client?.intervalMs ?? 0), ...checks);
}

function endOf({ sinceMs, heldMs, unwritableMs, answer }: Restart, settleMs: number): number {
  // A promotion may stop the server once more.
  const silenceMs = answer?.role === "standby" ? PROMOTION_MS : REPORT_MS;
  return Math.min(
    sinceMs + RESTART_MS,
    Math.min(unwritableMs, heldMs + PROMOTION_MS) + settleMs,
    Math.max(heldMs + REPORT_MS, answer === undefined ? 0 : answer.atMs + silenceMs),
  );
}
