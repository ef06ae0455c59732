/** Makes untrusted text (errors of a service, output of a hook) safe to print on a terminal. */

import { redact } from "./redact.js";

/** Control characters, line separators, and bidirectional formatting characters. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu;

/**
 * One line without control characters: an escape sequence could rewrite the screen, and a second line could look like
 * one of ours. A line break becomes a space, together with the whitespace around it.
 */
export function printableLine(text: string): string {
  return text
    .replace(/\s+/g, (blanks) => (/[\r\n]/.test(blanks) ? " " : blanks))
    .replace(UNPRINTABLE, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Untrusted text as one harmless line: no secrets or control characters, and at most `max` characters. */
export function oneLine(text: string, max = 200): string {
  const start = text.slice(0, 10 * max);
  const line = redact(start)
    .replace(/[\p{Cc}\p{Cf}\s]+/gu, " ")
    .trim();
  if (line.length <= max && start.length === text.length) return line;
  // Half a character (a lone surrogate) would come back from the log as a different character.
  return `${line.slice(0, max - 1).replace(/[\ud800-\udbff]$/, "")}…`;
}
