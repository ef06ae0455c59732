/** The facts of records and plans from before log version 16, which only their sentences have. */
import { FIELDS_VERSION, logVersionOf } from "./log/log-version.js";
import type { AuditKind, AuditRecord, RecordFields } from "./record.js";
import type { Plan, State } from "./state.js";

const PATTERNS: Partial<Record<AuditKind, RegExp>> = {
  observation:
    /^site (?<site>\S+) of \S+: target (?<target>.+?) (?:seen (?<result>up|down)|no longer judged) by (?<witness>\S+) \((?<text>.*)\)$/s,
  witness: /^witness (?<witness>\S+) (?:(?<silent>is not heard of)|(?<paused>.*abstains)|is heard|judges)/,
  decision: /^(?<code>\w+) of \S+ (?:from (?<from>\S+) )?to (?<site>\S+),/,
  step_finished: /\): \w+ (?<result>done|failed|unknown)(?: \[(?<code>\w+)\])?: (?<text>.*)/s,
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
