/** Limits on the answers of webhooks: the status counts, the rest is for people. */

/** Of the body, for the audit record. Unit: bytes. */
export const WEBHOOK_ANSWER_BYTES_MAX = 1024;
/** How long the body may take once the status is there. Unit: ms. */
export const WEBHOOK_ANSWER_MS_MAX = 500;
