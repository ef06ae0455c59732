/**
 * Evaluates an HTTP response against what the operator expects: status ranges, and what the body must say.
 *
 * At most 64 KiB of a body are read. A text that is searched for is searched in that much, and the evidence
 * says so. JSON that was cut fails if its beginning is wrong, and otherwise cannot be evaluated. Nor can a body in a
 * coding that we cannot undo: that is our limit and not the target's fault.
 */

import type { ProbeResult } from "../../../core/model/observation.js";
import { BODY_MAX } from "../../../io/limits/probes.js";
import { oneLine } from "../../../io/log/printable.js";
import { TaskError } from "../../../io/worker/thread.js";
import { withTrial } from "../trial.js";
import { contains, isSlowToFail, matches, valueAt } from "./body-match.js";
import { decode } from "./decode.js";
import { parseJsonPath } from "./json-path.js";
import type { HttpProbe } from "./spec.js";

/** Control characters, and bytes that are not UTF-8. */
const BINARY = /[^\P{Cc}\s]|\uFFFD/u;
const SIMPLER_PATTERN = "use fewer repetitions (* and +), or `contains`";

export interface Response {
  readonly status: number;
  /** The body, or its first `BODY_MAX` bytes. */
  readonly body: string;
  readonly cut: boolean;
  readonly rttMs: number;
  /** Host and port, for people. */
  readonly where: string;
}

/** Whether the status is one of those expected; a redirect is a status like others. */
export function isExpectedStatus(spec: HttpProbe, status: number): boolean {
  return spec.expectStatus.some(([low, high]) => status >= low && status <= high);
}

/** What an unexpected status says. */
export function wrongStatus(spec: HttpProbe, status: number, where: string, rttMs: number): ProbeResult {
  const ranges = spec.expectStatus
    .map(([low, high]) => (low === high ? `${low}` : `${low}-${high}`))
    .join(", ");
  return { kind: "definite", rttMs, text: `HTTP ${status} from ${where}, expected ${ranges}` };
}

/** A raw response: its body, or the first `BODY_MAX` bytes, still in that encoding ("" for none). */
export interface ProbeResponse extends Omit<Response, "body"> {
  readonly bytes: Buffer;
  readonly coding: string;
  /** The header with the server's time. */
  readonly date?: string | undefined;
}

/** The verdict on an answer whose status was expected. */
export async function evaluateResponse(spec: HttpProbe, answer: ProbeResponse): Promise<ProbeResult> {
  const { bytes, coding, ...rest } = answer;
  const isPlain = coding === "" || spec.expectBody === null;
  const decoded = isPlain ? null : await decode(bytes, coding);
  // .NET and others begin with a byte order mark, which is no part of the text.
  const body = (decoded?.bytes ?? bytes).toString("utf8").replace(/^\uFEFF/, "");
  const result = await evaluateBody(spec, { ...rest, body, cut: rest.cut || decoded?.cut === true });
  // Some servers declare an encoding but send plain text.
  if (isPlain || decoded !== null || !BINARY.test(body)) return withPatternTrial(spec, body, result);
  const why = `cannot be read as ${quote(coding)}, its Content-Encoding: have the server send it uncompressed, or in gzip`;
  if (result.kind === "ok") return { ...result, blind: `the body from ${rest.where} ${why}` };
  if (result.kind !== "definite") return result;
  const text = `HTTP ${rest.status} from ${rest.where}, but its body was not checked: it ${why}`;
  return { kind: "failed", text, ran: true };
}

/** A pattern that backtracks is quick while it matches, and slow just when it does not. */
function withPatternTrial({ expectBody }: HttpProbe, body: string, result: ProbeResult): ProbeResult {
  if (result.kind !== "ok" || expectBody?.kind !== "matches") return result;
  const { pattern } = expectBody;
  return withTrial(result, expectBody, async () =>
    (await isSlowToFail(body, pattern))
      ? `the pattern ${quote(pattern)} takes too long on this page once it no longer matches: ${SIMPLER_PATTERN}`
      : null,
  );
}

