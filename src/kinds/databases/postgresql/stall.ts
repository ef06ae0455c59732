/** Ends long work that has stalled. Work that advances has no time limit. */
import { COPY_STALL_MS_MAX } from "../../../io/limits/databases.js";
import { pause } from "../../../io/net/pause.js";
import { DatabaseError } from "../error.js";

/** Ends the work, and rejects, when what `measure` returns has stopped growing. */
export async function unlessStalled<Mark extends number | string>(
  what: string,
  work: (signal: AbortSignal) => Promise<unknown>,
  measure: () => Promise<Mark>,
): Promise<void> {
  const end = new AbortController();
  const working = work(end.signal).finally(() => end.abort());
  const settled = working.catch(() => {});
  let highest: Mark | null = null;
  for (let grewAtMs = performance.now(); !end.signal.aborted;) {
    const startMs = performance.now();
    const mark = await measure().catch(() => null);
    if (mark !== null && (highest === null || mark > highest))
      [highest, grewAtMs] = [mark, performance.now()];
    if (startMs - grewAtMs > COPY_STALL_MS_MAX) {
      end.abort();
      await settled;
      throw new DatabaseError(`${what} made no progress for ${COPY_STALL_MS_MAX / 60_000} minutes`);
    }
    // Measuring very many files must not slow the copy down.
    await pause(Math.min(10_000, 300 + 10 * (performance.now() - startMs)), end.signal);
  }
  await working;
}
