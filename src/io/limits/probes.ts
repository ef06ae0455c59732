/**
 * Limits on the answers of probed services, and on the time for judging them.
 */

/** Of a body so much is read, and unpacked: health pages are shorter, front pages have 10 to 50 KB. Unit: bytes. */
export const BODY_MAX = 65_536;
/** Pieces of a body, however small: pages that are written line by line have some thousand. */
export const BODY_PIECES_MAX = 10_000;
/** So much of a TCP answer is searched for the expected text: greetings have a few lines. Unit: bytes. */
export const TCP_ANSWER_MAX = 8192;
/** The answer of gRPC's health service has two bytes. Unit: bytes. */
export const GRPC_ANSWER_MAX = 1024;
/**
 * JSON up to this length is read in the witness's own thread: at worst, lists nested to the end, it takes 1 ms there.
 * Health answers are shorter. Unit: characters.
 */
export const JSON_HERE_MAX = 16_384;
/**
 * A text up to this length is searched for there, too: at most 0.3 ms; one that repeats itself for longer may take 50.
 * Unit: characters.
 */
export const PART_HERE_MAX = 200;
/** A pattern, a long JSON or a long text to find has so long; what is sound takes less than 5 ms. Unit: ms. */
export const JUDGE_MS = 200;
/** So long an answer waits until it is judged; then the probe has failed. Unit: ms. */
export const JUDGE_WAIT_MS = 3000;
/** A pattern that did not end twice in a row is left out so long for pages of that length. Unit: ms. */
export const SLOW_REST_MS = 10_000;
/** What the thread that judges answers may hold; 64 KiB of JSON never make more than 5 MB. Unit: MB. */
export const JUDGE_MEMORY_MB = 16;
/** So many connections stay open between two probes; the other targets are noticed at their next probe. */
export const KEPT_CONNECTIONS_MAX = 256;
/** So many checks may make up one target; all of them run at once. */
export const COMBINED_PARTS_MAX = 16;
