/**
 * How long a client is without an answer when agents hold the address: four cases, with the defaults (profile `wan`),
 * with `fast`, and each with `confirm` and an HTTP check. Quicker numbers are accepted too, and want a machine
 * that never makes a process wait.
 */

import { setTimeout as sleep } from "node:timers/promises";
import {
  type ActReport,
  isolated,
  isolatedWithLeader,
  type Phases,
  serviceKilled,
  switchedOver,
} from "../e2e/tickets/acts.js";
import { type SceneOptions, TicketsScene } from "../e2e/tickets/scene.js";
import { raisePriority } from "./priority.js";

const CASES = {
  serviceKilled,
  siteIsolated: async (scene: TicketsScene) => {
    await scene.lead("w-c");
    return isolated(scene);
  },
  leadersSiteIsolated: isolatedWithLeader,
  switchover: switchedOver,
};

/** Nothing but what the profiles have; the scene's own pauses between two switches are no part of a failover. */
export const SETTINGS: Readonly<Record<string, SceneOptions>> = {
  wan: { timings: { profile: "wan" }, probes: {} },
  wanConfirmed: { timings: { profile: "wan" }, probes: { confirm: "300ms" }, http: true },
  fast: { timings: { profile: "fast" }, probes: {} },
  fastConfirmed: { timings: { profile: "fast" }, probes: { confirm: "50ms" }, http: true },
};

/** The middle one; of an even number the lower of the two. */
function median(numbers: readonly number[]): number | null {
  return [...numbers].sort((a, b) => a - b)[(numbers.length - 1) >> 1] ?? null;
}

function summary(reports: readonly ActReport[]): object {
  const phases = reports.flatMap((report) => report.phases ?? []);
  const phase = (name: keyof Phases): number | null => median(phases.map((each) => each[name]));
  const outages = reports.map(({ outageMs }) => outageMs);
  return {
    rounds: reports.length,
    totalMs: median(reports.map(({ tookMs }) => tookMs)),
    phasesMs: { detect: phase("detect"), agree: phase("agree"), fence: phase("fence"), open: phase("open") },
    outageMs: { median: median(outages), longest: Math.max(...outages) },
    overlapMs: Math.max(...reports.map(({ overlapMs }) => overlapMs)),
  };
}

/** Plays each case `rounds` times at each of the named settings; `say` is told of each round. */
export async function benchAgents(
  rounds: number,
  settings: readonly string[],
  say: (line: string) => void,
): Promise<object> {
  const result: Record<string, Record<string, object>> = {};
  for (const [name, options] of Object.entries(SETTINGS).filter(([one]) => settings.includes(one))) {
    raisePriority();
    const scene = await TicketsScene.create(options);
    const cases: Record<string, object> = {};
    try {
      for (const [label, play] of Object.entries(CASES)) {
        const reports: ActReport[] = [];
        for (let round = 1; round <= rounds; round++) {
          // Without it each fault would come at the same moment of the probes' interval and of the lease.
          await sleep((round * 618) % 1000);
          const report = await play(scene);
          reports.push(report);
          say(`agents, ${name}, ${label}, round ${round}: ${JSON.stringify(report)}`);
        }
        cases[label] = summary(reports);
      }
    } finally {
      await scene.destroy();
    }
    result[name] = cases;
  }
  return result;
}
