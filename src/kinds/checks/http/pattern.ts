/**
 * Finds what makes `expectBody.matches` patterns slow on long pages, and removes it where that changes nothing.
 */
import { createContext, Script } from "node:vm";
import { BODY_MAX, MATCH_TIMEOUT_MS } from "../../../io/limits/probes.js";

/** A class of characters, repeated, at the start of a pattern. */
const FIRST_LOOP = /^(\.|\\[dDsSwW]|\[(?:[^\]\\]|\\.)+\])([*+])\??/u;

/**
 * A pattern that is found in just the same texts. `.*ready` is found where `ready` is, but tries each character of a
 * long line as the start of a match that runs to the line's end: a page of 64 KiB without `ready` takes seconds.
 */
export function withoutFirstLoop(pattern: string): string {
  let rest = pattern;
  for (;;) {
    const [loop, one, sign] = FIRST_LOOP.exec(rest) ?? [];
    if (loop === undefined) return rest;
    rest = rest.slice(loop.length);
    if (sign === "+") return `${one}${rest}`;
  }
}

/** Long lines as pages have them: most patterns that are slow anywhere are slow on one of these. */
const LONG_LINES: Readonly<Record<string, string>> = {
  "one long word": "x".repeat(BODY_MAX),
  blanks: " ".repeat(BODY_MAX),
  words: "all is well ".repeat(BODY_MAX / 12),
  "HTML without line breaks": '<p class="a">all is well</p>'.repeat(BODY_MAX / 28),
};

/**
 * The kind of line on which a probe with this pattern would fail for want of time; null: none was found. Takes some
 * milliseconds for a sound pattern, half a second for another: it is for processes that have nothing else to do.
 */
export function slowLine(pattern: string): string | null {
  const regExp = new RegExp(withoutFirstLoop(pattern), "u");
  const script = new Script("regExp.test(line)");
  const isSlow = (line: string): boolean => {
    try {
      script.runInContext(createContext({ regExp, line }), { timeout: MATCH_TIMEOUT_MS });
      return false;
    } catch {
      return true;
    }
  };
  // Once may be this machine's fault.
  const found = Object.entries(LONG_LINES).find(([, line]) => isSlow(line) && isSlow(line));
  return found?.[0] ?? null;
}
