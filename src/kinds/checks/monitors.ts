/**
 * Probes that ask a monitoring server about the target: Prometheus for a value, Alertmanager for an alert.
 *
 * Only a clear answer counts. A server that is down, slow or without data says nothing of the target, so that is
 * `failed`, and never a reason to move.
 */
import type { AlertmanagerProbe, HttpProbe, PrometheusProbe } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { BODY_MAX } from "../../io/limits/probes.js";
import { oneLine } from "../../io/log/printable.js";
import { Deadline } from "../../io/net/deadline.js";
import type { Queried, Series } from "../../io/worker/tasks.js";
import { queried } from "./http/body-match.js";
import type { HttpProber } from "./http/driver.js";
import { type Answer, quote } from "./http/response.js";

/** Into so many steps `for` is divided, unless they would be shorter than a second. */
const STEPS = 30;
/** Thanos and VictoriaMetrics would else answer without the data of a store that is down. Prometheus ignores these. */
const WHOLE = { partial_response: "false", deny_partial_response: "1" };

/** Gets a path below the server's root. */
type Get = (path: string, parameters: URLSearchParams) => Promise<Answer | ProbeResult>;

/** Asks once. Rejects only if a long answer cannot be read (`TaskError`). */
export function probeMonitor(
  spec: PrometheusProbe | AlertmanagerProbe,
  http: HttpProber,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const deadline = Deadline.in(timeoutMs);
  const get: Get = async (path, parameters) => {
    const request: HttpProbe = {
      kind: "http",
      url: `${spec.url.replace(/\/+$/, "")}${path}?${parameters}`,
      method: "GET",
      headers: spec.headers,
      // The body of an error says what is wrong with the query.
      expectStatus: [[200, 599]],
      expectBody: null,
      tls: spec.tls,
    };
    let got: Answer | undefined;
    const { text } = await http.run(request, Math.ceil(deadline.leftMs), signal, async (answer) => {
      got = answer;
      return noOpinion("");
    });
    return got ?? noOpinion(`${spec.kind} gave no answer: ${text}`);
  };
  return spec.kind === "prometheus" ? askPrometheus(spec, get) : askAlertmanager(spec, get);
}

/** As in an alerting rule, one series beyond a limit is enough. */
async function askPrometheus(spec: PrometheusProbe, get: Get): Promise<ProbeResult> {
  const { query, above, below, forMs } = spec;
  const now = await readValues(spec, await get("/api/v1/query", new URLSearchParams({ query, ...WHOLE })));
  if ("kind" in now) return now;
  const { asked, rttMs, series, atSeconds } = now;
  if (now.is === "ranges")
    return noOpinion(`${asked} gives several values for each series: leave out the [range]`);
  if (series.length === 0) return noOpinion(`${asked} has no data`);
  const isAbove = ({ least }: Series): boolean => above !== null && least > above;
  const isBelow = ({ most }: Series): boolean => below !== null && most < below;
  const values = series.map(({ least }) => Number(least.toPrecision(6)));
  const [low, high] = [Math.min(...values), Math.max(...values)];
  const beyond = series.some(isAbove)
    ? `${high}, above ${above}`
    : series.some(isBelow)
      ? `${low}, below ${below}`
      : null;
  if (beyond === null)
    return { kind: "ok", rttMs, text: `${asked} is ${low === high ? low : `${low} to ${high}`}` };
  if (forMs === 0) return { kind: "definite", rttMs, text: `${asked} is ${beyond}` };
  // The server remembers the past, so a restart of this witness does not begin the count again.
  const step = Math.ceil(forMs / 1000 / STEPS);
  const [steps, end] = [Math.ceil(forMs / 1000 / step), Math.floor(atSeconds)];
  const range = { query, start: `${end - steps * step}`, end: `${end}`, step: `${step}`, ...WHOLE };
  const past = await readValues(spec, await get("/api/v1/query_range", new URLSearchParams(range)));
  if ("kind" in past) return past;
  return past.series.some((one) => one.count > steps && (isAbove(one) || isBelow(one)))
    ? { kind: "definite", rttMs, text: `${asked} is ${beyond} for at least ${forMs / 1000} s` }
    : { kind: "ok", rttMs, text: `${asked} is ${beyond}, but not yet for ${forMs / 1000} s` };
}

type Values = Extract<Queried, { series: unknown }> & { readonly asked: string; readonly rttMs: number };

/** The values in an answer, or the result that says why there are none. */
async function readValues(
  { query }: PrometheusProbe,
  answer: Answer | ProbeResult,
): Promise<Values | ProbeResult> {
  if ("kind" in answer) return answer;
  const asked = `${quote(query)} at ${answer.where}`;
  if (answer.cut)
    return noOpinion(`${asked} gives over ${BODY_MAX / 1024} KiB: aggregate it, with max() for example`);
  const found = await queried(answer.bytes.toString());
  if (found.is === "an error") return noOpinion(`${asked} is refused: ${oneLine(found.text, 160)}`);
  if (found.is === "no answer" || answer.status !== 200) return notThat("Prometheus", answer);
  return { ...found, asked, rttMs: answer.rttMs };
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
    return { kind: "ok", rttMs, text: `alert ${quote(alert)} does not fire at ${where}` };
  return /^\[\s*\{/.test(body) && body.includes('"fingerprint"')
    ? { kind: "definite", rttMs, text: `alert ${quote(alert)} fires at ${where}` }
    : notThat("Alertmanager", answer);
}

function notThat(product: string, { status, where, bytes }: Answer): ProbeResult {
  return noOpinion(
    `HTTP ${status} from ${where} is not a valid ${product} answer: ${quote(bytes.toString())}`,
  );
}

function noOpinion(text: string): ProbeResult {
  return { kind: "failed", text, ran: true };
}
