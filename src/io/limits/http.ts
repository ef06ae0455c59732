/**
 * HTTP responses.
 *
 * Limits on the responses of every HTTP server, whatever the request is for.
 */

/** Total size of the response headers. Real servers send at most 8 KB. Unit: bytes. */
export const HEADER_BYTES_MAX = 64 * 1024;

/** Interim responses (HTTP 1xx) before the final one. Real servers send one or two. */
export const INTERIM_ANSWERS_MAX = 100;
