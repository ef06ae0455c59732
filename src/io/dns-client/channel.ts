/**
 * Channels: how a request gets to a name server and its answer back. This file has what all kinds share: the interface,
 * and how an exchange ends.
 *
 * `tcp.ts` uses one connection, `udp.ts` retransmits packets, and `hedge.ts` uses both in parallel, for lossy links.
 *
 * When a request is sent more than once, an answer covers one copy, and another may still be in flight. That does not
 * matter for a query or a success, but a rejected update does not prove that nothing changed. So each reply says how
 * many copies were sent.
 */

import { DnsError, type DnsErrorCode } from "../dns/error.js";
import type { Deadline } from "../net/deadline.js";
import type { Endpoint } from "./endpoint.js";

/** The bytes of an answer, and how many copies of its request were sent. */
export interface Reply {
  readonly bytes: Buffer;
  readonly copies: number;
}

/** True for an answer to this request that was signed with the key. */
export type IsAuthentic = (answer: Buffer) => boolean;

/** Carries requests to one server. */
export interface Channel {
  readonly server: Endpoint;
  /** An id that no open request on this channel has. */
  nextId(): number;
  /**
   * Sends one message and returns its answer. Throws `DnsError`. `isAuthentic`: null where no key is in use; a channel
   * may use it to skip unauthenticated answers.
   */
  exchange(
    request: Buffer,
    deadline: Deadline,
    signal: AbortSignal,
    isAuthentic?: IsAuthentic | null,
  ): Promise<Reply>;
  /** Ends the channel; open exchanges fail with `dns_closed`. */
  close(): void;
}

/** Converts a Node socket error into a `DnsError`; no other code does. */
export function socketError(cause: unknown, server: Endpoint, maybeDone: boolean): DnsError {
  const code = (cause as NodeJS.ErrnoException | null)?.code ?? "end of stream";
  if (!maybeDone) {
    const hint =
      code === "ECONNREFUSED"
        ? "nothing listens there; check that the name server runs, and its address and port"
        : code === "ENOTFOUND" || code === "EAI_AGAIN"
          ? "its name does not resolve; configure an IP address, which works without DNS"
          : "check the route and the firewall to it";
    return new DnsError("dns_unreachable", `cannot reach name server ${server.text} (${code}): ${hint}`, {
      maybeDone: false,
      retriable: true,
      cause,
    });
  }
  return new DnsError(
    "dns_closed",
    `name server ${server.text} closed the connection (${code}) before it answered`,
    { maybeDone: true, retriable: true, cause },
  );
}

/** The error for an exchange that timed out or was aborted. */
function ended(
  code: DnsErrorCode & ("dns_timeout" | "dns_aborted"),
  server: Endpoint,
  maybeDone: boolean,
): DnsError {
  const what =
    code === "dns_timeout"
      ? `name server ${server.text} did not answer in time`
      : `the exchange with name server ${server.text} was cancelled`;
  const text = maybeDone ? what : `${what}; nothing was sent`;
  return new DnsError(code, text, { maybeDone, retriable: true });
}

/** Settles a promise at the deadline or on abort, whichever comes first; always cleans up. */
export function awaitReply<T>(
  deadline: Deadline,
  signal: AbortSignal,
  server: Endpoint,
  isMaybeDone: () => boolean,
  start: (resolve: (value: T) => void, reject: (error: DnsError) => void) => () => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    let cleanUp = (): void => {};
    const settle = (act: () => void): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
      cleanUp();
      act();
    };
    const onAbort = (): void => settle(() => reject(ended("dns_aborted", server, isMaybeDone())));
    const timer = setTimeout(
      () => settle(() => reject(ended("dns_timeout", server, isMaybeDone()))),
      deadline.leftMs,
    );
    if (signal.aborted) {
      onAbort();
      return;
    }
    signal.addEventListener("abort", onAbort);
    cleanUp = start(
      (value) => settle(() => resolve(value)),
      (error) => settle(() => reject(error)),
    );
  });
}
