/**
 * Probes that ask a monitoring server about the target: Prometheus for a value, Alertmanager for an alert.
 *
 * Only a clear answer counts. A server that is down, slow or without data says nothing of the target, so that is
 * `failed`, and never a reason to move.
 */
import type { AlertmanagerProbe, HttpProbe, PrometheusProbe } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { BODY_MAX } from "../limits/probes.js";
import { oneLine } from "../log/printable.js";
import type { HttpProber } from "./http.js";
import { extremes } from "./judge.js";
import { type Answer, quote } from "./response.js";

/** Asks once. Never rejects. */
export async function probeMonitor(
  spec: PrometheusProbe | AlertmanagerProbe,
  http: HttpProber,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const request: HttpProbe = {
    kind: "http",
    url: `${spec.url.replace(/\/+$/, "")}${pathOf(spec)}`,
    method: "GET",
    headers: spec.headers,
    // The body of an error says what is wrong with the query.
    expectStatus: [[200, 599]],
    expectBody: null,
    tls: spec.tls,
  };
  let isAnswered = false;
  const result = await http.run(request, timeoutMs, signal, async (answer) => {
    isAnswered = true;
    return spec.kind === "prometheus" ? judgeValues(spec, answer) : judgeAlerts(spec, answer);
  });
  return isAnswered ? result : noOpinion(`${spec.kind} gave no answer: ${result.text}`);
}

function pathOf(spec: PrometheusProbe | AlertmanagerProbe): string {
  if (spec.kind === "prometheus") return `/api/v1/query?${new URLSearchParams({ query: spec.query })}`;
  const filters = [["alertname", spec.alert], ...spec.labels].map(([name, value]): [string, string] => {
    return ["filter", `${name}="${value.replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n")}"`];
  });
  return `/api/v2/alerts?${new URLSearchParams([["silenced", "false"], ...filters])}`;
}

/** As in an alerting rule, one series beyond a limit is enough. */
async function judgeValues({ query, above, below }: PrometheusProbe, answer: Answer): Promise<ProbeResult> {
  const { where, rttMs } = answer;
  const asked = `${quote(query)} at ${where}`;
  if (answer.cut)
    return noOpinion(`${asked} gives over ${BODY_MAX / 1024} KiB: aggregate it, with max() for example`);
  const found = await extremes(answer.bytes.toString());
  switch (found.is) {
    case "no answer":
      return notThat("Prometheus", answer);
    case "an error":
      return noOpinion(`${asked} is refused: ${oneLine(found.text, 160)}`);
    case "no data":
      return noOpinion(`${asked} has no data`);
    case "values": {
      const { least, most } = found;
      const [low, high] = [least, most].map((value) => Number(value.toPrecision(6)));
      if (above !== null && most > above)
        return { kind: "definite", rttMs, text: `${asked} is ${high}, above ${above}` };
      if (below !== null && least < below)
        return { kind: "definite", rttMs, text: `${asked} is ${low}, below ${below}` };
      return { kind: "ok", rttMs, text: `${asked} is ${low === high ? low : `${low} to ${high}`}` };
    }
  }
}

/** Alertmanager has filtered the list, so its beginning is enough, however many alerts follow. */
function judgeAlerts({ alert }: AlertmanagerProbe, answer: Answer): ProbeResult {
  const { status, where, rttMs } = answer;
  const body = status === 200 ? answer.bytes.toString().trim() : "";
  if (body === "[]") return { kind: "ok", rttMs, text: `alert ${quote(alert)} does not fire at ${where}` };
  return body.startsWith("[{") && body.includes('"fingerprint"')
    ? { kind: "definite", rttMs, text: `alert ${quote(alert)} fires at ${where}` }
    : notThat("Alertmanager", answer);
}

function notThat(product: string, { status, where, bytes }: Answer): ProbeResult {
  return noOpinion(`HTTP ${status} from ${where} is no answer of ${product}: ${quote(bytes.toString())}`);
}

function noOpinion(text: string): ProbeResult {
  return { kind: "failed", text, ran: true };
}
