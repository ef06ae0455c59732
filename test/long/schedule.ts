/** Decides which jobs run side by side on two cores. */
import type { Load, Order } from "./job.js";

/** Quarters of the machine. Proofs take only what is left over. */
const SHARE: Readonly<Record<Load, number>> = {
  cluster: 2,
  "large cluster": 4,
  component: 1,
  proof: 0,
  benchmark: 4,
};
const CAPACITY = 4;

/** Plays the orders, each kind of load in the given order. Starts nothing more once `signal` is aborted. */
export async function schedule(
  orders: readonly Order[],
  play: (order: Order) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const waiting = [...orders];
  const running = new Map<Order, Promise<void>>();

  const next = (): Order | undefined => {
    const loads = [...running.keys()].map(({ job }) => job.load);
    const used = loads.reduce((sum, load) => sum + SHARE[load], 0);
    // Only the first in line may start, so that a stream of small jobs cannot starve a large one.
    const timed = waiting.find(({ job }) => job.load !== "proof" && job.load !== "benchmark");
    if (timed !== undefined && used + SHARE[timed.job.load] <= CAPACITY) return timed;
    const proofsAtOnce = timed === undefined ? 2 : 1;
    const proof = waiting.find(({ job }) => job.load === "proof");
    if (proof !== undefined && loads.filter((load) => load === "proof").length < proofsAtOnce) return proof;
    return running.size === 0 ? waiting[0] : undefined;
  };

  for (;;) {
    const order = signal.aborted ? undefined : next();
    if (order !== undefined) {
      waiting.splice(waiting.indexOf(order), 1);
      running.set(
        order,
        play(order).finally(() => running.delete(order)),
      );
    } else if (running.size > 0) await Promise.race(running.values());
    else return;
  }
}
