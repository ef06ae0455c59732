/**
 * How long a virtual address takes to move: this build, an earlier one and Keepalived side by side, each in a network
 * of its own with the same service, client and faults. docs/reference/performance.md describes the method.
 */

import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import type { SceneOptions } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { THIS } from "../upgrade/packages.js";
import { installReleased, LATEST } from "../upgrade/released.js";
import { type Contestant, keepLogs } from "./failover/contestant.js";
import { Keepalived } from "./failover/keepalived.js";
import { startPointsman } from "./failover/pointsman.js";
import { jsonOf, merged, type Result, tableOf } from "./failover/report.js";
import { type Case, CLIENT_MS, playCase } from "./failover/turns.js";

const wanConfirmed: SceneOptions = { timings: { profile: "wan" }, probes: { confirm: "300ms" }, http: true };

/** Nothing but what the profiles have; the scene's own pauses between two switches are no part of a failover. */
export const SETTINGS: Readonly<Record<string, SceneOptions>> = {
  wan: { timings: { profile: "wan" }, probes: {} },
  wanConfirmed,
  fast: { timings: { profile: "fast" }, probes: {} },
  fastConfirmed: { timings: { profile: "fast" }, probes: { confirm: "50ms" }, http: true },
  wanWatched: { ...wanConfirmed, isWatched: true },
  wanConfirmed15ms: { ...wanConfirmed, delayMs: 15 },
};

export const CONTESTANTS = ["this", "release", "keepalived", "keepalived-http"] as const;
type ContestantName = (typeof CONTESTANTS)[number];

export interface Contest {
  readonly rounds: number;
  readonly settings: readonly string[];
  readonly cases: readonly Case[];
  readonly contestants: readonly ContestantName[];
  /** A built checkout that takes the place of the release. */
  readonly against: string | null;
}

/** Keepalived has no leader, and its check matters only when the service dies. */
function plays(contestant: string, name: Case): boolean {
  if (contestant === "keepalived-http") return name === "serviceKilled";
  return contestant !== "keepalived" || name !== "leadersSiteIsolated";
}

/** Contestants that run at the same time. */
interface Heat {
  readonly contestants: readonly ContestantName[];
  readonly rounds: number;
  /** Tells the folders of its logs from those of an earlier heat. */
  readonly suffix?: string;
}

/**
 * Two newly started clusters with the profile `fast` can fill two cores while idle, and would measure each other. So
 * they run one at a time, in an order that cancels a steady drift of the machine's speed.
 */
function heatsOf(all: Heat, { timings }: SceneOptions): Heat[] {
  const builds = all.contestants.filter(isPointsman);
  if (timings["profile"] !== "fast" || builds.length < 2) return [all];
  const half = all.rounds >> 1;
  return [
    ...builds.map((who) => ({ contestants: [who], rounds: all.rounds - half })),
    { ...all, contestants: all.contestants.filter((who) => !isPointsman(who)) },
    ...builds.toReversed().map((who) => ({ contestants: [who], rounds: half, suffix: "-2" })),
  ].filter(({ rounds }) => rounds > 0);
}

function isPointsman(who: ContestantName): boolean {
  return who === "this" || who === "release";
}

/** Prints the table and gives the JSON. Sets the exit code if two hosts of Pointsman ever served at once. */
export async function benchAgents(contest: Contest, say: (line: string) => void): Promise<object> {
  const { rounds, settings, cases, against } = contest;
  const contestants = contest.contestants.filter((who) => cases.some((name) => plays(who, name)));
  const baseline = against === null ? LATEST.version : "other";
  const released = against ?? (contestants.includes("release") ? installReleased(LATEST).root : THIS);
  const start = (who: ContestantName, options: SceneOptions): Promise<Contestant> =>
    isPointsman(who)
      ? startPointsman(who === "this" ? THIS : released, options)
      : Keepalived.start(who === "keepalived" ? "process" : "http", options.delayMs);
  const fileSystem = execFileSync("findmnt", ["-fno", "FSTYPE", "-T", tmpdir()], { encoding: "utf8" }).trim();
  const results: Result[] = [];
  const broken: string[] = [];

  async function playHeat(setting: string, options: SceneOptions, heat: Heat): Promise<void> {
    // A watch changes no other case.
    const own = cases.filter((name) => options.isWatched !== true || name === "serviceKilled");
    if (own.length === 0) return;
    const running = new Map<string, Contestant>();
    // A signal ends this process without running `finally`.
    const onExit = (): void => {
      for (const [label, { directory }] of running) {
        keepLogs(directory, `${setting}-${label}${heat.suffix ?? ""}`);
        rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
      }
    };
    process.once("exit", onExit);
    const keepOnly = async (left: readonly Case[]): Promise<void> => {
      for (const [label, one] of running) {
        if (left.some((name) => plays(label, name))) continue;
        const overlapMs = one.watched.overlapMs({ fromMs: 0, toMs: clockMs() });
        if (overlapMs > 0 && !(one instanceof Keepalived))
          broken.push(`${setting}, ${label}: two hosts served at once for ${overlapMs} ms`);
        running.delete(label);
        keepLogs(one.directory, `${setting}-${label}${heat.suffix ?? ""}`);
        await one.destroy();
      }
    };
    try {
      for (const who of heat.contestants) {
        const one = await start(who, options);
        running.set(who === "release" ? baseline : who, one);
        one.watched.pace(CLIENT_MS.atRest);
      }
      for (const [i, name] of own.entries()) {
        await keepOnly(own.slice(i));
        const players = [...running].filter(([label]) => plays(label, name));
        if (players.length === 0) continue;
        const played = await playCase(name, players, heat.rounds, (line) => say(`${setting}, ${line}`));
        results.push(...played.map(([contestant, rounds]) => ({ setting, name, contestant, rounds })));
      }
    } finally {
      await keepOnly([]);
      process.off("exit", onExit);
    }
  }

  try {
    for (const [setting, options] of Object.entries(SETTINGS))
      if (settings.includes(setting))
        for (const heat of heatsOf({ contestants, rounds }, options)) await playHeat(setting, options, heat);
  } finally {
    console.log(`${tableOf(merged(results), baseline)}\n\nData directories: ${tmpdir()} (${fileSystem})`);
    for (const line of broken) say(`BROKEN: ${line}`);
  }
  if (broken.length > 0) process.exitCode = 1;
  return { ...jsonOf(merged(results), baseline), data: { directory: tmpdir(), fileSystem }, broken };
}
