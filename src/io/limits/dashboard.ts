/**
 * The dashboard.
 *
 * Limits on what browsers can request from the dashboard port.
 */

/** Open connections in total. A browser opens up to six. */
export const DASHBOARD_CONNECTIONS_MAX = 256;

/** Open pages that get live updates. Any further pages poll every few seconds. */
export const DASHBOARD_STREAMS_MAX = 32;

/** Concurrent requests other than live updates. More are refused with `busy`. */
export const DASHBOARD_REQUESTS_MAX = 128;

/** Duration of a login. Unit: ms. */
export const DASHBOARD_SESSION_MS = 12 * 3_600_000;

/** Logins with one token at one witness. One more ends the oldest. */
export const DASHBOARD_SESSIONS_MAX = 100;

/** Size of a request body, which holds an action with its reason, or a token. Unit: bytes. */
export const DASHBOARD_BODY_BYTES = 8 * 1024;

/** Updates that one page has not yet read. Above this, its stream is closed. Unit: bytes. */
export const DASHBOARD_UNREAD_BYTES_MAX = 4 * 1024 * 1024;

/** Time spent on viewers before the witness resumes its own work. Unit: ms. */
export const DASHBOARD_TURN_MS = 1;

/**
 * Time spent on viewers by a busy witness, when they have waited for over 20 ms. Such turns are rare, so they are
 * longer to keep the pages current. Unit: ms.
 */
export const DASHBOARD_RARE_TURN_MS = 2;
