/**
 * Tracks the leader's proposals that are not yet applied, so that each is written to the log only once.
 *
 * Each of the leader's tasks has a key ("plan shop", "observe w-b"). While a proposal with that key is pending, no
 * second one is made. Once its index is applied, whichever command ended up there, the key is released and the task
 * re-examines the state. All keys are released when the leadership ends: a new leader starts from the state alone.
 */
import type { LogIndex } from "../../base/ids.js";

/** Pending while an operator's write is. */
export const ANY_REQUEST = "any request";
/** Pending while a plan has been proposed that the state does not show yet. */
export const ANY_DECISION = "any decision";

export class Proposals {
  readonly #indexByKey = new Map<string, LogIndex>();

  has(key: string): boolean {
    return this.#indexByKey.has(key);
  }

  add(key: string, index: LogIndex): void {
    // Moves the key to the end if it is already present.
    this.#indexByKey.delete(key);
    this.#indexByKey.set(key, index);
  }

  onApplied(index: LogIndex): void {
    // Indexes grow in the order of the proposals, so the first later one ends the search.
    for (const [key, at] of this.#indexByKey) {
      if (at > index) return;
      this.#indexByKey.delete(key);
    }
  }

  clear(): void {
    this.#indexByKey.clear();
  }

  get size(): number {
    return this.#indexByKey.size;
  }
}
