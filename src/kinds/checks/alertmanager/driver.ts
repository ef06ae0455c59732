/**
 * Asks Alertmanager whether an alert fires.
 *
 * A restarted Alertmanager knows no alert until Prometheus sends it again. Meanwhile the absence of an alert that was
 * firing is no opinion. Other alerts are trusted, or every restart would block failovers.
 */
import { memoize } from "../../../core/base/memoize.js";
import type { ProbeResult } from "../../../core/model/observation.js";
import type { CheckDriver } from "../driver.js";
import { quote } from "../http/response.js";
import { type Get, getFrom, invalidResponse, noOpinion } from "../monitors.js";
import type { AlertmanagerProbe } from "./spec.js";

/** By default, Prometheus repeats an alert at every evaluation or every other one, a minute apart. Unit: ms. */
const RESEND_MS = 120_000;

interface Fired {
  /** The start time of the Alertmanager that last had the alert, if known. */
  readonly startedAt?: string | undefined;
  /** Since when it has been absent from every answer, by the monotonic clock. */
  readonly absentSinceMs?: number;
}

/** By prober, then by target and alert. Null: the alert is known not to fire. */
const memoryOf = memoize((_: AbortSignal) => new Map<string, Fired | null>());

export const alertmanager: CheckDriver<AlertmanagerProbe> = {
  async run(check, context) {
    const get = getFrom(check, context);
    const result = await askAlertmanager(check, get);
    const memory = memoryOf(context.signal);
    const key = JSON.stringify([context.target, check.url, check.alert, check.labels]);
    const fired = memory.has(key) ? memory.get(key) : context.wasDown === true ? {} : null;
    if (result.kind === "definite") memory.set(key, { startedAt: (await askStart(get))?.startedAt });
    else if (result.kind !== "ok" && fired) memory.set(key, { startedAt: fired.startedAt });
    if (result.kind !== "ok") return result;
    const absent = fired ? { absentSinceMs: performance.now(), ...fired } : null;
    const warning = absent && warningOn(absent, await askStart(get));
    memory.set(key, warning === null ? null : absent);
    return warning === null
      ? result
      : noOpinion(
          `${result.text}, but Alertmanager ${warning}: waiting up to 2 min for Prometheus to send it again`,
        );
  },
};

interface Start {
  readonly startedAt: string;
  /** By the server's own clock, which may differ from ours; NaN if it does not tell the time. */
  readonly ageMs: number;
}

/** Why the alert may have been forgotten; null: it has ended. */
function warningOn({ startedAt, absentSinceMs = 0 }: Fired, start: Start | null): string | null {
  if (start === null)
    return performance.now() - absentSinceMs < RESEND_MS
      ? "may have restarted (/api/v2/status cannot be read)"
      : null;
  // Its own age counts if it is known, since it may have restarted again.
  const ageMs = start.ageMs > -1000 ? start.ageMs : performance.now() - absentSinceMs;
  return start.startedAt !== startedAt && ageMs < RESEND_MS ? "has just started" : null;
}

async function askStart(get: Get): Promise<Start | null> {
  const answer = await get("/api/v2/status", new URLSearchParams());
  if ("kind" in answer) return null;
  // Despite its name, the field holds the time of the start.
  const startedAt = /"uptime": ?"([^"]{1,40})"/.exec(answer.bytes.toString())?.[1];
  return startedAt === undefined
    ? null
    : { startedAt, ageMs: Date.parse(answer.date ?? "") - Date.parse(startedAt) };
}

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
