/** A deployment with many groups under agents, and the instruments that watch it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parse, stringify } from "yaml";
import {
  type Deployment,
  type DeploymentOptions,
  PLACE,
  PLACES,
  type Written,
} from "../../e2e/harness/tickets/deployment.js";
import { HOST, HOSTS } from "../../e2e/harness/tickets/network.js";
import type { Answer } from "../../e2e/harness/tickets/witnessed.js";
import { cpuSeconds } from "../load.js";
import { addressOf, nameOf, portOf } from "./groups.js";

export interface FleetOptions {
  readonly groups: number;
  readonly interval: string;
  readonly root: string;
  /** A directory for CPU profiles. */
  readonly profile: string | null;
  /** Replaces these parts of the document that `init` writes. */
  readonly settings?: Pick<Written, "timings" | "probes">;
}

/** By group: the answers to one client, in order. */
export type Answers = readonly (readonly (Answer & { readonly round: number })[])[];

export interface Cost {
  /** Of one core, by process. An agent's includes its `nft`, `ip` and `arping`. */
  readonly cpuPercent: Readonly<Record<string, number>>;
  /** Sent over the ports of witnesses and agents by all hosts, with the packets' headers. */
  readonly bytesPerSecond: number;
}

const COUNTER = `table ip fleet { chain out { type filter hook output priority 0;
  tcp dport { 7400, 7404 } counter; tcp sport { 7400, 7404 } counter; }; }`;

const SERVICE = fileURLToPath(new URL("./service.js", import.meta.url));
const CLIENT = fileURLToPath(new URL("./client.js", import.meta.url));

function rewrite(file: string, change: (text: string) => string): void {
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

export function fleetOf({ groups, interval, root, profile, settings }: FleetOptions): DeploymentOptions {
  const byName = (of: (group: number) => object): Record<string, object> =>
    Object.fromEntries(Array.from({ length: groups }, (_, group) => [nameOf(group), of(group)]));
  const setUp = async (on: Deployment): Promise<void> => {
    const { lab } = on.network;
    const held = byName((group) => ({ addresses: { address: `${addressOf(group)}/24`, interface: "lan0" } }));
    for (const host of HOSTS) {
      const file = on.host(host).outside("/etc/pointsman/agent.yaml");
      rewrite(file, (text) => stringify({ ...parse(text), groups: held }));
      lab.spawn(HOST[host], process.execPath, [SERVICE, host, `${groups}`], {
        stdio: "inherit",
      });
    }
    for (const place of PLACES) {
      lab.run(PLACE[place], "nft", ["-f", "-"], { input: COUNTER });
      if (profile === null) continue;
      rewrite(on.host(place).outside("/bin/pointsman"), (text) =>
        text.replace("' '", () => `' --cpu-prof --cpu-prof-dir='${join(profile, place)}'-"$1" '`),
      );
    }
  };
  return {
    root,
    service: { port: portOf(0), setUp },
    edit: (document, { lab }) => {
      const site = (host: number, group: number): object => ({
        targets: { service: { tcp: `${lab.address(host)}:${portOf(group)}`, interval } },
      });
      Object.assign(document, settings, {
        groups: byName((group) => ({
          sites: { a: site(HOST.a, group), b: site(HOST.b, group) },
          fence: "agent",
        })),
      });
    },
  };
}

/** Starts a client, which runs until the end. Its `source` address selects its path (network.ts). */
export function startClient(on: Deployment, groups: number, source: string, everyMs: number): Answers {
  const answers = Array.from({ length: groups }, (): Answers[number][number][] => []);
  const words = [CLIENT, `${groups}`, source, `${everyMs}`];
  const { stdout } = on.network.spawnClient(process.execPath, words, {
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (stdout !== null)
    createInterface({ input: stdout }).on("line", (line) => {
      const [group, round, sinceMs, from = "", atMs] = line.split(" ");
      answers[Number(group)]?.push({
        round: Number(round),
        sinceMs: Number(sinceMs),
        atMs: Number(atMs),
        from,
      });
    });
  return answers;
}

/** What the cluster uses while `work` runs. */
export async function costOf(on: Deployment, work: () => Promise<unknown>): Promise<Cost> {
  const before = await readMeters(on);
  await work();
  const after = await readMeters(on);
  const rate = (growth: number): number => Math.round((1000 * growth) / (after.atMs - before.atMs));
  const shares = [...after.cpu].map(([name, used]) => [
    name,
    rate(100 * (used - (before.cpu.get(name) ?? 0))),
  ]);
  return { cpuPercent: Object.fromEntries(shares), bytesPerSecond: rate(after.bytes - before.bytes) };
}

async function readMeters(
  on: Deployment,
): Promise<{ atMs: number; bytes: number; cpu: Map<string, number> }> {
  const cpu = new Map<string, number>();
  let bytes = 0;
  for (const place of PLACES) {
    const listing = on.network.lab.run(PLACE[place], "nft", ["list", "table", "ip", "fleet"]);
    for (const [, count] of listing.matchAll(/bytes (\d+)/g)) bytes += Number(count);
    for (const pid of on.host(place).processes()) {
      const name = `${pid === on.witness(place).pid() ? "witness" : "agent"} ${place}`;
      cpu.set(name, (cpu.get(name) ?? 0) + (await cpuSeconds(pid).catch(() => 0)));
    }
  }
  return { atMs: performance.now(), bytes, cpu };
}
