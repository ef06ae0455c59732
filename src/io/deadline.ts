/** Time limits: a signal for work that can be aborted, and a race for work that cannot. */

/**
 * Like `AbortSignal.timeout`, whose signal Node.js 20 may collect before it fires if only `AbortSignal.any` refers to
 * it. Here the timer holds the signal. It does not keep the process alive.
 */
export function abortAfter(ms: number): AbortSignal {
  const controller = new AbortController();
  const message = "The operation was aborted due to timeout";
  setTimeout(() => controller.abort(new DOMException(message, "TimeoutError")), ms).unref();
  return controller.signal;
}

/** The result of `work`, or `late` if it has not settled after `ms`. The work itself goes on, and may still succeed. */
export async function withDeadline<T, Late>(work: T | Promise<T>, ms: number, late: Late): Promise<T | Late> {
  let timer: NodeJS.Timeout | undefined;
  const expired = new Promise<Late>((resolve) => {
    timer = setTimeout(resolve, ms, late);
  });
  try {
    return await Promise.race([work, expired]);
  } finally {
    clearTimeout(timer);
  }
}
