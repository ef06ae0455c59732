/**
 * Whether lossy lines alone move a group: the defaults with `confirm: 300ms`, an address under a lease, and a client.
 * Two clusters run side by side, and the loss begins suddenly on lines that were clean.
 *
 *   single   each packet between two sites is lost with that probability
 *   bursts   each of the three lines loses everything for that share of the time, by itself, for 0.2 to 2 s at a time
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Dice } from "../../sim/dice.js";
import { type SceneOptions, type TicketsScene, withTickets } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import type { NetLab } from "../support/netns.js";
import { keepLogs } from "./failover/contestant.js";

const BURST_MS = [200, 2000] as const;
const LINES = [
  [1, 2],
  [1, 3],
  [2, 3],
] as const;
/** The client asks every 20 ms; a longer time without an answer is an outage. Unit: ms. */
const OUTAGE_MS = 200;

type Say = (line: string) => void;
type Pattern = (lab: NetLab, percent: number, untilMs: number, dice: Dice) => Promise<void>;

export const single: Pattern = async (lab, percent, untilMs) => {
  lab.lossEverywhere(percent);
  await sleep(untilMs - clockMs());
};

/** The pauses are exponential, so one burst often follows another at once. */
export const bursts: Pattern = async (lab, percent, untilMs, dice) => {
  const [least, most] = BURST_MS;
  const meanPauseMs = ((least + most) / 2) * (100 / percent - 1);
  const pause = (): number => -meanPauseMs * Math.log(dice.between(1, 10_000) / 10_000);
  const lines = LINES.map((line) => ({ line, isCut: false, changesAtMs: clockMs() + pause() }));
  while (clockMs() < untilMs) {
    const next = lines.reduce((a, b) => (a.changesAtMs <= b.changesAtMs ? a : b));
    await sleep(Math.max(0, Math.min(untilMs, next.changesAtMs) - clockMs()));
    next.isCut = !next.isCut;
    next.changesAtMs += next.isCut ? dice.between(least, most) : pause();
    lab.cutOnly(lines.filter(({ isCut }) => isCut).map(({ line }) => line));
  }
};

export interface LossReport {
  readonly moves: number;
  /** Why each move was made. */
  readonly reasons: readonly string[];
  readonly leaderChanges: number;
  /** The times in which the client got no answer, because a lease ran out. */
  readonly outages: { readonly count: number; readonly totalMs: number; readonly longestMs: number };
  readonly overlapMs: number;
}

/** Lets the cluster come to rest, plays the pattern for so many minutes, and waits until it rests again. */
export async function endure(
  scene: TicketsScene,
  pattern: Pattern,
  percent: number,
  minutes: number,
  dice: Dice,
): Promise<LossReport> {
  const { cluster, network } = scene;
  await scene.calm();
  await sleep(10_000);
  const lastEpoch = async (): Promise<number> =>
    (await cluster.group(await cluster.leader(), "shop")).lastEpoch;
  const term = async (): Promise<number> => (await cluster.status(await cluster.leader())).raft.term;
  const before = { epoch: await lastEpoch(), term: await term() };
  const fromMs = clockMs();
  await pattern(network.lab, percent, fromMs + minutes * 60_000, dice);
  network.lab.heal();
  await scene.calm();
  const span = { fromMs, toMs: clockMs() };
  const times = scene.answers.map(({ atMs }) => atMs).filter((atMs) => atMs >= fromMs);
  const gaps = times.map((atMs, i) => atMs - (times[i - 1] ?? fromMs)).filter((ms) => ms > OUTAGE_MS);
  const decisions = (await scene.history()).filter(
    ({ kind, epoch }) => kind === "decision" && (epoch ?? 0) > before.epoch,
  );
  return {
    moves: (await lastEpoch()) - before.epoch,
    reasons: decisions.flatMap(({ message, detail }) => [
      message,
      ...detail.filter((line) => line.includes("sees it down")),
    ]),
    leaderChanges: (await term()) - before.term,
    outages: {
      count: gaps.length,
      totalMs: Math.round(gaps.reduce((sum, ms) => sum + ms, 0)),
      longestMs: Math.round(Math.max(0, ...gaps)),
    },
    overlapMs: scene.overlapMs(span),
  };
}

/** Plays both patterns for so many minutes. */
export async function benchLoss(
  percent: number,
  minutes: number,
  say: Say,
): Promise<Record<string, LossReport>> {
  say(`${percent} % loss for ${minutes} min, single and in bursts`);
  const options: SceneOptions = { timings: { profile: "wan" }, probes: { confirm: "300ms" }, http: true };
  const dice = new Dice(Date.now() % 1e9, "bursts");
  const measure = (pattern: Pattern): Promise<LossReport> =>
    withTickets(options, (scene) =>
      endure(scene, pattern, percent, minutes, dice).finally(() =>
        keepLogs(scene.cluster.directory, `loss-${pattern.name}`),
      ),
    );
  const [one, other] = await Promise.all([measure(single), measure(bursts)]);
  return { single: one, bursts: other };
}
