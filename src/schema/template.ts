/** Names an unfilled template as the cause of an error. It never makes a valid value invalid. */
import { isObject } from "../core/model/log/shape.js";
import { type Finding, type ProblemCode, UNFILLED_TEMPLATE } from "./problem.js";

/** `$HOST`, `${HOST}`, `{{ host }}`, `<HOST>`, and the start of `{% if %}`, `$(command)` or a command in backticks. */
export const TEMPLATE_VARIABLE =
  /\$\{?[A-Z_][A-Z\d_]+|\$\{\w+\}|\{\{[^{}]{1,200}\}\}|<[A-Za-z][\w -]{1,40}>|\{%|\$\(|`[\w/. ]/;

const WORD_WITH_TEMPLATE =
  /(?<![^\s,[])[^\s,[]*?(\{\{.*?\}\}|\{%.*?(%\}|$)|\$\((\([^()\n]*\)|[^()\n])*\)|`[^`\n]+`)/gm;
/** How far template syntax is looked for on either side. Unit: characters. */
const REACH = 200;

/** Whether the offset lies in a word with template syntax, which YAML may have split at a comma, colon or quote. */
export function isInTemplate(text: string, offset: number): boolean {
  const at = Math.min(offset, REACH);
  const words = text.slice(offset - at, offset + REACH).matchAll(WORD_WITH_TEMPLATE);
  return [...words].some(({ index, 0: word }) => at >= index && at < index + word.length);
}

const CAUSED: readonly ProblemCode[] = ["invalid", "empty", "unknown_key", "unknown_reference"];

/**
 * The finding, reworded if template syntax caused it. `value`: what is written at its path. `isInside`: its key or list
 * item begins within template syntax.
 */
export function blameTemplate(finding: Finding, value: unknown, isInside: boolean): Finding {
  const isKey = finding.code === "unknown_key" || finding.about === "key";
  // Keep warnings that the template did not cause.
  if (finding.wasAccepted && finding.about !== "command") return finding;
  if (!CAUSED.includes(finding.code)) return finding;
  if (!isInside && !isCause(finding.about, isKey ? finding.path.at(-1) : value)) return finding;
  const [message, remedy] = UNFILLED_TEMPLATE;
  return { ...finding, message: isKey ? `the key ${message}` : message, remedy };
}

function isCause(about: Finding["about"], value: unknown): boolean {
  if (typeof value !== "string") {
    const command = isObject(value) ? value["command"] : value;
    return about === "command" && Array.isArray(command) && isCause(about, command[0]);
  }
  // `secretEnv: $KEY` means the variable's name.
  if (about === "variable") return value.startsWith("$(");
  const at = value.search(TEMPLATE_VARIABLE);
  // `exec: kill $(cat pid)` would be wrong even if it were filled in.
  return at >= 0 && !((about === "command" || about === "collection") && value.slice(0, at).includes(" "));
}
