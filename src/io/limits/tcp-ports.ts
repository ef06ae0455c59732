/**
 * Limits on what anybody may send to the TCP ports of a witness: connections, frames and requests.
 *
 * A stranger is a connection that has not yet identified itself: on the peer port by a hello that was accepted, on the
 * others by a first whole request.
 */

/**
 * The first frame of a stream, which is a hello: six names of at most 63 characters need a tenth of it. Unit: bytes.
 */
export const FIRST_FRAME_BYTES = 4096;

/** Streams that one connection may open before a hello was accepted; a witness or an agent opens one. */
export const STRANGER_STREAMS_MAX = 8;

/**
 * Headers of a stream between witnesses and agents: seven, and some more from a proxy. node:http2 takes 64 KB of them.
 */
export const HEADERS_MAX = 32;

/** What node:http2 may take of memory for one connection of a witness or an agent, messages under way too. Unit: MB. */
export const SESSION_MB = 16;

/**
 * Fields in one frame, at every depth. The largest honest ones are a view of 16,384 targets (ten fields each) and a
 * report on 1,024 groups with sixteen outcomes each (170 fields a group).
 */
export const FRAME_FIELDS_MAX = 200_000;

/**
 * Strangers at once on one port, and from one address (an IPv4 address or an IPv6 /64). An honest one is none for
 * milliseconds.
 */
export const STRANGERS_MAX = 64;
export const STRANGERS_A_SOURCE_MAX = 8;

/**
 * New connections from unknown addresses that are admitted. A TLS handshake costs some 5 ms of the thread that votes.
 */
export const STRANGER_RATE = { perSecond: 20, burst: 32 } as const;

/** A stranger keeps its place for so long, whoever else waits: several round trips of the slowest line. Unit: ms. */
export const STRANGER_LEAST_MS = 1500;

/**
 * Connections that wait to be admitted, and for how long; clients of ours dial anew after 3 s at the latest. Unit: ms.
 */
export const CONNECTIONS_WAITING_MAX = 256;
export const CONNECTION_WAIT_MS = 5000;

/** Places reserved for each known address, and for this machine: a whole site may stand behind one address. */
export const RESERVED_PLACES = 64;

/** New connections from one known address, after a restart a few hundred at once. */
export const RESERVED_RATE = { perSecond: 200, burst: 400 } as const;

/** Addresses that are remembered for the witnesses and agents that came from there. */
export const KNOWN_SOURCES_MAX = 4096;

/**
 * Bytes that a stranger may send: more than the first window of a stream and the largest request at the admin port, 64
 * KiB each, with what is around them.
 */
export const STRANGER_BYTES_MAX = 96 * 1024;

/**
 * Connections at once, known ones too: two or more for each witness and agent; one for each client, scraper or watch.
 */
export const PEER_CONNECTIONS_MAX = 4096;
export const ADMIN_CONNECTIONS_MAX = 1024;
export const METRICS_CONNECTIONS_MAX = 256;

/** A connection to the admin or metrics port that has made no whole request for so long is closed. Unit: ms. */
export const FIRST_REQUEST_MS = 20_000;

/** An HTTP request's body that is read and dropped, so that the connection can be kept. Unit: bytes. */
export const IGNORED_BODY_BYTES = 8 * 1024;

/** Calls at the admin port that are open at once, of every kind. */
export const ADMIN_CALLS_MAX = 1024;

/** Requests at the admin port are worked on for so long before the witness's own work has its turn. Unit: ms. */
export const ADMIN_TURN_MS = 10;

/**
 * Answers at the admin port that were sent and not read, all together: two of the largest there can be. Unit: bytes.
 */
export const ADMIN_UNREAD_BYTES_MAX = 128 * 1024 * 1024;

/** Largest request at the admin port: names, lines of text and up to 16 KiB of an exercise. Unit: bytes. */
export const ADMIN_REQUEST_BYTES = 64 * 1024;

/** Names or patterns in the filter of one status: each is compared with every group. */
export const STATUS_PATTERNS_MAX = 10;

/** Largest answer at the admin port: a history of 2,000 records with the output of hooks. Unit: bytes. */
export const ADMIN_ANSWER_BYTES = 64 * 1024 * 1024;

/** Unary calls in work at once, watches and exercises; more are refused with `busy`. */
export const UNARY_CALLS_MAX = 256;
export const WATCHES_MAX = 128;
export const EXERCISES_MAX = 64;

/**
 * Reads that wait for a majority at once, for a moment each; others queue. They are all answered in one step of the
 * core.
 */
export const QUESTIONS_MAX = 8;

/** The longest that a unary call is worked on, whatever deadline its client set. Unit: ms. */
export const CALL_TIMEOUT_MS = 60_000;

/** Addresses of callers without a login that `tls check` can name; a team and its monitoring have a few dozen. */
export const UNPROVEN_CALLERS_MAX = 100;
