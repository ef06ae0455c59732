/** The preflight check of a `webhook` route: it connects, and sends no request, which could be taken for an order. */
import type { Fault } from "../../../core/model/status/readiness.js";
import { connectHttp } from "../../../io/http/exchange.js";
import { showUrl } from "../../../io/http/webhook.js";
import { EXCHANGE_MS, findingOf, ONE_ROUND, type PreflightContext } from "../preflight-context.js";
import type { WebhookRoute } from "./spec.js";

/** Never rejects for external failures. */
export async function checkWebhook(
  { url, caFile }: Pick<WebhookRoute, "url" | "caFile">,
  context: PreflightContext,
): Promise<Fault[]> {
  const { cache, maxAgeMs, signal } = context;
  const product = `webhook ${showUrl(url)}`;
  try {
    await cache.recall({ key: [product, caFile], lifetime: ONE_ROUND, maxAgeMs }, () =>
      connectHttp({ product, url, caFile }, { timeoutMs: EXCHANGE_MS, signal }),
    );
    return [];
  } catch (error) {
    return [findingOf(error)];
  }
}
