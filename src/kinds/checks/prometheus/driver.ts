/** Asks Prometheus for a value. Rejects only if a long response cannot be read (`TaskError`). */
import type { ProbeResult } from "../../../core/model/observation.js";
import { BODY_MAX } from "../../../io/limits/probes.js";
import { oneLine } from "../../../io/log/printable.js";
import type { Queried } from "../../../io/worker/tasks.js";
import type { ProbeOptions } from "../attempt.js";
import type { CheckDriver } from "../driver.js";
import { queried } from "../http/body-match.js";
import { type ProbeResponse, quote } from "../http/response.js";
import { getFrom, invalidResponse, noOpinion } from "../monitors.js";
import { withTrial } from "../trial.js";
import type { PrometheusProbe } from "./spec.js";

/** Thanos and VictoriaMetrics would otherwise omit the data of a store that is down. Prometheus ignores these. */
const NO_PARTIAL_RESPONSE = { partial_response: "false", deny_partial_response: "1" };

type Values = Extract<Queried, { values: unknown }> & { readonly subject: string; readonly rttMs: number };
type Ask = (query: string) => Promise<ProbeResponse | ProbeResult>;

export const prometheus: CheckDriver<PrometheusProbe> = { run: askPrometheus };

/** Number of steps that `for` is divided into, unless they would be shorter than a second. */
const STEPS = 30;

/** The query may end with a comment. */
const bracketed = (query: string): string => `(${query}\n)`;

/** As in an alerting rule, one series beyond a limit is enough. */
async function askPrometheus(spec: PrometheusProbe, options: ProbeOptions): Promise<ProbeResult> {
  const ask = askerOf(spec, options);
  const now = await readNow(spec, ask);
  if ("kind" in now) return now;
  const { subject, rttMs, values } = now;
  const beyond = beyondLimit(spec, values);
  if (beyond === null) {
    const [low, high] = [rounded(Math.min(...values)), rounded(Math.max(...values))];
    const text = `${subject} is ${low === high ? low : `${low} to ${high}`}`;
    const passed = { kind: "ok", rttMs, text } as const;
    return spec.forMs === 0 ? passed : withTrial(passed, spec, () => tryPast(spec, askerOf(spec, options)));
  }
  const [text, hint, seconds] = [`${subject} is ${beyond}`, hintOnDefault(spec, values), spec.forMs / 1000];
  if (seconds === 0) return { kind: "definite", rttMs, text: `${text}${hint}` };
  const past = await readPast(spec, ask, now);
  if ("kind" in past) return past;
  return past.values.some((count) => count > 0)
    ? { kind: "definite", rttMs, text: `${text} for at least ${seconds} s${hint}` }
    : { kind: "ok", rttMs, text: `${text}, but not yet for ${seconds} s` };
}

function askerOf(spec: PrometheusProbe, options: ProbeOptions): Ask {
  const get = getFrom(spec, options);
  return (query) => get("/api/v1/query", new URLSearchParams({ query, ...NO_PARTIAL_RESPONSE }));
}

async function readNow(spec: PrometheusProbe, ask: Ask): Promise<Values | ProbeResult> {
  const answer = await ask(spec.query);
  // A failure may multiply the series, with one for each path and error code, say.
  return readValues(spec, "cut" in answer && answer.cut ? await ask(extremesQuery(spec)) : answer);
}

/** The server remembers the past, so a restart of this witness does not reset the duration. */
async function readPast(spec: PrometheusProbe, ask: Ask, now: Values): Promise<Values | ProbeResult> {
  return readValues(spec, await ask(lastingQuery(spec, now.is === "a scalar")));
}

/** Asks all that a failing check would, within one timeout. Gives the reason if the last question fails. */
async function tryPast(spec: PrometheusProbe, ask: Ask): Promise<string | null> {
  const now = await readNow(spec, ask);
  if ("kind" in now) return null;
  const past = await readPast(spec, ask, now);
  return "kind" in past
    ? `the query fails over the period of \`for\` (${past.text}): query a recording rule, or raise \`timeout\``
    : null;
}

function beyondLimit({ above, below }: PrometheusProbe, values: readonly number[]): string | null {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  if (above !== null && high > above) return `${rounded(high)}, above ${above}`;
  return below !== null && low < below ? `${rounded(low)}, below ${below}` : null;
}

function rounded(value: number): number {
  return Number(value.toPrecision(6));
}

/** Without `on()`, a default value is added beside every result that has labels. */
function hintOnDefault(spec: PrometheusProbe, values: readonly number[]): string {
  const value = /\bor\s+vector\((-?[\d.]+)\)\s*$/i.exec(spec.query)?.[1];
  return value !== undefined && values.length > 1 && beyondLimit(spec, [Number(value)]) !== null
    ? `; the query adds ${value} even when there is data: write \`or on() vector(${value})\``
    : "";
}

/** The values in an answer, or the result that says why there are none. */
async function readValues(
  { query }: PrometheusProbe,
  answer: ProbeResponse | ProbeResult,
): Promise<Values | ProbeResult> {
  if ("kind" in answer) return answer;
  const subject = `${quote(query)} at ${answer.where}`;
  if (answer.cut)
    return noOpinion(
      `${subject} returns more than ${BODY_MAX / 1024} KiB even when aggregated: check the url`,
    );
  const found = await queried(answer.bytes.toString());
  if (found.is === "an error") return noOpinion(`${subject} is refused: ${oneLine(found.text, 160)}`);
  if (found.is === "no answer" || answer.status !== 200) return invalidResponse("Prometheus", answer);
  if (found.is === "partial")
    return noOpinion(
      `${subject} covers only a part of the data (${oneLine(found.text, 120)}): check that server's stores`,
    );
  if (found.is === "ranges")
    return noOpinion(`${subject} returns several values for each series: leave out the [range]`);
  if (found.values.length === 0)
    return noOpinion(
      `${subject} has no data: correct the query, or give it a default with \`or on() vector(…)\``,
    );
  return { ...found, subject, rttMs: answer.rttMs };
}

// These functions wrap the operator's query in aggregations, to keep the answer short for any number of series.

/** Gives the highest and the lowest value. */
function extremesQuery({ query }: PrometheusProbe): string {
  return `max${bracketed(query)} or label_replace(min${bracketed(query)}, "end", "low", "", "")`;
}

/** Gives the number of series that have been beyond one limit at every step of `for`. */
function lastingQuery({ query, above, below, forMs }: PrometheusProbe, isScalar: boolean): string {
  const step = Math.ceil(forMs / 1000 / STEPS);
  // One more, so that the first step is at least `for` ago, wherever the server places them.
  const range = `[${(Math.ceil(forMs / 1000 / step) + 1) * step}s:${step}s]`;
  // Servers differ in whether a range includes its start.
  const allSteps = `scalar(count_over_time(vector(1)${range}))`;
  const values = `${isScalar ? "vector" : ""}${bracketed(query)}`;
  const limits = [...(above === null ? [] : [`> ${above}`]), ...(below === null ? [] : [`< ${below}`])];
  // `without ()` merges series that differ only in their metric name, which count_over_time would refuse.
  const lasting = limits.map(
    (limit) => `count_over_time((max without () (${values} ${limit}))${range}) >= ${allSteps}`,
  );
  return `count(${lasting.join(" or ")}) or vector(0)`;
}
