/**
 * Sends a request to the first witness that can answer it.
 *
 * Any witness can answer, so the choice depends only on reachability (connect.ts). The next witness is tried only if
 * nothing can have happened: there was no connection, a read got no response, or the refusal guarantees it. After an
 * unknown outcome no other witness is tried, because a switchover is not idempotent.
 */
import { type AdminResponse, type Refusal, refuse } from "../core/model/admin.js";
import { isSafeToRetry } from "../core/model/code.js";
import { Deadline } from "../io/net/deadline.js";
import { isRefusal } from "../protocol/admin/requests.js";
import { Reach } from "./connect.js";
import type { AdminClientError, AdminConnection } from "./connection.js";
import { errorOfRefusal } from "./error.js";
import { Failures } from "./failures.js";
import type { Settings } from "./settings.js";

/** An answer, and which address gave it. */
export interface Answered<T> {
  readonly answer: T;
  readonly address: string;
}

/**
 * Runs `work` against each address in turn, until one returns anything but a retriable failure. Throws `AdminError` if
 * none does before the timeout; `work` must respect the deadline it is given. `options.note` is called for each witness
 * that is skipped.
 */
export async function ask<T extends object>(
  options: Settings,
  work: (connection: AdminConnection, deadline: Deadline) => Promise<T | Refusal>,
): Promise<Answered<T>> {
  const { AdminClientError } = await import("./connection.js");
  const { note, timeout } = options;
  const deadline = Deadline.in(timeout);
  const failures = new Failures(options.address);
  const reach = new Reach(options.address, deadline, options);
  const passOver = (address: string, error: AdminClientError): void => {
    failures.addSilence(address, error);
    if (reach.hasMore) note(`${error.message}; trying the next one`);
  };
  try {
    for (let next = await reach.next(); next !== null; next = await reach.next()) {
      const { address, connection } = next;
      if (connection instanceof AdminClientError) {
        passOver(address, connection);
        continue;
      }
      try {
        const answer = await work(connection, deadline);
        if (!isRefusal(answer)) return { answer, address };
        const error = failures.add(address, errorOfRefusal(answer));
        if (!isSafeToRetry(answer.code)) throw error;
      } catch (error) {
        if (!(error instanceof AdminClientError)) throw error;
        passOver(address, error);
      } finally {
        connection.close();
      }
    }
  } finally {
    reach.close();
  }
  throw failures.worst();
}

export type AnswerOf<K extends AdminResponse["kind"]> = Extract<AdminResponse, { readonly kind: K }>;

/** Narrows a response to the expected kind. Any other kind is a bug in the witness. */
export function expectKind<K extends AdminResponse["kind"]>(answer: AdminResponse, kind: K): AnswerOf<K> {
  if (answer.kind === kind) return answer as AnswerOf<K>;
  throw new Error(`the witness answered ${answer.kind} instead of ${kind}`);
}

/** The refusal to use for a witness that has no leader and has not seen a change that another witness accepted. */
export function cutOff(witness: string): Refusal {
  const message = `${witness} has no leader, and has not heard of the change yet`;
  return refuse("no_leader", message);
}
