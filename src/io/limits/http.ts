/** Limits on the answers of every HTTP server, whatever it is asked for. */

/** Header lines of an answer, together; nobody sends more than 8 KB. Unit: bytes. */
export const HEADER_BYTES_MAX = 64 * 1024;
/** Interim answers (HTTP 1xx) before the answer itself; servers send one or two. */
export const INTERIM_ANSWERS_MAX = 100;
