/**
 * A leader that no majority answers soon steps down (I17): it could decide nothing, and would keep others from being
 * elected. Time is counted in its own ticks, so that a paused leader is not blamed.
 */
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

/** A leader checks its quorum once per election timeout, so it may go unanswered for two; the rest is a margin. */
const TIMEOUTS = 4;

export function watchUnheardLeaders(world: World): void {
  const { electionMinMs, tickMs } = world.options.config.timings;
  const known = new Map<
    Process,
    { readonly heard: Set<string>; unheardMs: number; tickedAtMs: number; incarnation: number }
  >();
  world.watch({
    onInput: (process, input) => {
      if (input.kind !== "tick" && input.kind !== "message") return;
      const { witness, incarnation, id } = process;
      const before = known.get(process);
      const now =
        before?.incarnation === incarnation
          ? before
          : { heard: new Set<string>(), unheardMs: 0, tickedAtMs: Infinity, incarnation };
      known.set(process, now);
      if (input.kind === "message") now.heard.add(input.from);
      else {
        now.unheardMs += Math.min(tickMs, Math.max(0, input.monoMs - now.tickedAtMs));
        now.tickedAtMs = input.monoMs;
      }
      const isLeader = witness?.leaderContactAgeMs(Number.MAX_SAFE_INTEGER) === 0;
      if (!isLeader || (now.heard.size + 1) * 2 > world.options.config.witnesses.length) {
        now.heard.clear();
        now.unheardMs = 0;
      } else if (now.unheardMs > TIMEOUTS * electionMinMs)
        throw new Violation(
          "I17 NoDeafLeader",
          `${id} leads and has heard only [${[...now.heard]}] for ${now.unheardMs} ms`,
        );
    },
  });
}
