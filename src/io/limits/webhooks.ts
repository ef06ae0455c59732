/**
 * Webhooks.
 *
 * Limits on webhook responses. Only the status matters; the body is informational.
 */

/** The part of the response body that is kept for the audit record. Unit: bytes. */
export const WEBHOOK_ANSWER_BYTES_MAX = 1024;

/** Time for the response body to arrive after the status line. Unit: ms. */
export const WEBHOOK_ANSWER_MS_MAX = 500;
