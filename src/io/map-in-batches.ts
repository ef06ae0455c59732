/**
 * Runs the same work concurrently for many names or servers without one long turn of the event loop, which would delay
 * elections and leases at the very moment of a switch.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

/** Number started per turn. Starting one takes up to a millisecond; few groups have more names than this. */
const BATCH = 5;

/** Like `Promise.all(items.map(work))`, but started over several turns; none starts after a failure. */
export async function mapInBatches<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const begun: Promise<R>[] = [];
  let isFailed = false;
  for (const [at, item] of items.entries()) {
    if (at > 0 && at % BATCH === 0) await nextTurn();
    if (isFailed) break;
    const one = work(item);
    // It may fail while others still have to begin.
    one.catch(() => {
      isFailed = true;
    });
    begun.push(one);
  }
  return Promise.all(begun);
}
