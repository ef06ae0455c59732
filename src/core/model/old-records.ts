/** The facts of what is logged below log version 16, where only the sentences have them. */

import { FIELDS_VERSION, logVersionOf } from "./log/log-version.js";
import type { Notice } from "./notify.js";
import type { AuditKind, AuditRecord, RecordFields } from "./record.js";
import type { Plan, State } from "./state.js";
import type { Fault } from "./status/readiness.js";

const PATTERNS: Partial<Record<AuditKind, RegExp>> = {
  observation:
    /^site (?<site>\S+) of \S+: target (?<target>.+?) (?:seen (?<result>up|down)|no longer judged) by (?<witness>\S+) \((?<text>.*)\)$/s,
  witness:
    /^witness (?<witness>\S+) (?:(?<silent>is not heard of|is silent)|(?<paused>.*(?:abstains|was paused))|is heard|is reporting|judges|has repeated)/,
  decision: /^(?<code>[\w ]+?) of \S+ (?:from (?<from>\S+) )?to (?<site>\S+),/,
  step_finished: /(?:^step|\):) \w+ (?<result>done|failed|unknown)(?: \[(?<code>\w+)\])?: (?<text>.*)/s,
  member: /^member (?<witness>\S+) .* the replacement of node (?<node>\d+) is called off/,
};

/** The record's fields, whichever release has written it. */
export function fieldsOf({ kind, message, fields }: AuditRecord): RecordFields {
  const found = fields === undefined ? PATTERNS[kind]?.exec(message)?.groups : undefined;
  if (found === undefined) return fields ?? {};
  const { node, silent, paused, ...rest } = found;
  const named = Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined));
  if (kind === "member") return { ...named, result: "called_off", node: Number(node) };
  if (kind === "witness") return { ...named, result: silent ? "silent" : paused ? "paused" : "reporting" };
  return kind === "observation" ? { result: "unknown", ...named } : named;
}

export function isDrill(state: Pick<State, "logVersion">, { cause, kind, reason }: Plan): boolean {
  if (logVersionOf(state) >= FIELDS_VERSION) return cause === "drill";
  return kind === "switchover" && reason.startsWith("drill, move ");
}

/** The check that a `no_verdict` or `service_certificate` fault is about. */
export function targetOf({ target, message }: Fault): string {
  return target ?? /^[^\s:]*/.exec(message)?.[0] ?? "";
}

/** Whether a `served` notice only says that whatever saw the outage has been removed. */
export function isUnchecked({ cause, text = "" }: Partial<Notice>): boolean {
  return cause === undefined ? /^\S+ no longer has /.test(text) : cause === "unchecked";
}
