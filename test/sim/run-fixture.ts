/** Plants a bug in the witness for the length of one call. */
import type { Input } from "../../src/core/witness/contract.js";
import { Witness } from "../../src/core/witness/witness.js";

/** Plays with a bug in the core: `bug` is called before each step of a witness. */
export function withBug<T>(bug: (self: Witness, input: Input | undefined) => void, play: () => T): T {
  const { step } = Witness.prototype;
  Witness.prototype.step = function (...inputs: Input[]) {
    bug(this, inputs[0]);
    return step.apply(this, inputs);
  };
  try {
    return play();
  } finally {
    Witness.prototype.step = step;
  }
}
