/**
 * TCP ports.
 *
 * Limits on the connections, frames and requests that anyone can send to the TCP ports of a witness or an agent.
 *
 * A connection counts as unauthenticated until its hello is accepted (peer and `listen` ports) or its first request
 * is complete (other ports).
 */

/**
 * Size of the first frame (the hello) on the peer port. Its six names of up to 63 characters need a tenth of this.
 * Unit: bytes.
 */
export const FIRST_FRAME_BYTES = 4096;

/** Streams that an unauthenticated connection can open. A witness or an agent opens one. */
export const UNAUTHENTICATED_STREAMS_MAX = 8;

/**
 * Headers of a stream on the peer port: normally seven, plus a few from a proxy. Node's HTTP/2 library accepts 64 KB of
 * headers.
 */
export const HEADERS_MAX = 32;

/** HTTP/2 memory for one connection of a witness or an agent, including messages in flight. Unit: MB. */
export const SESSION_MB = 16;

/**
 * Fields in a frame on the peer port, including nested ones. The largest legitimate frames are a view of 16,384 targets
 * (ten fields each) and a report on 1,024 groups with sixteen outcomes each (170 fields per group).
 */
export const FRAME_FIELDS_MAX = 200_000;

/** Unauthenticated connections at each port. A legitimate client identifies itself within milliseconds. */
export const UNAUTHENTICATED_MAX = 64;

/** Unauthenticated connections from one address (IPv6: one /64). */
export const UNAUTHENTICATED_PER_SOURCE_MAX = 8;

/** Rate limit for unknown addresses. A TLS handshake takes about 5 ms of the thread that runs Raft. */
export const UNAUTHENTICATED_RATE = {
  /** New connections per second from unknown addresses. */
  perSecond: 20,
  /** Burst of new connections from unknown addresses after a quiet period. */
  burst: 32,
} as const;

/**
 * Minimum time an unauthenticated connection keeps its slot, even if others are waiting. This covers several round
 * trips on the slowest link. Unit: ms.
 */
export const UNAUTHENTICATED_GRACE_MS = 1500;

/** Connections waiting for a slot. */
export const CONNECTIONS_WAITING_MAX = 256;

/** Time a connection can wait for a slot. Pointsman's own clients reconnect after at most 3 s. Unit: ms. */
export const CONNECTION_WAIT_MS = 5000;

/** Slots reserved for each known address and for the local machine. A whole site can be behind one address. */
export const RESERVED_SLOTS = 64;

/** Rate limit for each known address. */
export const RESERVED_RATE = {
  /** New connections per second from one known address. */
  perSecond: 200,
  /** Burst of new connections from one known address. A restart can cause a few hundred at once. */
  burst: 400,
} as const;

/** Known addresses that are remembered: those from which witnesses and agents have connected. */
export const KNOWN_SOURCES_MAX = 4096;

/**
 * Data that an unauthenticated connection can send. This covers a stream's initial window or the largest admin request
 * (64 KiB each), plus overhead. Unit: bytes.
 */
export const UNAUTHENTICATED_BYTES_MAX = 96 * 1024;

/** Connections to the peer port in total. Each witness and agent opens two or more. */
export const PEER_CONNECTIONS_MAX = 4096;

/** Connections to an agent's `listen` port in total. Each agent of a primary site opens two. */
export const DIRECT_CONNECTIONS_MAX = 512;

/** Streams of one agent at another's `listen` port. A further one replaces the oldest. */
export const DIRECT_STREAMS_MAX = 16;

/** Connections to the admin port in total. Each client or watch opens one. */
export const ADMIN_CONNECTIONS_MAX = 1024;

/** Connections to the metrics port in total. Each scraper opens one. */
export const METRICS_CONNECTIONS_MAX = 256;

/**
 * Time to complete the first request on the admin, metrics or dashboard port, before the connection is closed.
 * Unit: ms.
 */
export const FIRST_REQUEST_MS = 20_000;

/**
 * Size of a request body that the metrics or dashboard port reads and discards. A longer one closes the connection,
 * unless it comes with an accepted heartbeat. Unit: bytes.
 */
export const IGNORED_BODY_BYTES = 8 * 1024;

/** Open calls of all kinds at the admin port. */
export const ADMIN_CALLS_MAX = 1024;

/** Time spent on admin requests before the witness resumes its own work. Unit: ms. */
export const ADMIN_TURN_MS = 10;

/** The longest that a busy witness works on a status or on metrics before it resumes its own work. Unit: ms. */
export const READ_TURN_MAX_MS = 50;

/** Admin responses that clients have not yet read, in total. This is twice the largest response. Unit: bytes. */
export const ADMIN_UNREAD_BYTES_MAX = 128 * 1024 * 1024;

/** Size of an admin request: names, lines of text, and up to 16 KiB of `Exercise` data. Unit: bytes. */
export const ADMIN_REQUEST_BYTES = 64 * 1024;

/**
 * Names or patterns in the filter of a status request, each at most 63 characters long. Each is compared with every
 * group.
 */
export const STATUS_PATTERNS_MAX = 10;

/** Size of an admin response. The largest is a history of 2,000 records with hook output. Unit: bytes. */
export const ADMIN_ANSWER_BYTES = 64 * 1024 * 1024;

/** Concurrent admin calls, excluding watches and `Exercise`. More are refused with `busy`. */
export const UNARY_CALLS_MAX = 256;

/** Concurrent watches. More are refused with `busy`. */
export const WATCHES_MAX = 128;

/** Concurrent `Exercise` (benchmark) calls. More are refused with `busy`. */
export const EXERCISES_MAX = 64;

/**
 * Status requests in progress that need a majority, and as many that do not; further ones queue.
 */
export const MAJORITY_READS_MAX = 8;

/** Duration of a unary admin call, whatever deadline the client set. Unit: ms. */
export const CALL_TIMEOUT_MS = 60_000;

/** Addresses that `tls check` can list as having called without a login. A team and its monitoring use a few dozen. */
export const UNPROVEN_CALLERS_MAX = 100;

/** People whose certificates a witness remembers, to warn of their expiry. A team has a few dozen. */
export const PEOPLE_MAX = 100;

/** Size of a message from `join`: a public key, a host name and two signatures. Unit: bytes. */
export const JOIN_REQUEST_BYTES = 2048;

/** Size of an answer from `invite`, mostly the compressed configuration. Unit: bytes. */
export const JOIN_ANSWER_BYTES = 60 * 1024;

/** Messages of one invitation that wait for `invite`. A `join` sends one at a time; more are refused with `busy`. */
export const JOINS_PER_INVITATION_MAX = 4;

/** Messages of all invitations that wait for `invite`. A caller without an invitation never waits. */
export const JOINS_MAX = 32;
