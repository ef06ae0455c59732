/** One variable sets the length of every seed loop and property test: `TEST_SCALE`, which `.ci/long` sets to 1. */
const given = process.env["TEST_SCALE"] || "0.1";
const SCALE = Number(given);
if (!Number.isFinite(SCALE) || SCALE <= 0)
  throw new Error(
    `TEST_SCALE is "${given}": set it to a positive number, such as 1 for the full number of runs`,
  );

/** The share of `full` runs to make now; never fewer than `minimum`. */
export const scaled = (full: number, minimum = 1): number => Math.max(minimum, Math.floor(full * SCALE));
