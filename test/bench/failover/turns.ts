/** The faults, and how the contestants take turns at them, so that a noisy minute hits all alike. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { other, type Phases } from "../../e2e/harness/tickets/acts.js";
import { HOST, type HostName } from "../../e2e/harness/tickets/network.js";
import { clockMs, FROM_WALL_MS } from "../../e2e/harness/tickets/watched.js";
import { until } from "../../support/until.js";
import type { Contestant } from "./contestant.js";

export const CASES = ["serviceKilled", "siteIsolated", "leadersSiteIsolated", "switchover"] as const;
export type Case = (typeof CASES)[number];

/** How often a client connects. Any faster, and it would take CPU time from what it measures. Unit: ms. */
export const CLIENT_MS = { inTurn: 5, atRest: 100 } as const;
/** How long a turn lasts after the move: an old host that still serves shows, and the plan ends. Unit: ms. */
const LINGER_MS = 250;

/** Unit: ms. */
export interface Round {
  /** From the fault or the request until the other host answers the client. */
  readonly tookMs: number;
  /** The client's longest time without an answer. */
  readonly outageMs: number;
  /** The figure that is compared: `tookMs`, or for a planned move the gap between the two hosts' answers. */
  readonly figureMs: number;
  /** They add up to the figure. */
  readonly phases: Phases | null;
  /** Counted up to the next fault, so that it includes the old host's return. */
  readonly overlapMs: number;
}

interface Turn {
  readonly from: HostName;
  readonly faultMs: number;
  /** When the figure begins. */
  readonly startMs: number;
  readonly servedMs: number;
}

function isCut(name: Case): boolean {
  return name === "siteIsolated" || name === "leadersSiteIsolated";
}

function primaryOf({ watched }: Contestant): HostName {
  return (watched.answers.at(-1)?.from ?? assert.fail("nobody has served")) as HostName;
}

async function prepare(one: Contestant, name: Case): Promise<void> {
  await one.calm();
  await one.lead?.(name === "leadersSiteIsolated" ? primaryOf(one) : "c");
}

/** `share`: where in the period of the contestant's timers the fault comes, from 0 to 1. */
async function playTurn(one: Contestant, name: Case, share: number): Promise<Turn> {
  const { watched, periodMs } = one;
  watched.pace(CLIENT_MS.inTurn);
  await sleep(50 + periodMs - ((clockMs() + share * periodMs) % periodMs));
  const from = primaryOf(one);
  const beforeMs = clockMs();
  if (name === "serviceKilled") await one.killService(from);
  else if (name === "switchover") await one.moveFrom(from);
  else watched.network.lab.isolate(HOST[from]);
  // Starting `nft` is the benchmark's own cost.
  const doneMs = isCut(name) ? clockMs() : beforeMs;
  const { atMs: servedMs } = await watched.served(other(from), beforeMs);
  const faultMs = Math.min(doneMs, servedMs);
  watched.pace(CLIENT_MS.atRest);
  await sleep(LINGER_MS);
  // Pings that are never answered would show no overlap either.
  await until(
    "the new host answers pings",
    () => (watched.kernels[other(from)].at(-1)?.atMs ?? 0) > beforeMs,
  );
  const lastMs = watched.answers.findLast(({ atMs }) => atMs < servedMs)?.atMs ?? faultMs;
  const moments = {
    [name]: faultMs,
    [`last answer of ${from}`]: lastMs,
    [`first answer of ${other(from)}`]: servedMs,
  };
  for (const [msg, atMs] of Object.entries(moments)) {
    const line = { level: "info", time: new Date(atMs - FROM_WALL_MS), event: "bench", msg };
    appendFileSync(join(one.directory, "bench.log"), `${JSON.stringify(line)}\n`);
  }
  return { from, faultMs, startMs: name === "switchover" ? lastMs : faultMs, servedMs };
}

async function roundsOf(one: Contestant, turns: readonly Turn[]): Promise<Round[]> {
  await one.calm();
  const rounds: Round[] = [];
  for (const [i, { faultMs, startMs, servedMs }] of turns.entries())
    rounds.push({
      tookMs: Math.round(servedMs - faultMs),
      outageMs: one.watched.outageMs({ fromMs: Math.min(faultMs, startMs), toMs: servedMs }),
      figureMs: Math.round(servedMs - startMs),
      phases: (await one.phases?.(faultMs, { fromMs: startMs, toMs: servedMs })) ?? null,
      overlapMs: one.watched.overlapMs({ fromMs: faultMs, toMs: turns[i + 1]?.faultMs ?? clockMs() }),
    });
  return rounds;
}

/** Plays one case `count` times with each contestant; gives the rounds by its name. */
export async function playCase(
  name: Case,
  contestants: readonly (readonly [string, Contestant])[],
  count: number,
  say: (line: string) => void,
): Promise<[string, Round[]][]> {
  const all = contestants.map(([label, one]) => ({ label, one, turns: [] as Turn[] }));
  const offset = Math.random();
  for (let round = 1; round <= count; round++) {
    // Steps of the golden ratio cover the period evenly, however few the rounds.
    const share = (offset + round * 0.618) % 1;
    if (isCut(name)) {
      // These take seconds, mostly spent waiting, so one contestant may recover during the next one's turn.
      for (const { one, turns } of all) {
        await prepare(one, name);
        turns.push(await playTurn(one, name, share));
        one.watched.network.lab.heal();
      }
    } else {
      await Promise.all(all.map(({ one }) => prepare(one, name)));
      for (const { one, turns } of round % 2 === 1 ? all : all.toReversed())
        turns.push(await playTurn(one, name, share));
    }
    const figures: string[] = [];
    for (const { label, one, turns } of all) {
      const { from, startMs, servedMs } = turns.at(-1) ?? assert.fail();
      if (name === "serviceKilled") one.startService(from);
      figures.push(`${label} ${Math.round(servedMs - startMs)} ms`);
    }
    say(`${name}, round ${round}: ${figures.join(", ")}`);
  }
  return Promise.all(all.map(async ({ label, one, turns }) => [label, await roundsOf(one, turns)]));
}
