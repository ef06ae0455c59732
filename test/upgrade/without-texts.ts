/** Wording is not state: a build that replays an entry words its records in its own way. */

/** The keys under which the state machine stores sentences of its own. */
const TEXTS = ["message", "text", "detail", "holdReason", "endReason"];

export function withoutTexts(state: unknown): unknown {
  return JSON.parse(JSON.stringify(state, (key, value) => (TEXTS.includes(key) ? typeof value : value)));
}
