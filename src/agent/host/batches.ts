/** Collects the requests of many groups, so that they share one transaction or one process. */

export interface Waiting<T, R> {
  readonly request: T;
  readonly resolve: (result: R) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Returns a function that adds a request to the next batch. `schedule` decides when it begins; it takes requests
 * until then, or until it has `sizeMax`. If `run` rejects, so do the requests that it has not settled.
 */
export function batches<T, R>(
  schedule: (begin: () => Promise<void>) => unknown,
  run: (batch: readonly Waiting<T, R>[]) => Promise<void>,
  sizeMax: number = Number.POSITIVE_INFINITY,
): (request: T) => Promise<R> {
  let next: Waiting<T, R>[] | null = null;
  return (request) =>
    new Promise((resolve, reject) => {
      if (next !== null && next.length < sizeMax) return void next.push({ request, resolve, reject });
      const batch = [{ request, resolve, reject }];
      next = batch;
      schedule(() => {
        if (next === batch) next = null;
        return run(batch).catch((error: unknown) => {
          for (const one of batch) one.reject(error);
        });
      });
    });
}

export type Enqueue = <T>(work: () => Promise<T>) => Promise<T>;

/** Returns a function that runs the given work after all that it was given before. */
export function oneAtATime(): Enqueue {
  let queue: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = queue.then(work);
    queue = result.catch(() => {});
    return result;
  };
}
