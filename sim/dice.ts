/**
 * Named random number generators. Each purpose has its own, derived from the seed and a name. An extra draw in one does
 * not affect any other, so removing a fault from a plan leaves the rest of the run the same.
 */
import { nextBelow, nextFraction, type RandomState, randomState } from "../src/core/base/random.js";

export class Dice {
  readonly #state: RandomState;

  constructor(seed: number, purpose: string) {
    this.#state = randomState(seed, purpose);
  }

  /** An integer from `least` to `most`, inclusive. */
  between(least: number, most: number): number {
    return most <= least ? least : least + nextBelow(this.#state, most - least + 1);
  }

  /** True with probability `share`. */
  chance(share: number): boolean {
    return share > 0 && nextFraction(this.#state) < share;
  }

  pick<T>(from: readonly T[]): T {
    const picked = from[nextBelow(this.#state, Math.max(1, from.length))];
    if (picked === undefined) throw new Error("nothing to pick from");
    return picked;
  }

  /** Log-uniform from `least` to `most`, so that short times are as likely as long ones. */
  spread(least: number, most: number): number {
    return Math.round(least * (most / least) ** nextFraction(this.#state));
  }

  /** A shuffled copy. */
  shuffled<T>(from: readonly T[]): T[] {
    const left = [...from];
    return from.flatMap(() => left.splice(nextBelow(this.#state, left.length), 1));
  }
}
