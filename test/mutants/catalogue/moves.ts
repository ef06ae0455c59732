/** Of family P: the moves that each group keeps. */
import { type Mutant, stateMachine } from "../mutant.js";

const BREAKS = "S7 MovesAreKept";

export const MOVES: readonly Mutant[] = [
  {
    id: "P80",
    what: "a move takes the place of the one before it",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("moves", "last?.epoch === plan.epoch ? last : null", "last")],
  },
  {
    id: "P81",
    what: "a switch that did not succeed is not kept among the moves",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("moves", 'plan.status === "running"', 'plan.status !== "done"')],
  },
];
