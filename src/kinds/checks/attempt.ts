/**
 * Shared by all network probes: one timeout, one result. The first to settle wins; timeout, shutdown and errors race
 * with the answer, and the socket is torn down in any case.
 *
 * A target's response decides which code runs, so any of it may throw. Wherever that happens, while the attempt
 * starts or in one of its events, it ends that attempt as `failed` and nothing else: a probe listens through `on` and
 * `guard` alone.
 */
import type { EventEmitter } from "node:events";
import type { LookupFunction } from "node:net";
import type { TLSSocket } from "node:tls";
import { memoize } from "../../core/base/memoize.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { oneLine } from "../../io/log/printable.js";

/** What every network probe is given. */
export interface ProbeOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly lookup: LookupFunction;
  /** Hang up without a reset, each of which a database would log as an error. */
  readonly closesCleanly?: boolean;
  /** Called after each TLS handshake. `where`: host and port. */
  readonly onTls?: (socket: TLSSocket, where: string) => void;
}

/** What an attempt may call; all calls after the first ending are ignored. */
export interface Attempt {
  /**
   * Ends the attempt. With a promise, the answer is complete and being evaluated, outside the target's time limit.
   */
  end(result: ProbeResult | Promise<ProbeResult>): void;
  /** What `listener` throws ends the attempt. */
  guard<Args extends unknown[]>(listener: (...args: Args) => void): (...args: Args) => void;
  /** Adds a guarded listener. */
  on<Args extends unknown[]>(emitter: EventEmitter, event: string, listener: (...args: Args) => void): void;
  /** Registers a cleanup function; it is called at once if the attempt has already ended. */
  onEnd(cleanup: () => void): void;
  readonly ended: boolean;
  /** Time since the start. Unit: ms. */
  elapsedMs(): number;
}

export interface AttemptOptions {
  /** Host and port, for people. */
  readonly where: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** How far the attempt got; used as the message if it times out. */
  readonly stage: () => string;
}

/** Aborts each running attempt. They share one listener, since a signal scans its listeners whenever one is added. */
const attemptsOf = memoize((signal: AbortSignal) => {
  const ends = new Set<() => void>();
  signal.addEventListener("abort", () => {
    for (const end of ends) end();
  });
  return ends;
});

/**
 * Runs `start` within the time. Never rejects.
 * Answers already in the kernel when the timer fires are read first: a busy process's timer is unreliable.
 */
export function attempt(
  { where, timeoutMs, signal, stage }: AttemptOptions,
  start: (attempt: Attempt) => void | Promise<void>,
): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const startedAt = performance.now();
    const cleanups: (() => void)[] = [];
    const inFlight = attemptsOf(signal);
    let ended = false;
    const failureOf = (error: unknown): ProbeResult => ({
      kind: "failed",
      text: `cannot probe ${where}: ${oneLine(error instanceof Error ? error.message : String(error))}`,
    });
    const guarded = (act: () => void): void => {
      try {
        act();
      } catch (error) {
        self.end(failureOf(error));
      }
    };
    const self: Attempt = {
      end(result) {
        if (ended) return;
        ended = true;
        clearTimeout(timer);
        inFlight.delete(onAbort);
        resolve(result instanceof Promise ? result.catch(failureOf) : result);
        // Removed, not just called: V8 keeps some finished objects until its next full collection, and each request
        // retained that way took 10 KB.
        for (const cleanup of cleanups.splice(0)) guarded(cleanup);
      },
      guard: (listener) => {
        // Without a function for each event: a target may send its page in thousands of pieces.
        return (...args) => {
          try {
            listener(...args);
          } catch (error) {
            self.end(failureOf(error));
          }
        };
      },
      on(emitter, event, listener) {
        emitter.on(event, self.guard(listener) as (...args: unknown[]) => void);
      },
      onEnd(cleanup) {
        if (ended) cleanup();
        else cleanups.push(cleanup);
      },
      get ended() {
        return ended;
      },
      elapsedMs: () => performance.now() - startedAt,
    };
    const onAbort = (): void => self.end({ kind: "failed", text: "this witness is stopping" });
    const timer = setTimeout(() => {
      setImmediate(() => self.end({ kind: "ambiguous", text: `${stage()} in ${timeoutMs} ms` }));
    }, timeoutMs);
    inFlight.add(onAbort);
    guarded(() => {
      start(self)?.catch((error: unknown) => self.end(failureOf(error)));
    });
  });
}
