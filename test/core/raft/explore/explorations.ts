/**
 * The explorations that `npm run prove -- explore` goes through.
 *
 * Wide bounds for every kind of step would never be finished, so each exploration has wide bounds for a few kinds and
 * narrow ones for the others. Known bugs of Raft need little: 23 that SandTable found in 8 systems took 8 to 41 steps,
 * three members, and three or four timeouts at most. The first explorations end within seconds.
 */
import { DEFAULTS, type Settings } from "./run.js";

/** One exploration. */
export interface Exploration {
  readonly name: string;
  readonly settings: Settings;
}

const within = (name: string, settings: Partial<Settings>): Exploration => ({
  name,
  settings: { ...DEFAULTS, ...settings },
});

/** In this order. */
export const EXPLORATIONS: readonly Exploration[] = [
  within("three elections", { timeouts: 3, proposals: 0 }),
  within("elections and a crash", { proposals: 0, crashes: 1, lags: 3, duplicates: 1 }),
  within("elections with pre-vote", { preVote: true, proposals: 0, crashes: 1, duplicates: 1 }),
  within("crash of a leader", { from: "led", timeouts: 1, crashes: 1, entriesPerAppend: 1 }),
  within("change of leader", { from: "led", timeouts: 2 }),
  within("late messages", { from: "led", timeouts: 1, proposals: 2, heartbeats: 1, duplicates: "any" }),
  within("slow disks", { from: "led", timeouts: 1, crashes: 1, lags: 4 }),
  within("change of leader with pre-vote", { from: "led", preVote: true, timeouts: 2, crashes: 1 }),
  within("long tails", {
    from: "led",
    timeouts: 2,
    proposals: 3,
    crashes: 1,
    entriesPerAppend: 1,
    applyApart: true,
  }),
  within("change of members", {
    from: "led",
    spares: 1,
    timeouts: 1,
    proposals: 0,
    changes: 2,
    applyApart: true,
  }),
  within("learners", { from: "led", spares: 1, timeouts: 0, changes: 1 }),
  within("change of members and leaders", {
    from: "led",
    members: 4,
    spares: 1,
    timeouts: 1,
    changes: 2,
    proposals: 0,
  }),
  within("late snapshots", {
    from: "led",
    timeouts: 0,
    proposals: 2,
    snapshots: 1,
    duplicates: 1,
    entriesPerAppend: 1,
  }),
];
