/**
 * Calls a company's own API with the facts of the step and the new site's records.
 *
 * Only that API can refuse a stale order: it gets the epoch, and answers 409 to one lower than the highest
 * that it has seen.
 */

import type { GroupSite } from "../../../core/model/config.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { ProviderError } from "../../../io/http/error.js";
import { exchangeHttp, type HttpAnswer } from "../../../io/http/exchange.js";
import { showUrl } from "../../../io/http/webhook.js";
import { oneLine } from "../../../io/log/printable.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { done, failed, outcomeOf, unknown } from "../../../io/outcome.js";
import { describeStep, type StepContext } from "../../step-context.js";
import type { RouteDriver, RouteTools } from "../driver.js";
import { checkWebhook } from "./preflight.js";
import type { WebhookRoute } from "./spec.js";

/** The longest `Retry-After` that is obeyed: clients wait, and a maintenance page may ask for hours. Unit: ms. */
const RETRY_AFTER_MAX_MS = 60_000;

export const webhook: RouteDriver<WebhookRoute> = {
  label: ({ url }) => `webhook ${showUrl(url)}`,
  move: (route, target, context, tools) =>
    tools.completed.once(context.key, route, () => callWebhook(route, target, context, tools)),
  preflight: async (route, context) => ({ states: [], findings: await checkWebhook(route, context) }),
};

/** Posts the order. Rejects with `SecretError` only. */
async function callWebhook(
  route: WebhookRoute,
  target: GroupSite,
  context: StepContext,
  { secrets, throttles }: RouteTools,
): Promise<StepOutcome> {
  const facts = describeStep(context);
  const token = route.secret === null ? null : (await secrets(route.secret, "text")).toString("utf8");
  const product = `webhook ${showUrl(route.url)}`;
  const headers = {
    "idempotency-key": facts.idempotencyKey,
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
  const body = { ...facts, records: target.records };
  const account = `webhook ${route.url}`;
  const asked = throttles.get(account)?.asked;
  const attemptMs = Math.min(route.timeoutMs, context.deadlineMs);
  const waitMs = Math.min(asked?.until.leftMs ?? 0, attemptMs);
  if (asked !== undefined && waitMs > 0) {
    await pause(waitMs, context.signal);
    // With little time left, a request would only end with an unknown outcome.
    if (waitMs > attemptMs / 2) return outcomeOf(asked.error);
  }
  const timeoutMs = Math.min(route.timeoutMs, context.deadlineMs - waitMs);
  try {
    const answer = await exchangeHttp(
      { product, method: "POST", url: route.url, caFile: route.caFile, headers, body },
      { timeoutMs, signal: context.signal },
    );
    const { retryAfterMs = 0, via = "" } = answer;
    const outcome = statusOutcome(product + via, answer);
    if (outcome.retriable && retryAfterMs > 0) {
      const message = `${outcome.message} and asked to wait ${Math.ceil(retryAfterMs / 1000)} s`;
      const error = new ProviderError(outcome.code, message, {
        maybeDone: outcome.kind === "unknown",
        retriable: true,
      });
      throttles.set(account, {
        asked: { until: Deadline.in(Math.min(retryAfterMs, RETRY_AFTER_MAX_MS)), error },
      });
    }
    return outcome;
  } catch (error) {
    if (!(error instanceof ProviderError)) throw error;
    return outcomeOf(error);
  }
}

function statusOutcome(product: string, { status, text }: HttpAnswer): StepOutcome {
  const code = `webhook_${status}`;
  const detail = oneLine(text, 1000);
  const message = `${product} answered ${status}`;
  if (status >= 200 && status < 300) return done(message, detail);
  if (status === 409)
    return failed(
      "stale_epoch",
      `${message}: it knows of a newer switch than this one, so nothing was changed`,
      false,
      detail,
    );
  // A gateway may have timed out while the server behind it is still working.
  if (status >= 500) return unknown(code, message, detail);
  return failed(code, message, status === 408 || status === 429, detail);
}
