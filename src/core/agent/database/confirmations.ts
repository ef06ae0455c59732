/**
 * Compares a standby with what the source says that it has confirmed (docs/internals/protocol.md, C9). Only the
 * standby's own agent knows which of two readings is the later one.
 */
import type { DataFacts } from "../../model/database/data.js";

/**
 * The positions of a kind that counts transactions can be too low on an intact server, so its driver asks for the
 * comparison by leaving out the history of a restored standby.
 */
export function isShortOf({ position, history }: DataFacts, confirmed: number): boolean {
  return history?.isCounted !== true && position < confirmed;
}

export class Confirmations {
  /** As known at the last two readings. Readings can overlap, so only the first is surely older than the next one. */
  #positions: readonly [number, number] = [0, 0];
  /** Another server has confirmed in its name, or it has lost what it had. */
  areDisputed = false;

  onRead(facts: DataFacts, confirmed: number): void {
    const [earlier, last] = this.#positions;
    this.#positions = [last, confirmed];
    if (facts.role === "unknown") return;
    this.areDisputed = facts.role === "standby" && isShortOf(facts, Math.min(earlier, confirmed));
  }
}
