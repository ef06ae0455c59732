/**
 * Which database cases a run plays. Each case is played on one server. Every other server plays the cases that exercise
 * its driver, and a few of the rest, which take turns. The same seed always gives the same cases.
 */
import { nextBelow, randomState } from "../../../src/core/base/random.js";
import { type Case, randomCases } from "../harness/data/cases.js";
import { partOf, repertoireOf, SERVERS, startsWithAny, type TestedServer } from "./servers.js";

export interface Rotation {
  readonly seed: number;
  readonly playsAll: boolean;
}

/** By topic: the cases that every server plays, as far as it has them. */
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

/** How many of its other cases a server plays. */
const SHARE = 3;
const ROUNDS = 5;

/** By the name of a file in this folder, without its suffix: the server, and what it plays there, in order. */
export function select(rotation: Rotation): Map<string, { server: TestedServer; cases: Case[] }> {
  const files = new Map<string, { server: TestedServer; cases: Case[] }>();
  for (const server of SERVERS) {
    const chosen = chosenFor(server, rotation);
    for (const part of Object.keys(server.parts)) {
      const cases = chosen.filter(({ name }) => partOf(server, name) === part);
      files.set(`${server.name}-${part}`, { server, cases });
    }
    if (server.rounds === 0) continue;
    const random = randomState(rotation.seed, `faults of ${server.name}`);
    const cases = randomCases(server.kind, random, rotation.playsAll ? server.rounds : ROUNDS);
    files.set(`${server.name}-rounds`, { server, cases });
  }
  return files;
}

function chosenFor(server: TestedServer, { seed, playsAll }: Rotation): Case[] {
  const all = repertoireOf(server);
  if (playsAll) return all;
  const earlier = SERVERS.slice(0, SERVERS.indexOf(server)).flatMap(repertoireOf);
  const driverCases = Object.values(DRIVER_CASES).flat();
  const rest = all.filter(
    ({ name }) =>
      earlier.some((one) => one.name === name) &&
      !driverCases.includes(name) &&
      !startsWithAny(name, server.always ?? []),
  );
  if (rest.length === 0) return all;
  // Neighbours, because they mostly share a deployment.
  const first = nextBelow(randomState(seed, `share of ${server.name}`), rest.length);
  const leftOut = [...rest.slice(first), ...rest.slice(0, first)].slice(SHARE);
  return all.filter((one) => !leftOut.includes(one));
}
