/**
 * State machine safety (I7, I16): two witnesses that applied the same index have byte-identical states, whether they
 * got there entry by entry or from a snapshot, and use the same Raft configuration (I13); and no witness undoes what it
 * applied.
 *
 * States share unchanged parts, so each part is serialized once and a state is stored as a list of part numbers.
 */
import type { State, WitnessRecord } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "I7 StateMachineSafety";

/** Returns a function to call when the cluster is restored, since log indexes may then repeat. */
export function watchStates(world: World): () => void {
  const votersAt = new Map<number, string>();
  const stateAt = new Map<number, readonly number[]>();
  const texts = new Texts();
  const appliedBy = new Map<Process, { readonly incarnation: number; readonly index: number }>();

  const checkVoters = ({ id, witness }: Process, index: number): void => {
    const voters = JSON.stringify(witness?.context.raft.configuration);
    const others = votersAt.get(index) ?? voters;
    votersAt.set(index, others);
    if (voters !== others)
      throw new Violation(
        "I13 ConfigOfLog",
        `${id} has the voters ${voters} at ${index}, the others have ${others}`,
      );
  };

  world.watch({
    onState: (process) => {
      const state = process.witness?.state;
      if (state === undefined) return;
      const { incarnation } = process;
      const { appliedIndex: index } = state;
      const before = appliedBy.get(process);
      if (before?.incarnation === incarnation && before.index === index) return;
      if (before?.incarnation === incarnation && index < before.index)
        throw new Violation(NAME, `${process.id} went back from index ${before.index} to ${index}`);
      appliedBy.set(process, { incarnation, index });
      const parts = texts.ofState(state);
      // Until the log names the first members, each witness uses its own configuration.
      if (state.members.length > 0) checkVoters(process, index);
      const known = stateAt.get(index) ?? parts;
      stateAt.set(index, known);
      const at = parts.findIndex((part, place) => part !== known[place]);
      if (at >= 0)
        throw new Violation(
          NAME,
          `${process.id} differs at ${index}:\n${texts.of(known[at])}\n${texts.of(parts[at])}`,
        );
    },
  });
  return () => {
    votersAt.clear();
    stateAt.clear();
  };
}

/** Gives equal texts the same number. */
class Texts {
  readonly #numbers = new Map<string, number>();
  readonly #parts = new WeakMap<object, number>();

  of(number: number | undefined): string {
    return [...this.#numbers.keys()][number ?? -1] ?? "nothing";
  }

  ofState({ config, history, groups, witnesses, members, sessions, ...rest }: State): readonly number[] {
    const [allGroups, records] = [Object.values(groups), Object.values(witnesses)];
    // Records of the history are compared one by one elsewhere (audit.ts).
    const sizes = [config?.version, history.length, allGroups.length, records.length];
    return [
      this.#numberOf(JSON.stringify([rest, sizes])),
      ...[members, sessions, ...allGroups].map((part) => this.#ofPart(part)),
      ...records.map((record) => this.#ofPart(record, () => this.#recordText(record))),
    ];
  }

  #recordText({ observations, ...rest }: WitnessRecord): string {
    const seen = Object.entries(observations).map(([target, one]) =>
      this.#ofPart(one, () => JSON.stringify([target, one])),
    );
    return JSON.stringify([rest, seen]);
  }

  /** For immutable parts. */
  #ofPart(part: object, text = (): string => JSON.stringify(part)): number {
    const known = this.#parts.get(part);
    if (known !== undefined) return known;
    const number = this.#numberOf(text());
    this.#parts.set(part, number);
    return number;
  }

  #numberOf(text: string): number {
    const number = this.#numbers.get(text) ?? this.#numbers.size;
    this.#numbers.set(text, number);
    return number;
  }
}
