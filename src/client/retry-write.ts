/**
 * Retries a write across the witnesses until its outcome is known or the overall timeout expires.
 *
 * Every attempt carries the same session key (core/state-machine/sessions.ts), so the cluster applies the write once
 * and answers a duplicate as it did the original. Losing the leader therefore costs the user a few seconds, but leaves
 * no doubt about the outcome. Each round tries all addresses in turn. Attempts are shorter than that timeout, so that
 * one stopped witness cannot use it all up.
 *
 * When time runs out, the result is `unknown_outcome` if any attempt may have been committed, whatever later attempts
 * returned.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Refusal } from "../core/model/admin.js";
import type { SessionKey } from "../core/model/state.js";
import { Deadline } from "../io/net/deadline.js";
import { isRefusal } from "../protocol/admin/requests.js";
import { span } from "../text/words.js";
import type { Answered } from "./ask.js";
import { Reach } from "./connect.js";
import type { AdminConnection } from "./connection.js";
import { type AdminError, errorOfRefusal } from "./error.js";
import { Failures } from "./failures.js";
import type { Settings } from "./settings.js";

/** Between two rounds over all addresses. Unit: ms. */
const PAUSE_MIN_MS = 200;
const PAUSE_MAX_MS = 2000;
/** Minimum timeout of one attempt. Unit: ms. */
const TRY_MIN_MS = 1000;
/** Minimum number of attempts that fit into the overall timeout. */
const TRIES = 3;
/** These occur before the session is looked up, so they say nothing about an earlier attempt. */
const LOGIN_REFUSALS: readonly string[] = ["no_identity", "tls_required", "not_allowed"];

/** The key for the first write of a new session. */
export function newSession(): SessionKey {
  return { id: randomBytes(16).toString("hex"), sequence: 1 };
}

/**
 * Retries a call that is safe to repeat until a witness reports its outcome; throws `AdminError` if none does in time.
 * `send` receives the timeout for one attempt.
 */
export async function retryCall<T extends object>(
  options: Settings,
  send: (connection: AdminConnection, timeoutMs: number) => Promise<T | Refusal>,
): Promise<Answered<T>> {
  const { address: addresses, patience, timeout, note } = options;
  const { AdminClientError } = await import("./connection.js");
  const deadline = Deadline.in(patience);
  const failures = new Failures(addresses);
  const reported = new Set<string>();
  let unknown: AdminError | null = null;

  /** The timeout for an attempt that starts now. */
  const shareMs = (): number =>
    Math.min(timeout, Math.max(TRY_MIN_MS, Math.min(patience / TRIES, deadline.leftMs)));

  /** Makes one attempt; null if it should be retried. */
  const tryOnce = async (address: string, connection: AdminConnection): Promise<Answered<T> | null> => {
    const answer = await send(connection, shareMs()).finally(() => connection.close());
    if (!isRefusal(answer)) return { answer, address };
    const failure = failures.add(address, errorOfRefusal(answer));
    if (failure.code === "unknown_outcome") unknown = failure;
    else if (LOGIN_REFUSALS.includes(failure.code)) throw unknown ?? failure;
    else if (failure.kind !== "unreachable") throw failure;
    return null;
  };

  for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS)) {
    const reach = new Reach(addresses, Deadline.in(shareMs()), options);
    // Once one witness has responded, wait no longer than the pause for the silent ones.
    let pause: Deadline | undefined;
    try {
      for (let next = await reach.next(); next !== null; next = await reach.next(pause)) {
        const { address, connection } = next;
        if (connection instanceof AdminClientError) failures.addSilence(address, connection);
        else {
          const done = await tryOnce(address, connection).catch((error: unknown) => {
            if (!(error instanceof AdminClientError)) throw error;
            failures.addSilence(address, error);
            return null;
          });
          if (done !== null) return done;
          pause = Deadline.in(pauseMs);
        }
        const code = failures.of(address)?.code;
        if (deadline.leftMs === 0 || reported.has(`${address} ${code}`)) continue;
        reported.add(`${address} ${code}`);
        note(
          `${address}: ${code}; asking again for up to ${span(deadline.leftMs)} (the change is made only once)`,
        );
      }
    } finally {
      reach.close();
    }
    const waitMs = (pause ?? Deadline.in(pauseMs)).leftMs;
    // An attempt started this late would overrun the overall timeout.
    if (waitMs + TRY_MIN_MS >= deadline.leftMs) throw unknown ?? failures.worst();
    await sleep(waitMs);
  }
}
