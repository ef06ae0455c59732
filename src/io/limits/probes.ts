/**
 * Services that are probed.
 *
 * Limits on the responses of probed services, and on the time spent evaluating them.
 */

/**
 * The part of a response body that is read, before and after decompression. Health pages are smaller, and home pages
 * take 10 to 50 KB. Unit: bytes.
 */
export const BODY_MAX = 65_536;

/** Pieces in which a body can arrive, however small. A page written line by line has a few thousand. */
export const BODY_PIECES_MAX = 10_000;

/** The part of a TCP response that is searched for `expect`. A greeting has a few lines. Unit: bytes. */
export const TCP_ANSWER_MAX = 8192;

/** Size of a response from a gRPC health service, normally two bytes. Unit: bytes. */
export const GRPC_ANSWER_MAX = 1024;

/**
 * Longest JSON that is parsed in the main thread rather than the worker thread. The worst case, deeply nested lists,
 * takes 1 ms. Health responses are shorter. Unit: characters.
 */
export const JSON_INLINE_MAX = 16_384;

/**
 * Longest text that is searched for in the main thread. That takes at most 0.3 ms, whereas a longer, repetitive text
 * can take 50 ms. Unit: characters.
 */
export const SEARCH_TEXT_INLINE_MAX = 200;

/** Time to evaluate a pattern, long JSON or a long search text. Normal cases take under 5 ms. Unit: ms. */
export const MATCH_TIMEOUT_MS = 200;

/** Time a response can wait to be evaluated before the probe fails. Unit: ms. */
export const MATCH_WAIT_MS = 3000;

/** Time for which a pattern is skipped, for pages of that length, after it was too slow twice in a row. Unit: ms. */
export const SLOW_PATTERN_PAUSE_MS = 10_000;

/** Memory of the worker thread that evaluates responses. 64 KiB of JSON never needs more than 5 MB. Unit: MB. */
export const MATCH_MEMORY_MB = 16;

/** Connections kept open between probes. A failure of any other target is noticed at its next probe. */
export const KEPT_CONNECTIONS_MAX = 256;

/** Checks in one `any`, `all` or `of`. They all run concurrently. */
export const COMBINED_PARTS_MAX = 16;
