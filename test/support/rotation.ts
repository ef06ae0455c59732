/**
 * What a long run varies. `.ci/long` derives `TEST_SEED` from the commit's hash, so each commit plays other cases and
 * faults, and a repeat plays the same. `TEST_ALL=1` plays the cases that otherwise take turns.
 */
const given = process.env["TEST_SEED"] || "1";
if (!/^\d{1,9}$/.test(given))
  throw new Error(`TEST_SEED is "${given}": set it to a whole number of up to nine digits`);

export const TEST_SEED: number = Number(given);

export const PLAYS_ALL: boolean = process.env["TEST_ALL"] === "1";
