/**
 * `npm run bench -- tickets --rounds 10`: the acts of the agents' tests, again and again, and what they cost the
 * client. Needs root, `ip`, `nft`, `ping`, `arping` and faketime.
 *
 * The last line is one JSON object: for each act how often it was played, the client's median and longest time without
 * an answer, and for how long two hosts served at once, which must be never. Exit code 1 when it was not so, or when
 * something moved without need.
 */

import { readOptions } from "../../../../sim/command-line.js";
import { raisePriority } from "../../../bench/priority.js";
import {
  type ActReport,
  agentKilled,
  agentStopped,
  clockStepped,
  cutOneWay,
  hostFrozen,
  isolated,
  leaderKilledIn,
  serviceKilled,
  switchedOver,
} from "./acts.js";
import { skipTickets, TicketsScene } from "./scene.js";
import { TEST_OPTIONS } from "./timings.js";

const values = readOptions(import.meta.url, { rounds: { type: "string", default: "10" } });
const rounds = Number(values.rounds);
const reason = skipTickets();
if (!Number.isInteger(rounds) || rounds < 1 || reason !== false) {
  console.error(reason === false ? "--rounds takes a number from 1" : `cannot be played here: ${reason}`);
  process.exit(2);
}

interface Played {
  readonly name: string;
  readonly play: (scene: TicketsScene) => Promise<ActReport>;
  /** Nothing may move. */
  readonly stays?: boolean;
}

/** Every round. */
const acts: readonly Played[] = [
  { name: "service killed", play: serviceKilled },
  { name: "isolated", play: isolated },
  { name: "agent killed", play: agentKilled },
  { name: "agent stopped", play: agentStopped },
  { name: "clock stepped", play: (scene) => clockStepped(scene, 1000), stays: true },
  { name: "switchover", play: switchedOver },
];
/** Once: each way between two hosts, for its witness and its agent; the leader in each step; a host that sleeps. */
const places = [1, 2, 3];
const once: readonly Played[] = [
  ...places.flatMap((from) =>
    places
      .filter((to) => to !== from)
      .map((to) => ({
        name: "cut one way",
        play: (scene: TicketsScene) => cutOneWay(scene, from, to, 6000),
        stays: true,
      })),
  ),
  ...(["precheck", "drain", "fence", "promote", "route"] as const).map((step) => ({
    name: `leader killed in ${step}`,
    play: (scene: TicketsScene) => leaderKilledIn(scene, step),
  })),
  { name: "host frozen for 20 s", play: (scene) => hostFrozen(scene, 20_000) },
];

const reports = new Map<string, ActReport[]>();
raisePriority();
const scene = await TicketsScene.create(TEST_OPTIONS);
try {
  for (let round = 1; round <= rounds; round++) {
    for (const { name, play, stays } of round === 1 ? [...acts, ...once] : acts) {
      const report = await play(scene);
      console.error(`round ${round}, ${name}: ${JSON.stringify(report)}`);
      reports.set(name, [...(reports.get(name) ?? []), report]);
      if (report.overlapMs > 0 || (stays === true && report.switches > 0)) process.exitCode = 1;
    }
  }
} catch (error) {
  console.error(`${scene.agentTails()}\n${await scene.cluster.tails()}`);
  throw error;
} finally {
  await scene.destroy();
}

const line = [...reports].map(([name, all]) => {
  const outages = all.map(({ outageMs }) => outageMs).sort((a, b) => a - b);
  return [
    name,
    {
      rounds: all.length,
      medianMs: outages[outages.length >> 1],
      longestMs: outages.at(-1),
      overlapMs: Math.max(...all.map(({ overlapMs }) => overlapMs)),
      switches: all.reduce((sum, { switches }) => sum + switches, 0),
    },
  ];
});
console.log(JSON.stringify(Object.fromEntries(line)));
