/**
 * Brings the logged reason of a check that stays down up to date.
 *
 * Each rewrite doubles the pause before the next, so a text that changes with every probe costs a few dozen entries per
 * outage. Only the text is replaced: decisions depend on whether the target first refused or fell silent.
 */
import type { LogIndex } from "../../base/ids.js";
import type { TargetKey } from "../../model/config.js";
import { type GroupView, isSameOpinion, type Observation } from "../../model/observation.js";
import type { WitnessRecord } from "../../model/state.js";

const SCAN_EVERY_MS = 1000;
/** New numbers have their own, slower pace, so that they do not delay new words. */
const FIRST_PAUSE_MS = { words: 500, numbers: 5000 };

type Change = keyof typeof FIRST_PAUSE_MS;

interface Pace extends Record<Change, { readonly dueMs: number; readonly pauseMs: number }> {
  /** The entry that marked the target down. */
  readonly index: LogIndex;
}

/** For the view of one witness. */
export class NewReasons {
  #paces = new Map<TargetKey, Pace>();
  #scanAtMonoMs = 0;

  /** At most `max` observations to write now. */
  takeDue(record: WitnessRecord, groups: Iterable<GroupView>, monoMs: number, max: number): Observation[] {
    if (monoMs < this.#scanAtMonoMs) return [];
    this.#scanAtMonoMs = monoMs + SCAN_EVERY_MS;
    const after = (pauseMs: number): Pace[Change] => ({ dueMs: monoMs + pauseMs, pauseMs });
    const before = this.#paces;
    this.#paces = new Map();
    const due: Observation[] = [];
    for (const { observations } of groups)
      for (const seen of observations) {
        const logged = seen.opinion === "down" ? record.observations[seen.target] : undefined;
        if (logged === undefined || !isSameOpinion(logged, seen)) continue;
        const { index, evidence } = logged;
        const known = before.get(seen.target);
        const { words, numbers } = FIRST_PAUSE_MS;
        const pace = known?.index === index ? known : { index, words: after(words), numbers: after(numbers) };
        this.#paces.set(seen.target, pace);
        const { text } = seen.evidence;
        const change = changeOf(evidence.text, text);
        if (change === null || monoMs < pace[change].dueMs || due.length >= max) continue;
        pace[change] = after(2 * pace[change].pauseMs);
        due.push({ ...seen, evidence: { ...evidence, text } });
      }
    return due;
  }
}

function changeOf(before: string, after: string): Change | null {
  if (before === after) return null;
  return before.replace(/[\d.]+/g, "") === after.replace(/[\d.]+/g, "") ? "numbers" : "words";
}
