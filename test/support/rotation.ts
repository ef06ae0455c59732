/**
 * What a long run can vary.
 *
 * `TEST_SEED` chooses random faults and inputs; `.ci/long` gives a fixed one, unless it searches.
 * `TEST_ALL=1` plays the ordeals at their full size.
 */
const given = process.env["TEST_SEED"] || "1";
if (!/^\d{1,9}$/.test(given))
  throw new Error(`TEST_SEED is "${given}": set it to a whole number of up to nine digits`);

export const TEST_SEED: number = Number(given);

export const PLAYS_ALL: boolean = process.env["TEST_ALL"] === "1";
