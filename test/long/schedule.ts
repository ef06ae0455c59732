/** Decides which jobs run side by side on two cores: one timed job and one proof, or two proofs, or one benchmark. */
import type { Load, Order } from "./job.js";

/** Plays the orders, each kind of load in the given order. Passes over those for which `mayStart` has become false. */
export async function schedule(
  orders: readonly Order[],
  play: (order: Order) => Promise<void>,
  mayStart: (order: Order) => boolean,
): Promise<void> {
  const waiting = [...orders];
  const running = new Map<Order, Promise<void>>();

  const next = (): Order | undefined => {
    const loads = [...running.keys()].map(({ job }) => job.load);
    const first = (load: Load): Order | undefined =>
      waiting.find((order) => order.job.load === load && mayStart(order));
    if (loads.length === 2 || loads.includes("benchmark")) return undefined;
    const timed = loads.includes("timed") ? undefined : first("timed");
    return timed ?? first("proof") ?? (loads.length === 0 ? first("benchmark") : undefined);
  };

  for (;;) {
    const order = next();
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
