/**
 * A read that a majority confirmed is current (I15): no answer is older than what any witness had applied
 * when it was asked.
 */
import type { Clients } from "../clients.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** Returns the check to call at the end of the run. */
export function watchReads(world: World, clients: Clients): () => void {
  /** What was applied somewhere, by time. */
  const applied: { readonly atMs: number; readonly index: number }[] = [];
  world.watch({
    onState: ({ witness }) => {
      const index = witness?.state.appliedIndex ?? 0;
      if (index > (applied.at(-1)?.index ?? 0)) applied.push({ atMs: world.agenda.nowMs, index });
    },
  });
  return () => {
    for (const { name, wish, askedAtMs, answers } of clients.asked) {
      if (wish.wish !== "status") continue;
      const floor = applied.findLast(({ atMs }) => atMs < askedAtMs)?.index ?? 0;
      for (const answer of answers) {
        if (answer.kind !== "status" || answer.status.raft.applied >= floor) continue;
        const { witness, raft } = answer.status;
        const detail = `${witness} answers ${name} at ${raft.applied}, and ${floor} was applied when it asked, at ${askedAtMs} ms`;
        throw new Violation("I15 ReadIsFresh", detail);
      }
    }
  };
}
