/** Asks Prometheus for a value. Rejects only if a long response cannot be read (`TaskError`). */
import type { ProbeResult } from "../../../core/model/observation.js";
import { BODY_MAX } from "../../../io/limits/probes.js";
import { oneLine } from "../../../io/log/printable.js";
import type { Queried, Series } from "../../../io/worker/tasks.js";
import type { CheckDriver } from "../driver.js";
import { queried } from "../http/body-match.js";
import { type Answer, quote } from "../http/response.js";
import { type Get, getFrom, invalidResponse, noOpinion } from "../monitors.js";
import type { PrometheusProbe } from "./spec.js";

/** Number of steps that `for` is divided into, unless they would be shorter than a second. */
const STEPS = 30;

/** Thanos and VictoriaMetrics would otherwise omit the data of a store that is down. Prometheus ignores these. */
const NO_PARTIAL_RESPONSE = { partial_response: "false", deny_partial_response: "1" };

export const prometheus: CheckDriver<PrometheusProbe> = {
  run: (check, context) => askPrometheus(check, getFrom(check, context)),
};

/** As in an alerting rule, one series beyond a limit is enough. */
async function askPrometheus(spec: PrometheusProbe, get: Get): Promise<ProbeResult> {
  const { query, above, below, forMs } = spec;
  const now = await readValues(
    spec,
    await get("/api/v1/query", new URLSearchParams({ query, ...NO_PARTIAL_RESPONSE })),
  );
  if ("kind" in now) return now;
  const { subject, rttMs, series, atSeconds } = now;
  if (now.is === "ranges")
    return noOpinion(`${subject} returns several values for each series: leave out the [range]`);
  if (series.length === 0) return noOpinion(`${subject} has no data`);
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
    return { kind: "ok", rttMs, text: `${subject} is ${low === high ? low : `${low} to ${high}`}` };
  if (forMs === 0) return { kind: "definite", rttMs, text: `${subject} is ${beyond}` };
  // The server remembers the past, so a restart of this witness does not reset the duration.
  const step = Math.ceil(forMs / 1000 / STEPS);
  const [steps, end] = [Math.ceil(forMs / 1000 / step), Math.floor(atSeconds)];
  const range = {
    query,
    start: `${end - steps * step}`,
    end: `${end}`,
    step: `${step}`,
    ...NO_PARTIAL_RESPONSE,
  };
  const past = await readValues(spec, await get("/api/v1/query_range", new URLSearchParams(range)));
  if ("kind" in past) return past;
  return past.series.some((one) => one.count > steps && (isAbove(one) || isBelow(one)))
    ? { kind: "definite", rttMs, text: `${subject} is ${beyond} for at least ${forMs / 1000} s` }
    : { kind: "ok", rttMs, text: `${subject} is ${beyond}, but not yet for ${forMs / 1000} s` };
}

type Values = Extract<Queried, { series: unknown }> & { readonly subject: string; readonly rttMs: number };

/** The values in an answer, or the result that says why there are none. */
async function readValues(
  { query }: PrometheusProbe,
  answer: Answer | ProbeResult,
): Promise<Values | ProbeResult> {
  if ("kind" in answer) return answer;
  const subject = `${quote(query)} at ${answer.where}`;
  if (answer.cut)
    return noOpinion(
      `${subject} returns more than ${BODY_MAX / 1024} KiB: aggregate it, with max() for example`,
    );
  const found = await queried(answer.bytes.toString());
  if (found.is === "an error") return noOpinion(`${subject} is refused: ${oneLine(found.text, 160)}`);
  if (found.is === "no answer" || answer.status !== 200) return invalidResponse("Prometheus", answer);
  return { ...found, subject, rttMs: answer.rttMs };
}
