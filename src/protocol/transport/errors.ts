/**
 * Transport errors, and the reasons why one witness refuses another.
 *
 * A broken connection is not an error here: it is replaced and counted. Only problems that an operator must fix are
 * thrown as `TransportError`, when the transport is opened.
 */
import { PREVIOUS_RELEASE } from "../../core/model/log/log-version.js";

export type TransportErrorCode =
  /** A listen or peer address is not `host:port`. */
  | "TRANSPORT_ADDRESS_INVALID"
  | "TRANSPORT_PORT_IN_USE"
  /** No interface of this machine has the address, or the name has none. */
  | "TRANSPORT_ADDRESS_UNAVAILABLE"
  | "TRANSPORT_LISTEN_FAILED"
  /** The options conflict: a peer is listed twice, or this witness is its own peer. */
  | "TRANSPORT_OPTIONS_INVALID";

/** A failure that keeps the transport from opening. The message names the field, the value and the remedy. */
export class TransportError extends Error {
  override readonly name = "TransportError";
  readonly code: TransportErrorCode;
  /** True when the same options may work later. */
  readonly retriable: boolean;

  constructor(code: TransportErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.retriable = code === "TRANSPORT_PORT_IN_USE" || code === "TRANSPORT_LISTEN_FAILED";
  }
}

/** Converts the operating system's `listen` error. */
export function listenError(address: string, error: unknown): TransportError {
  const code = (error as NodeJS.ErrnoException).code;
  switch (code) {
    case "EADDRINUSE":
      return new TransportError(
        "TRANSPORT_PORT_IN_USE",
        `listen address ${address} is in use by another process; stop that process (ss -ltnp shows it), or choose another port for \`peer\``,
        error,
      );
    case "EADDRNOTAVAIL":
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return new TransportError(
        "TRANSPORT_ADDRESS_UNAVAILABLE",
        `listen address ${address} belongs to no interface of this machine (${code}); ` +
          "check `peer` of this witness and that the interface is up",
        error,
      );
    default:
      return new TransportError(
        "TRANSPORT_LISTEN_FAILED",
        `cannot listen on ${address}: ${String(error)}; choose a port above 1023, or correct "peer" of this witness`,
        error,
      );
  }
}

/** The operating system's error for an agent's `listen`, with the remedy. */
export function directListenProblem(address: string, error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  return code === "EADDRINUSE"
    ? `${address} is in use by another process: stop that process (ss -ltnp shows it), or choose another port for \`listen\``
    : `cannot listen on ${address} (${code}): set \`listen\` to an address of this host, and check that its interface is up`;
}

/**
 * Why a stream or message was refused. The keys are stable: they start the gRPC status message and name the counter.
 */
export const REFUSAL_REASONS = {
  foreign_cluster:
    "the other side belongs to another cluster; check `cluster` and the addresses in `peer`, or in an agent's `witnesses`",
  wrong_witness:
    "the connection was meant for another witness; two addresses in `peer` are swapped or out of date",
  wrong_agent:
    "the connection was meant for another agent; check `listen` and `cluster` in the agents' files",
  unknown_peer: "the other side is not a member of this cluster: it was removed, or has not been added yet",
  unknown_agent:
    "the configuration has no such agent at that site; add it to `agents` of the site, or correct the agent's own file",
  newer_protocol:
    "the other side runs a newer release that this witness does not understand; upgrade this witness",
  older_protocol: `a release older than ${PREVIOUS_RELEASE.version} cannot run beside this one; upgrade it`,
  tls_required:
    "TLS is required here; copy the certificates to the side that lacks them, and add `tls` to a witness's configuration",
  wrong_certificate:
    "copy the right folder from `pointsman tls init` to that machine, or renew an expired certificate",
  revoked: "make a new certificate with `pointsman tls renew`, and copy it to that machine",
  bad_hello: "the client is neither a witness nor an agent",
  malformed: "a message could not be read; the releases differ, or the other side is broken",
  too_many_streams: "one witness or agent has too many connections open; the oldest is closed",
  too_large: "a message was larger than is allowed",
  stale: "all messages arrived too late: the sender stalled, or the link is too slow. The sender reconnects",
} as const satisfies Record<string, string>;

export type RefusalReason = keyof typeof REFUSAL_REASONS;

/** The reason at the start of a gRPC status message, or null if it is not one of ours. */
export function refusalReason(details: string): RefusalReason | null {
  const word = /^([a-z_]+):/.exec(details)?.[1];
  return word !== undefined && Object.hasOwn(REFUSAL_REASONS, word) ? (word as RefusalReason) : null;
}

/** Why a snapshot did not reach a peer. The keys are stable, because they appear in the log. */
export const SNAPSHOT_FAILURES = {
  snapshot_checksum: "a snapshot was damaged in transit; it is sent again",
  snapshot_too_large: "a snapshot is larger than the receiver accepts",
  snapshot_undecodable: "the receiver's release cannot read the snapshot; upgrade the receiver",
  snapshot_stuck:
    "the receiver stopped answering during a snapshot; it is sent again when the receiver answers",
  snapshot_peer_removed: "the receiver was removed from the cluster during a snapshot",
} as const satisfies Record<string, string>;

export type SnapshotFailure = keyof typeof SNAPSHOT_FAILURES;