/** The verdict on a whole response whose status was expected. Never rejects. */
export async function evaluateBody(spec: HttpProbe, response: Response): Promise<ProbeResult> {
  const { status, body, cut, rttMs, where } = response;
  const good: ProbeResult = { kind: "ok", rttMs, text: `HTTP ${status} from ${where}` };
  const bad = (why: string): ProbeResult => {
    const limit = cut ? ` in its first ${BODY_MAX / 1024} KiB` : "";
    return { kind: "definite", rttMs, text: `HTTP ${status} from ${where}, but the body ${why}${limit}` };
  };
  const expected = spec.expectBody;
  try {
    switch (expected?.kind) {
      case undefined:
        return good;
      case "contains":
        return (await contains(body, expected.text)) ? good : bad(`lacks ${quote(expected.text)}`);
      case "matches": {
        const problem = patternProblem(expected.pattern);
        if (problem !== null)
          return { kind: "failed", text: `the pattern in expectBody is not valid: ${problem}` };
        const isFound = await matches(body, expected.pattern, spec.url);
        return isFound ? good : bad(`does not match ${quote(expected.pattern)}`);
      }
      case "json": {
        const steps = parseJsonPath(expected.path);
        if (steps === null) {
          return { kind: "failed", text: `the path in expectBody is not valid: ${quote(expected.path)}` };
        }
        const found = await valueAt(cut ? closeJsonPrefix(body) : body, steps);
        const isWrong = found.is === "a value" && found.value !== expected.equals;
        if (cut && !isWrong && /^\s*([[{"]|$)/.test(body)) {
          const text = `the JSON body from ${where} is longer than ${BODY_MAX / 1024} KiB and was not checked: shorten it, or use \`contains\``;
          return { kind: "failed", text, ran: true };
        }
        if (found.is === "no JSON") return bad(`is not JSON: ${quote(body)}`);
        if (found.is === "a value" && found.value === expected.equals) return good;
        const actual = found.is === "a value" ? show(found.value) : found.is;
        return bad(`says ${actual} at ${oneLine(expected.path, 60)}, expected ${show(expected.equals)}`);
      }
    }
  } catch (error) {
    if (error instanceof TaskError) return notEvaluated(spec, response, error);
    throw error;
  }
}

/** The target answered, but this witness cannot evaluate the answer: no evidence either way. */
function notEvaluated({ expectBody }: HttpProbe, { body, where }: Response, error: TaskError): ProbeResult {
  const page = `${body.length} characters from ${where} were not checked`;
  if (expectBody?.kind !== "matches" || error.why !== "late") {
    return { kind: "failed", text: `${page}: ${error.message}`, ran: true };
  }
  return {
    kind: "failed",
    text: `${page}: the pattern ${quote(expectBody.pattern)} takes too long on them; ${SIMPLER_PATTERN}`,
    ran: true,
  };
}

function patternProblem(pattern: string): string | null {
  try {
    new RegExp(pattern, "u");
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

function show(value: string | number | boolean | null): string {
  return typeof value === "string" ? quote(value) : String(value);
}

/** The beginning of a target's text, fit for one line of evidence. */
export function quote(text: string): string {
  return JSON.stringify(oneLine(text, 60));
}

/**
 * Makes the beginning of a JSON text readable: a health page often grows by a stack trace when it reports a fault.
 * Returns the members before the last comma, with all open brackets closed, or "" if there are none.
 */
function closeJsonPrefix(text: string): string {
  const closers: string[] = [];
  const marks: string[] = [];
  let [end, marksBeforeEnd, isInString] = [0, 0, false];
  for (let at = 0; at < text.length; at++) {
    const char = text.charAt(at);
    if (char === "\\") at++;
    else if (char === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (char === ",") [end, marksBeforeEnd] = [at, marks.length];
    else if ("{[]}".includes(char)) marks.push(char);
  }
  for (const mark of marks.slice(0, marksBeforeEnd)) {
    if (mark === "{") closers.push("}");
    else if (mark === "[") closers.push("]");
    else closers.pop();
  }
  return text.slice(0, end) + closers.reverse().join("");
}
