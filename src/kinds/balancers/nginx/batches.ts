/** Work that the groups of one nginx share. */
import { setTimeout as sleep } from "node:timers/promises";

/** The orders of groups that move together arrive one by one. Unit: ms. */
const GATHER_MS = 20;

export interface Queue {
  last: Promise<unknown>;
}

/**
 * Calls with the same key share one `run`. It starts after the last of them was made, so no caller gets a result from
 * before its call. Runs of one key never overlap; nor do any that have a `shared` queue.
 */
export function batched<Item, Result>(
  run: (items: readonly [Item, ...Item[]]) => Promise<Result>,
  shared?: Queue,
): (key: string, item: Item) => Promise<Result> {
  const waiting = new Map<string, { readonly items: Item[]; readonly result: Promise<Result> }>();
  const queues = new Map<string, Queue>();
  return (key, item) => {
    const batch = waiting.get(key);
    batch?.items.push(item);
    if (batch !== undefined) return batch.result;
    const items: [Item, ...Item[]] = [item];
    const queue = shared ?? queues.get(key) ?? { last: Promise.resolve() };
    queues.set(key, queue);
    const result = Promise.all([queue.last, sleep(GATHER_MS)]).then(() => {
      waiting.delete(key);
      return run(items);
    });
    waiting.set(key, { items, result });
    // Without the result, which may be large.
    queue.last = Promise.allSettled([result]).then(() => {});
    return result;
  };
}
