/**
 * The only file that may depend on the wording of Pointsman's own messages. Stored history and processes of older
 * releases supply a sentence and nothing else, so these patterns recover the facts from it, or shorten it for display.
 *
 * New code puts its facts in fields beside the sentence. test/project/wording.test.ts enforces that, and
 * legacy-text.test.ts checks each pattern against the code that writes the sentence.
 * The dashboard's page loads this file, so it imports only types.
 */
import type { Fault, Obstacle } from "./readiness.js";

// Faults and obstacles

/** Whether a managed name lacks the primary's records. Other foreign changes only block the next switch. */
export function isMisdirected({ code, message, isMisdirected }: Obstacle): boolean {
  if (isMisdirected === true || code === "names_differ") return true;
  // A long list of records is truncated before the word "expected".
  return code === "foreign_change" && /^\S+ has (?!\S+ records, ).*(, expected |\.\.\.$)/.test(message);
}

export function isNoVerdictOn(check: string, { code, target, message }: Fault): boolean {
  return code === "no_verdict" && (target === undefined ? message.startsWith(`${check} `) : target === check);
}

/** The check that a `service_certificate` fault is about. */
export function certificateTarget({ target, message }: Fault): string {
  return target ?? message.split(": ")[0] ?? "";
}
