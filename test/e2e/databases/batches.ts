/** Divides each server's cases into batches that share a deployment, and are small enough to be a job of `.ci/long`. */
import type { Case } from "../harness/data/cases.js";
import { repertoireOf, roundsOf, SERVERS, type TestedServer } from "./servers.js";

export interface Batch {
  readonly cases: readonly string[];
  /** True: an earlier server plays the same cases, and they do little with the driver; or they are further rounds. */
  readonly isRepeat: boolean;
  /** True: the seed chooses its faults. */
  readonly isRandom: boolean;
}

/** By topic: the cases that exercise a driver, and so are distinct on every server that has them. */
export const DRIVER_CASES: Readonly<Record<string, readonly string[]>> = {
  promote: ["sync/database-killed", "async/agent-dead", "async/promote-twice", "async/promotion-fails"],
  "frozen promotion": [
    "async/frozen-in-promotion",
    "async/frozen-in-resumption-before-mark",
    "async/frozen-in-resumption-before-open",
  ],
  leave: ["async/rebooted-in-leave"],
  drain: ["async/switchover", "async/drain-twice"],
  rejoin: [
    "sync/rejoin-at-once",
    "async/rejoin-at-once",
    "async/standby-diverged",
    "async/rejoin-primarys-log-missing",
  ],
  restore: ["restore/directory-standby-well", "restore/host-standby-well", "restore/accepted-standby-well"],
  "full disk": ["writes/disk-full"],
  TLS: ["tls/failover", "tls/failover-and-rewind", "tls/wrong-certificate"],
};

const CASES_MAX = 4;

/** The names, with a new list wherever the deployment changes or a list is full. */
function divided(cases: readonly Case[]): string[][] {
  const lists: string[][] = [];
  for (const [at, { name, setup }] of cases.entries()) {
    const last = lists.at(-1);
    if (last !== undefined && last.length < CASES_MAX && cases[at - 1]?.setup === setup) last.push(name);
    else lists.push([name]);
  }
  return lists;
}

/** Each of the server's cases and rounds is in one batch. */
export function batchesOf(server: TestedServer, seed: number): Batch[] {
  const earlier = SERVERS.slice(0, SERVERS.indexOf(server)).flatMap(repertoireOf);
  const driverCases = Object.values(DRIVER_CASES).flat();
  const repeats = ({ name }: Case): boolean =>
    earlier.some((one) => one.name === name) &&
    !driverCases.includes(name) &&
    !server.own?.some((start) => name.startsWith(start));
  const written = (isRepeat: boolean): Batch[] =>
    divided(repertoireOf(server).filter((one) => repeats(one) === isRepeat)).map((cases) => ({
      cases,
      isRepeat,
      isRandom: false,
    }));
  const rounds = divided(roundsOf(server, seed)).map((cases, at) => ({
    cases,
    isRepeat: at > 0,
    isRandom: true,
  }));
  return [...written(false), ...written(true), ...rounds];
}
