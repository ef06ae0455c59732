/**
 * The leader writes `hold_timer` when something is due for a hold. The deadlines are in the replicated state, so the
 * next leader simply carries on.
 */
import { memoize } from "../../base/memoize.js";
import { holdDueAtMs } from "../../model/hold.js";
import type { GroupState, State } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";

/**
 * After a restart, cluster time continues from the last entry. While a hold is running out, the log gets an entry at
 * least this often, or a restart of a quiet cluster would start the hold all over again. Unit: ms.
 */
const STAMP_EVERY_MS = 30_000;

const heldAmong = memoize((groups: State["groups"]): readonly GroupState[] =>
  Object.values(groups).filter(({ mode }) => mode === "hold"),
);

type Context = Pick<WitnessContext, "state" | "moment" | "propose" | "isProposed">;

export class HoldTimers {
  readonly #context: Context;
  #checkedAtMonoMs: number | null = null;

  constructor(context: Context) {
    this.#context = context;
  }

  /** On the leader; looks once per tick. */
  update(): void {
    const context = this.#context;
    const { state, moment } = context;
    if (moment.monoMs === this.#checkedAtMonoMs) return;
    this.#checkedAtMonoMs = moment.monoMs;
    const isQuiet = moment.nowMs - state.clusterTimeMs >= STAMP_EVERY_MS;
    for (const { id, hold } of heldAmong(state.groups)) {
      const isDue = hold === undefined || holdDueAtMs(hold) <= moment.nowMs;
      if (isDue && !context.isProposed(`hold ${id}`))
        context.propose(`hold ${id}`, { kind: "hold_timer", group: id });
      if (isQuiet && hold?.untilMs !== undefined && !context.isProposed("stamp"))
        context.propose("stamp", { kind: "noop", data: "" });
    }
  }
}
