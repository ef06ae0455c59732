/**
 * Where a mutant is hunted: in the whole system under the simulator, and in Raft alone, whose random histories are a
 * hundred times cheaper and see the state of members, not only their messages.
 */
import { runSimulation } from "../../sim/run.js";
import { InvariantError } from "../../src/core/base/assert.js";
import { nextBelow, type RandomState, randomState } from "../../src/core/base/random.js";
import { converge, play, WEIGHTS } from "../core/raft/histories.js";
import { MEMBERS_WEIGHTS, playMembers } from "../core/raft/histories-members.js";
import { drawSteps } from "../core/raft/swarm.js";

/** What tripped. */
export interface Found {
  readonly seed: number;
  readonly checker: string;
  readonly what: string;
  /** Virtual milliseconds in the system; a history of Raft alone has no time: 0. */
  readonly atMs: number;
}

export type ArenaName = "system" | "raft";

/** Plays one run; null: every promise was kept. */
export const ARENAS: Readonly<Record<ArenaName, (seed: number) => Found | null>> = {
  system: (seed) => {
    const { violation } = runSimulation({ seed });
    return violation === null ? null : { seed, ...violation };
  },
  raft: (seed) => {
    const random = randomState(seed, "history");
    const isPlain = seed % 2 === 0;
    const steps = drawSteps(isPlain ? WEIGHTS : MEMBERS_WEIGHTS, random, 500);
    try {
      if (isPlain) {
        const run = play(3 + nextBelow(random, 3), optionsOf(random), steps, false);
        converge(run, nextBelow(random, 2) === 0 ? null : 1 + nextBelow(random, 3));
      } else playMembers(optionsOf(random), steps, { changes: 0, snapshots: 0, installs: 0 });
      return null;
    } catch (error) {
      return { seed, atMs: 0, ...told(error) };
    }
  },
};

function optionsOf(random: RandomState) {
  const pick = (...from: readonly number[]): number => from[nextBelow(random, from.length)] ?? 0;
  return {
    preVote: pick(0, 1) === 1,
    checkQuorum: pick(0, 1) === 1,
    asyncStorageWrites: pick(0, 1, 1, 1) === 1,
    maxInflightMsgs: pick(0, 1, 3),
    maxSizePerMsg: pick(0, 1, 40),
    maxCommittedSizePerReady: pick(0, 20),
    seed: nextBelow(random, 2 ** 31),
  };
}

function told(error: unknown): Pick<Found, "checker" | "what"> {
  const what = error instanceof Error ? error.message : String(error);
  const checker = /^I\d+( \w+)?/.exec(what)?.[0];
  if (checker !== undefined) return { checker, what };
  // The checks at the end of a history report failures in their own wording.
  return { checker: error instanceof InvariantError ? "I20 NoThrow" : "I17 Convergence", what };
}
