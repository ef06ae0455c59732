/**
 * Limits concurrency when many groups have work for the same server at the same moment.
 *
 * Slow work releases its slot and continues: behind a dead server the last of a thousand groups would
 * otherwise wait for the timeouts of all the others.
 */

import { type RouteConfig, serverLimitsOf } from "../../core/model/route.js";

interface Queue {
  running: number;
  /** In order of arrival. */
  readonly waiting: Set<() => void>;
}

export class Pacer {
  readonly #queues = new Map<string, Queue>();
  readonly #limit: number;
  readonly #holdMs: number;

  /** At most `limit` hold a slot at one server, each for at most `holdMs`. */
  constructor(limit: number, holdMs: number) {
    this.#limit = limit;
    this.#holdMs = holdMs;
  }

  /** Does the work when it has a slot at the route's first server. */
  runAt<T>(route: RouteConfig, work: () => Promise<T>): Promise<T> {
    const [first] = serverLimitsOf({ route: [route] });
    return first === undefined ? work() : this.run(first.server, work, first.limit);
  }

  /** Does the work when it has a slot at `server`, which may take fewer than others: `limit`. */
  async run<T>(server: string, work: () => Promise<T>, limit = this.#limit): Promise<T> {
    const queue = this.#queues.get(server) ?? { running: 0, waiting: new Set() };
    this.#queues.set(server, queue);
    if (queue.running < Math.min(limit, this.#limit)) queue.running++;
    else await new Promise<void>((resolve) => queue.waiting.add(resolve));
    let hasSlot = true;
    const release = (): void => {
      if (!hasSlot) return;
      hasSlot = false;
      clearTimeout(timer);
      const [next] = queue.waiting;
      if (next !== undefined) {
        queue.waiting.delete(next);
        // In a later turn: work that ends at once must not block the event loop for the whole queue.
        setImmediate(next);
      } else if (--queue.running === 0) this.#queues.delete(server);
    };
    const timer = setTimeout(release, this.#holdMs);
    try {
      return await work();
    } finally {
      release();
    }
  }
}
