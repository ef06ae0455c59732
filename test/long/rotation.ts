/** The order in which the jobs outside the core take their turns. It needs no knowledge of what a job costs. */
import { nextFraction, type RandomState, randomState } from "../../src/core/base/random.js";
import type { Job } from "./job.js";

/** A distinct job's turn comes so many times as often as a repeat's. */
const REPEAT_RARITY = 5;

function sortedBy<T>(items: readonly T[], keyOf: (item: T, at: number) => number): T[] {
  const keyed = items.map((item, at) => ({ item, key: keyOf(item, at) }));
  return keyed.sort((one, other) => one.key - other.key).map(({ item }) => item);
}

/** Shuffles the jobs, and gives them evenly spaced places between 0 and `end`. */
function spread(jobs: readonly Job[], end: number, random: RandomState): [Job, number][] {
  const offset = nextFraction(random);
  const shuffled = sortedBy(jobs, () => nextFraction(random));
  return shuffled.map((job, at) => [job, (end * (at + offset)) / jobs.length]);
}

/** Wherever the budget cuts this order, each stage has had the same share of its jobs played. */
export function rotation(jobs: readonly Job[], seed: number): Job[] {
  const random = randomState(seed, "rotation");
  const placed = [...new Set(jobs.map(({ stage }) => stage))].flatMap((stage) => {
    const own = jobs.filter((job) => job.stage === stage);
    const [distinct, repeats] = [own.filter((job) => !job.isRepeat), own.filter((job) => job.isRepeat)];
    return [...spread(distinct, 1, random), ...spread(repeats, REPEAT_RARITY, random)];
  });
  return sortedBy(placed, ([, place]) => place).map(([job]) => job);
}
