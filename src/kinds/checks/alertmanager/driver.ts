/** Asks Alertmanager whether an alert fires. */
import type { ProbeResult } from "../../../core/model/observation.js";
import type { CheckDriver } from "../driver.js";
import { quote } from "../http/response.js";
import { type Get, getFrom, invalidResponse } from "../monitors.js";
import type { AlertmanagerProbe } from "./spec.js";

export const alertmanager: CheckDriver<AlertmanagerProbe> = {
  run: (check, context) => askAlertmanager(check, getFrom(check, context)),
};

/** Alertmanager filters the list, so its beginning is enough, however many alerts follow. */
async function askAlertmanager({ alert, labels }: AlertmanagerProbe, get: Get): Promise<ProbeResult> {
  const parameters = new URLSearchParams({ silenced: "false" });
  for (const [name, value] of [["alertname", alert] as const, ...labels])
    parameters.append("filter", `${name}="${value.replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n")}"`);
  const answer = await get("/api/v2/alerts", parameters);
  if ("kind" in answer) return answer;
  const { status, where, rttMs } = answer;
  const body = status === 200 ? answer.bytes.toString().trim() : "";
  if (/^\[\s*\]$/.test(body))
    return { kind: "ok", rttMs, text: `alert ${quote(alert)} is not firing at ${where}` };
  // Annotations come first, and may be longer than what is read.
  const isAlert = body.includes('"fingerprint"') || (answer.cut && body.includes('"annotations"'));
  return /^\[\s*\{/.test(body) && isAlert
    ? { kind: "definite", rttMs, text: `alert ${quote(alert)} is firing at ${where}` }
    : invalidResponse("Alertmanager", answer);
}
