/**
 * Finds what makes `expectBody.matches` patterns slow on long pages, and removes it where that changes nothing.
 */
import { createContext, Script } from "node:vm";
import { BODY_MAX, MATCH_TIMEOUT_MS } from "../../../io/limits/probes.js";

/** A class of characters, repeated, at the start of a pattern. */
const LEADING_REPETITION = /^(\.|\\[dDsSwW]|\[(?:[^\]\\]|\\.)+\])([*+])\??/u;

/**
 * An equivalent pattern. `.*ready` matches wherever `ready` does, but tries each character of a
 * long line as the start of a match that runs to the line's end: a page of 64 KiB without `ready` takes seconds.
 */
export function stripLeadingRepetition(pattern: string): string {
  let rest = pattern;
  for (;;) {
    const [loop, one, sign] = LEADING_REPETITION.exec(rest) ?? [];
    if (loop === undefined) return rest;
    rest = rest.slice(loop.length);
    if (sign === "+") return `${one}${rest}`;
  }
}

/** Long lines typical of real pages: most slow patterns are slow on one of these. */
const LONG_LINES: Readonly<Record<string, string>> = {
  "one long word": "x".repeat(BODY_MAX),
  blanks: " ".repeat(BODY_MAX),
  words: "all is well ".repeat(BODY_MAX / 12),
  "HTML without line breaks": '<p class="a">all is well</p>'.repeat(BODY_MAX / 28),
};

/**
 * The kind of line on which a probe with this pattern would time out; null: none was found. Takes some
 * milliseconds for a good pattern and half a second for a slow one, so it is only for otherwise idle processes.
 */
export function findSlowInput(pattern: string): string | null {
  const regExp = new RegExp(stripLeadingRepetition(pattern), "u");
  const script = new Script("regExp.test(line)");
  const isSlow = (line: string): boolean => {
    try {
      script.runInContext(createContext({ regExp, line }), { timeout: MATCH_TIMEOUT_MS });
      return false;
    } catch {
      return true;
    }
  };
  // A single slow run may be this machine's fault.
  const found = Object.entries(LONG_LINES).find(([, line]) => isSlow(line) && isSlow(line));
  return found?.[0] ?? null;
}
