/**
 * Puts a write to the witnesses until its true outcome is known, or the patience is at its end.
 *
 * The write carries a name that is the same each time (core/state-machine/sessions.ts), so the cluster applies it
 * once however often it is asked, and a later copy is answered as the first one was. So a lost leader costs
 * a person a few seconds and not the certainty. All addresses are asked in each round, one after the other; the tries
 * are shorter than the patience, so that a witness that is stopped does not use it up alone.
 *
 * At the end of the patience the answer is as honest as without it: `unknown_outcome` as soon as one try may
 * have been decided, whatever the later ones said.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminResponse, Refusal, WriteRequest } from "../core/model/admin.js";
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
/** The shortest try. Unit: ms. */
const TRY_MIN_MS = 1000;
/** Tries that fit into the patience, at least. */
const TRIES = 3;
/** These come before the session is looked up, so they say nothing of an earlier try. */
const LOGIN_REFUSALS: readonly string[] = ["no_identity", "tls_required", "not_allowed"];

/** Asks until a witness says what became of the write; throws `AdminError` when none does in time. */
export function askPatiently(
  options: Settings,
  note: (text: string) => void,
  write: WriteRequest,
): Promise<Answered<Exclude<AdminResponse, Refusal>>> {
  const request = { ...write, session: write.session ?? newSession() };
  return repeatPatiently(options, note, (connection, timeoutMs) => connection.request(request, timeoutMs));
}

/** The name of a write that is the first of its session. */
export function newSession(): SessionKey {
  return { id: randomBytes(16).toString("hex"), sequence: 1 };
}

/** The same for any call that may be repeated. `send` is told how long one try should take. */
export async function repeatPatiently<T extends object>(
  options: Settings,
  note: (text: string) => void,
  send: (connection: AdminConnection, timeoutMs: number) => Promise<T | Refusal>,
): Promise<Answered<T>> {
  const { address: addresses, patience, timeout } = options;
  const { AdminClientError } = await import("./connection.js");
  const deadline = Deadline.in(patience);
  const failures = new Failures(addresses);
  const reported = new Set<string>();
  let unknown: AdminError | null = null;

  /** How long one try may take now. */
  const shareMs = (): number =>
    Math.min(timeout, Math.max(TRY_MIN_MS, Math.min(patience / TRIES, deadline.leftMs)));

  /** One try; null when another one may say more. */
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
    // Once somebody has answered, whoever is silent is waited for no longer than the pause.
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
    // A try that has no time left would outlast the patience.
    if (waitMs + TRY_MIN_MS >= deadline.leftMs) throw unknown ?? failures.worst();
    await sleep(waitMs);
  }
}
