/**
 * Ordinary events that should not take a healthy service from its clients. Each begins with site a as the primary of a
 * ready group, and ends with every process started again and every line whole.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Dice } from "../../sim/dice.js";
import { type Deployment, PLACE, PLACES, type Place } from "../e2e/harness/tickets/deployment.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import type { FrozenDisk } from "../support/frozen-disk.js";
import { bursts } from "./lossy-lines.js";

/** What some events need besides the cluster. */
export interface Props {
  /** The tie-breaker's disk. */
  readonly disk: FrozenDisk | null;
  /** The root of a copy of the build. */
  readonly copy: string;
  readonly outageMs: number;
  readonly dice: Dice;
}

export interface HarmEvent {
  /** Who must lead when it begins. Default: the tie-breaker. */
  readonly leader?: Place;
  /** It may cost time and cause a failover. */
  readonly mayHarm?: true;
  /** It is also measured with the profile `fast`. */
  readonly isFreeWhenFast?: true;
  readonly isPlayedOnce?: true;
  readonly play: (on: Deployment, props: Props) => Promise<unknown>;
}

/** Copies the files that the package has; the dependencies stay shared. */
export function copyOfBuild(root: string): string {
  const copy = temporaryDirectory("copy");
  process.once("exit", () => removeDirectory(copy));
  const { files } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { files: string[] };
  for (const file of ["package.json", ...files.filter((one) => !one.startsWith("!"))])
    cpSync(join(root, file), join(copy, file), { recursive: true });
  const inside = join(root, "node_modules");
  symlinkSync(existsSync(inside) ? inside : dirname(root), join(copy, "node_modules"));
  return copy;
}

function allWitnesses(on: Deployment, action: "start" | "stop" | "restart"): Promise<unknown> {
  return Promise.all(PLACES.map((place) => on.witness(place)[action]()));
}

async function withoutWitnesses(on: Deployment, meanwhile: () => Promise<unknown>): Promise<void> {
  await allWitnesses(on, "stop");
  await meanwhile();
  await allWitnesses(on, "start");
}

async function restartWithoutTieBreaker(on: Deployment, role: "leader" | "follower"): Promise<void> {
  await on.witness("c").stop();
  const leader = await on.leader(["a", "b"]);
  await on.witness((leader === "a") === (role === "leader") ? "a" : "b").restart();
  await on.leader(["a", "b"]);
  await on.witness("c").start();
}

async function cutOff(on: Deployment, place: Place, forMs: number): Promise<void> {
  on.network.lab.isolate(PLACE[place]);
  await sleep(forMs);
  on.network.lab.heal();
}

async function stallDisk(on: Deployment, { disk }: Props): Promise<void> {
  assert.ok(disk !== null);
  disk.freeze();
  try {
    // A write that changes nothing about the group; `hold` would rule out a failover.
    const write = {
      kind: "access_revoke",
      name: "viewer/nobody",
      untilWallMs: Date.now(),
      by: "bench",
    } as const;
    await Promise.all([on.ask("c", write, 10_000), sleep(10_000)]);
    assert.notEqual((await on.status("c")).raft.disk.stalledMs, null, "the disk did not stall");
  } finally {
    disk.thaw();
  }
}

async function crowdPrimary(on: Deployment): Promise<void> {
  const cores = /^Cpus_allowed_list:\s+(.*)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
  const pin = (list: string): void => {
    const pids = execFileSync("ip", ["netns", "pids", on.network.lab.namespace(PLACE.a)], {
      encoding: "utf8",
    });
    // One may have ended since.
    for (const pid of pids.trim().split("\n")) spawnSync("taskset", ["--all-tasks", "-pc", list, pid]);
  };
  const loop = ["sh", "-c", "while :; do :; done"];
  const first = String(Number.parseInt(cores, 10));
  // Where the kernel shares time among sessions, eight loops in one session would count as one.
  const loops = Array.from({ length: 8 }, () =>
    on.host("a").spawn(["taskset", "-c", first, ...loop], { detached: true }),
  );
  try {
    pin(first);
    await sleep(10_000);
  } finally {
    for (const child of loops) child.kill("SIGKILL");
    pin(cores);
  }
}

async function upgrade(on: Deployment, { copy }: Props): Promise<void> {
  for (const place of PLACES.toReversed()) {
    on.host(place).install(copy);
    await on.witness(place).restart();
    await on.leader();
    if (place === "c") continue;
    await on.agent(place).reload();
    await on.heard(place);
  }
}

export const EVENTS = {
  "agent-reloaded": { isFreeWhenFast: true, play: (on) => on.agent("a").reload() },
  "agent-restarted": { play: (on) => on.agent("a").restart() },
  "agent-crashed": { play: (on) => on.agent("a").crash() },
  "agent-dead-1s": {
    async play(on) {
      await on.agent("a").powerOff();
      await sleep(1000);
      await on.agent("a").start();
    },
  },
  "standby-agent-reloaded": { isFreeWhenFast: true, play: (on) => on.agent("b").reload() },
  "standby-agent-restarted": { play: (on) => on.agent("b").restart() },
  "standby-agent-crashed": { play: (on) => on.agent("b").crash() },
  "tie-breaker-down-follower-restarted": { play: (on) => restartWithoutTieBreaker(on, "follower") },
  "tie-breaker-down-leader-restarted": { play: (on) => restartWithoutTieBreaker(on, "leader") },
  "witnesses-restarted-at-once": { play: (on) => allWitnesses(on, "restart") },
  "witnesses-down-30s": { play: (on) => withoutWitnesses(on, () => sleep(30_000)) },
  "primary-cut-off-2s": { play: (on) => cutOff(on, "a", 2000) },
  "leader-killed": { play: (on) => on.witness("c").crash() },
  "leader-disk-stalls-10s": { play: stallDisk },
  "witnesses-restarted-one-by-one": {
    async play(on) {
      for (const place of PLACES) {
        await on.witness(place).restart();
        await on.leader();
      }
    },
  },
  "standby-cut-off-with-leader-10s": { leader: "b", play: (on) => cutOff(on, "b", 10_000) },
  "primary-busy-10s": { play: crowdPrimary },
  "rolling-upgrade": { isFreeWhenFast: true, play: upgrade },
  "long-outage-agents-reloaded": {
    isPlayedOnce: true,
    isFreeWhenFast: true,
    play: (on, { outageMs }) =>
      withoutWitnesses(on, async () => {
        for (const host of ["a", "b"] as const) {
          await sleep(outageMs / 3);
          await on.agent(host).reload();
        }
        await sleep(outageMs / 3);
      }),
  },
  "bursts-25s": {
    mayHarm: true,
    async play({ network: { lab } }, { dice }) {
      await bursts(lab, 30, clockMs() + 25_000, dice);
      lab.heal();
    },
  },
  "agent-stopped-and-started": {
    mayHarm: true,
    async play(on) {
      await on.agent("a").stop();
      await on.agent("a").start();
    },
  },
  "agent-crashed-without-leader": {
    mayHarm: true,
    play: (on) =>
      withoutWitnesses(on, async () => {
        await on.agent("a").crash();
        await sleep(10_000);
      }),
  },
} satisfies Record<string, HarmEvent>;
