/** Work that can be interrupted wherever it yields, so that its caller can spread it over time (io/slices.ts). */
export type Work<T> = Generator<void, T, void>;

/** Does all of the work now. */
export function atOnce<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Like `items.map(change)`, with a chance to interrupt after each item. */
export function* mapEach<T, R>(items: Iterable<T>, change: (item: T) => R): Work<R[]> {
  const results: R[] = [];
  for (const item of items) {
    results.push(change(item));
    yield;
  }
  return results;
}
