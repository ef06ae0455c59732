/** The faults of the PostgreSQL benchmark, and what one play of a fault cost. */
import { setTimeout as sleep } from "node:timers/promises";
import { outageMs, overlapsMs } from "../../e2e/harness/data/judge.js";
import type { Roles } from "../../e2e/harness/data/play.js";
import { other } from "../../e2e/harness/data/scene.js";
import { PLACE } from "../../e2e/harness/tickets/deployment.js";
import type { HostName } from "../../e2e/harness/tickets/network.js";
import { clockMs } from "../../e2e/harness/tickets/watched.js";
import type { Contestant } from "./contestant.js";

type Fault = (one: Contestant, roles: Roles) => Promise<unknown>;

/** How long a fault lasts after writes have resumed, so that a second writable server would show. Unit: ms. */
const LINGER_MS = 1000;

/** `victim` is cut off from the other sites, and with `hasClients` false also from the clients. */
function cutOff(victim: keyof Roles, hasClients: boolean): Fault {
  return async ({ network, writers }, roles) => {
    const site = roles[victim];
    network.lab.isolate(PLACE[site]);
    network.bridge(site, hasClients);
    await writers.served(other(site));
    await sleep(LINGER_MS);
    network.lab.heal();
    network.bridge(site, true);
  };
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  async "server-killed"(one, { primary }) {
    if (one.killServer) await one.killServer(primary);
    else one.servers[primary].kill();
    // A restart in place counts as well as a failover.
    await one.writers.servedAnywhere();
  },
  async switchover(one, { standby }) {
    await one.moveTo(standby);
    await one.writers.served(standby);
  },
  "site-cut-off": cutOff("primary", false),
  "site-cut-off-with-clients": cutOff("primary", true),
  "standby-cut-off": cutOff("standby", false),
  async "manager-frozen"(one, { primary, standby }) {
    one.signalManager(primary, "SIGSTOP");
    await one.writers.served(standby);
    await sleep(LINGER_MS);
    one.signalManager(primary, "SIGCONT");
  },
};

export interface Play {
  /** The longest time without an acknowledged write for the client outside, until the pair had recovered. */
  readonly outageMs: number;
  /** Acknowledged rows that the final primary lacks: of the client outside, and of those inside the sites. */
  readonly lostOutside: number;
  readonly lostInside: number;
  /** The longest time in which both servers acknowledged writes; null if they never did. */
  readonly overlapMs: number | null;
  readonly hasMoved: boolean;
}

/** `pauseMs` shifts the fault against the contestant's timers. */
export async function play(one: Contestant, fault: Fault, pauseMs: number): Promise<Play> {
  const { writers, servers } = one;
  const primary: HostName = await one.settle();
  await sleep(pauseMs);
  const fromMs = clockMs();
  await fault(one, { primary, standby: other(primary) });
  const last = await one.settle();
  writers.run([]);
  const acks = writers.acks.splice(0);
  const kept = new Set((await servers[last].contents()).ids);
  const lost = acks.filter(({ id }) => !kept.has(id));
  const lostOutside = lost.filter(({ writer }) => writer === "outside").length;
  const overlaps = overlapsMs(acks);
  return {
    outageMs: outageMs(acks, fromMs),
    lostOutside,
    lostInside: lost.length - lostOutside,
    overlapMs: overlaps.length === 0 ? null : Math.round(Math.max(0, ...overlaps)),
    hasMoved: last !== primary,
  };
}
