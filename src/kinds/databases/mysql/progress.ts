/** Reports how far a copy has got, and ends it if it gets no further or its source vanishes. */
import { COPY_STALL_MS_MAX } from "../../../io/limits/databases.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { sizeText } from "../kept.js";
import type { Watch } from "./dialect.js";
import { ownBytes } from "./proof.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";

const WATCH_MS = 2000;
const SOURCE_MS = 30_000;

/** `bytes`: the estimated size. The report is "X of about Y". */
export function watcher(
  server: Server,
  source: Session,
  bytes: number,
  report: Report,
  signal: AbortSignal,
): Watch {
  return async (work, received, activity = "SELECT 0") => {
    const ended = new AbortController();
    const before = await ownBytes(server, signal);
    const most = { received: 0, stored: 0, activity: 0 };
    let movedMs = performance.now();
    const note = (measure: keyof typeof most, now: number): void => {
      if (now > most[measure]) [most[measure], movedMs] = [now, performance.now()];
    };
    const show = (): void => {
      const done = Math.max(most.received, most.stored);
      report(`${sizeText(done)} of about ${sizeText(Math.max(done, bytes))}`);
    };
    const timer = setInterval(async () => {
      if (performance.now() - movedMs > COPY_STALL_MS_MAX)
        ended.abort(
          new DatabaseError(
            `the copy has made no progress for ${COPY_STALL_MS_MAX / 1000} s: see SHOW PROCESSLIST at both sites`,
          ),
        );
      source.column(activity, signal, SOURCE_MS).then(
        ([now]) => note("activity", Number(now)),
        (error: Error) => ended.abort(error),
      );
      await Promise.allSettled([
        received().then((now) => note("received", now)),
        ownBytes(server, ended.signal).then((now) => note("stored", now - before)),
      ]);
      if (!ended.signal.aborted) show();
    }, WATCH_MS);
    try {
      show();
      await work(AbortSignal.any([signal, ended.signal])).finally(() => ended.signal.throwIfAborted());
    } finally {
      clearInterval(timer);
      ended.abort();
    }
  };
}
