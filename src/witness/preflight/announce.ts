/** The preflight check of `announce` webhooks: a connection without a request, as for a `webhook` route. */
import type { Fault } from "../../core/model/readiness.js";
import { announceCodeOf } from "../../io/http/webhook.js";
import type { PreflightContext } from "../../kinds/routes/preflight-context.js";
import { checkWebhook } from "../../kinds/routes/webhook/preflight.js";

export async function checkAnnouncements(check: PreflightContext): Promise<Fault[]> {
  const { announce, steps } = check.group;
  const stops = steps?.announce?.onFailure === "wait" ? "this_witness" : "nobody";
  const found = await Promise.all(announce.map((to) => ("url" in to ? checkWebhook(to, check) : [])));
  return found.flat().map(({ code, message }) => ({
    step: "announce",
    site: null,
    stops,
    code: announceCodeOf(code),
    message: `a switch could not be announced: ${message}`,
  }));
}
