/**
 * One announcement by HTTP: POST JSON, once.
 *
 * The status of the answer counts, not its body, of which the first kilobyte is kept for display. A webhook that
 * accepts but never answers times out with an unknown outcome: it may have been delivered. Chat services put a secret
 * into the path of the URL, so messages show scheme and host only.
 */
import type { StepOutcome } from "../../core/model/state.js";
import { WEBHOOK_ANSWER_BYTES_MAX, WEBHOOK_ANSWER_MS_MAX } from "../limits/webhooks.js";
import { oneLine } from "../log/printable.js";
import { done, failed, outcomeOf } from "../outcome.js";
import { ProviderError } from "./error.js";
import { exchangeHttp } from "./exchange.js";

export interface WebhookRequest {
  /** `http:` or `https:`. */
  readonly url: string;
  /** The CA file to trust; default: the system's authorities. */
  readonly caFile?: string | null | undefined;
  /** The value of the header Authorization; left out: none. */
  readonly authorization?: string;
  /** Sent as JSON. */
  readonly body: unknown;
  /** Sent as the header Idempotency-Key. */
  readonly idempotencyKey: string;
  /** For connecting, sending and the answer's status. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Called if the answer has a `Retry-After`. */
  readonly onRetryAfter?: (ms: number) => void;
}

/** Maps the codes of failed exchanges to those of announcements. */
const CODES: Readonly<Record<string, string>> = {
  api_unreachable: "webhook_unreachable",
  api_timeout: "webhook_timeout",
  api_broken: "webhook_broken",
  api_tls: "webhook_tls",
};

export function announceCodeOf(code: string): string {
  return CODES[code] ?? code;
}

/** Scheme and host of a URL, for messages. */
export function showUrl(url: string): string {
  return URL.canParse(url) ? new URL(url).origin : "(no URL)";
}

/** Posts it. Never rejects. Besides `CODES` there are `ok`, `webhook_<status>` and `cancelled`. */
export async function postWebhook(webhook: WebhookRequest): Promise<StepOutcome> {
  const { url, caFile, body, idempotencyKey, timeoutMs, signal } = webhook;
  const product = `webhook ${showUrl(url)}`;
  if (!URL.canParse(url) || !/^https?:/i.test(url))
    return failed(
      "webhook_unreachable",
      `${product} has a URL that cannot be used: write http:// or https://`,
      false,
    );
  const headers = {
    "content-type": "application/json; charset=utf-8",
    accept: "*/*",
    "idempotency-key": idempotencyKey,
    ...(webhook.authorization === undefined ? {} : { authorization: webhook.authorization }),
  };
  // More than is shown, so that a secret across the cut is still recognised.
  const answerStart = { bytes: 10 * WEBHOOK_ANSWER_BYTES_MAX, ms: WEBHOOK_ANSWER_MS_MAX };
  try {
    const answer = await exchangeHttp(
      { product, method: "POST", url, caFile, headers, body, answerStart },
      { timeoutMs, signal },
    );
    if (answer.retryAfterMs) webhook.onRetryAfter?.(answer.retryAfterMs);
    return outcomeOfStatus(
      product + (answer.via ?? ""),
      answer.status,
      oneLine(answer.text, WEBHOOK_ANSWER_BYTES_MAX),
    );
  } catch (error) {
    if (!(error instanceof ProviderError)) throw error;
    return { ...outcomeOf(error), code: announceCodeOf(error.code) };
  }
}

function outcomeOfStatus(product: string, status: number, detail: string): StepOutcome {
  const message = `${product} answered ${status}`;
  const code = `webhook_${status}`;
  if (status >= 200 && status < 300) return done(message, detail);
  if (status >= 300 && status < 400)
    return failed(code, `${message}: redirects are not followed, so write the final URL`, false, detail);
  // 408 and 429 ask for another try; a server error may be transient, too.
  return failed(code, message, status === 408 || status === 429 || status >= 500, detail);
}
