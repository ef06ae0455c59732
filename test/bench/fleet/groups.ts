/** What each group of the benchmark has to itself, by its number from 0. */

/** As many as the segment has free addresses. */
export const GROUPS_MAX = 240;

export const nameOf = (group: number): string => `g${group}`;
export const addressOf = (group: number): string => `10.60.0.${10 + group}`;
export const portOf = (group: number): number => 9000 + group;
