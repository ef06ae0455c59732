/** Limits on what browsers may ask at the dashboard port. */

/** Connections at once; a browser opens up to six. */
export const DASHBOARD_CONNECTIONS_MAX = 256;

/** Pages that get changes as they happen; further ones ask every few seconds. */
export const DASHBOARD_STREAMS_MAX = 32;

/** Requests that are worked on at once, without the streams; more are refused with `busy`. */
export const DASHBOARD_REQUESTS_MAX = 128;

/** The body of a request: an action with its reason, or a token. Unit: bytes. */
export const DASHBOARD_BODY_BYTES = 8 * 1024;

/** A stream is closed when so much of it is unread. Unit: bytes. */
export const DASHBOARD_UNREAD_BYTES_MAX = 4 * 1024 * 1024;

/** Work for the dashboard stops after so long, and goes on when the witness's own work has had its turn. Unit: ms. */
export const DASHBOARD_TURN_MS = 1;

/** The same limit for a busy witness. Its turns are rare, so they are longer to keep the pages current. Unit: ms. */
export const DASHBOARD_RARE_TURN_MS = 2;
