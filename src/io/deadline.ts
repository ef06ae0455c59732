/** A time limit for work that cannot be aborted. */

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
