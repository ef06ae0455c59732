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
import { done, failed, outcomeOf, unknown } from "../../../io/outcome.js";
import type { Secrets } from "../../../io/secrets/secret.js";
import { describeStep, type StepContext } from "../../step-context.js";
import type { RouteDriver } from "../driver.js";
import { checkWebhook } from "./preflight.js";
import type { WebhookRoute } from "./spec.js";

export const webhook: RouteDriver<WebhookRoute> = {
  label: ({ url }) => `webhook ${showUrl(url)}`,
  move: (route, target, context, { completed, secrets }) =>
    completed.once(context.key, route, () => callWebhook(route, target, context, secrets)),
  preflight: async (route, context) => ({ states: [], findings: await checkWebhook(route, context) }),
};

/** Posts the order. Rejects with `SecretError` only. */
async function callWebhook(
  route: WebhookRoute,
  target: GroupSite,
  context: StepContext,
  secrets: Secrets,
): Promise<StepOutcome> {
  const facts = describeStep(context);
  const token = route.secret === null ? null : (await secrets(route.secret, "text")).toString("utf8");
  const product = `webhook ${showUrl(route.url)}`;
  const headers = {
    "idempotency-key": facts.idempotencyKey,
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
  const body = { ...facts, records: target.records };
  const timeoutMs = Math.min(route.timeoutMs, context.deadlineMs);
  try {
    const answer = await exchangeHttp(
      { product, method: "POST", url: route.url, caFile: route.caFile, headers, body },
      { timeoutMs, signal: context.signal },
    );
    return statusOutcome(product, answer, facts.epoch);
  } catch (error) {
    if (!(error instanceof ProviderError)) throw error;
    return outcomeOf(error);
  }
}

function statusOutcome(product: string, { status, text }: HttpAnswer, epoch: number): StepOutcome {
  const code = `webhook_${status}`;
  const detail = oneLine(text, 1000);
  const message = `${product} answered ${status}`;
  if (status >= 200 && status < 300) return done(message, detail);
  if (status === 409)
    return failed(
      "stale_epoch",
      `${message}: it knows of a newer switch than this one (epoch ${epoch}), so nothing was changed`,
      false,
      detail,
    );
  // A gateway may have timed out while the server behind it is still working.
  if (status >= 500) return unknown(code, message, detail);
  return failed(code, message, status === 408 || status === 429, detail);
}
