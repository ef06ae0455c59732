/** What an operator does to the machines in an ordinary year. The plan draws the kinds, and the run the machines. */
import type { Dice } from "../dice.js";

/** Each kind, and how often it is drawn. */
const WEIGHTS = {
  "add agent": 4,
  "remove agent": 3,
  "replace agent": 4,
  "add site": 1,
  "remove site": 1,
  "replace site": 1,
  /** It stays off until it takes over, or the year ends. */
  "lose witness": 3,
  reinstall: 1,
  "restore agent": 2,
  clone: 3,
  "restore witnesses": 2,
  takeover: 3,
  "two takeovers": 2,
  switchover: 1,
  /** These two may be undone at once, or only after further acts. */
  "remove group": 4,
  leave: 4,
  /** Ends what the two have left unfinished: by a rollback, or by `add` and `enable`. */
  "bring back": 2,
} as const;

export type ActKind = keyof typeof WEIGHTS;
export const ACT_KINDS = Object.keys(WEIGHTS) as readonly ActKind[];

export interface Act {
  readonly kind: ActKind;
  /** Seeds the act's own choices, so that removing one act leaves the others much the same. */
  readonly choice: number;
}

export function drawActs(dice: Dice): Act[] {
  const kinds = ACT_KINDS.flatMap((kind) => Array.from({ length: WEIGHTS[kind] }, () => kind));
  const drawn = Array.from({ length: dice.between(2, 5) }, () => dice.pick(kinds));
  // A witness that has missed the changes is the worst one to take over.
  const around: ActKind[] = dice.chance(0.2) ? ["lose witness", ...drawn.slice(0, 3), "takeover"] : drawn;
  return around.map((kind) => ({ kind, choice: dice.between(1, 1e9) }));
}
