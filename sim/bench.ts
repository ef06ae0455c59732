/**
 * `npm run bench -- sim`: simulator speed, in CPU time of one core. Measures five idle witnesses with the timings of
 * the default profile, and the full mix of faults with every checker, as in a sweep. Medians of five rounds.
 */
import { documentOf, SMALL_CLUSTER } from "./document.js";
import { runSimulation } from "./run.js";
import { World } from "./world.js";

/** The `wan` timing profile (schema/defaults.ts). */
const WAN = {
  profile: "wan",
  tickMs: 100,
  heartbeatMs: 200,
  electionMinMs: 1000,
  electionMaxMs: 2000,
  viewIntervalMs: 1000,
  viewTimeoutMs: 5000,
} as const;
const ROUNDS = 5;
const REST_MS = 600_000;
const SEEDS = 10;

interface Played {
  readonly events: number;
  readonly simulatedMs: number;
}

function atRest(): () => Played {
  const config = documentOf({ ...SMALL_CLUSTER, witnesses: 5 });
  const groups = config.groups.map((group) => ({
    ...group,
    sites: group.sites.map((site) => ({
      ...site,
      targets: site.targets.map((target) => ({ ...target, intervalMs: 1000, timeoutMs: 1000 })),
    })),
  }));
  const timings = { ...config.timings, ...WAN };
  const world = new World({ seed: 1, config: { ...config, groups, timings }, loss: 0, delayMs: [5, 15] });
  world.run(30_000);
  return () => {
    const before = world.agenda.count;
    world.run(REST_MS);
    return { events: world.agenda.count - before, simulatedMs: REST_MS };
  };
}

function fullMix(): () => Played {
  let seed = 1;
  return () => {
    const total = { events: 0, simulatedMs: 0 };
    for (let i = 0; i < SEEDS; i++) {
      const { events, simulatedMs } = runSimulation({ seed: seed++ });
      total.events += events;
      total.simulatedMs += simulatedMs;
    }
    return total;
  };
}

function median(values: readonly number[]): number {
  return Math.round(values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0);
}

function measure(play: () => Played): { readonly eventsPerSecond: number; readonly timesRealTime: number } {
  play();
  const rounds = Array.from({ length: ROUNDS }, () => {
    const before = process.cpuUsage();
    const { events, simulatedMs } = play();
    const { user, system } = process.cpuUsage(before);
    const seconds = (user + system) / 1e6;
    return { events: events / seconds, times: simulatedMs / 1000 / seconds };
  });
  return {
    eventsPerSecond: median(rounds.map(({ events }) => events)),
    timesRealTime: median(rounds.map(({ times }) => times)),
  };
}

console.log(JSON.stringify({ atRest: measure(atRest()), fullMix: measure(fullMix()) }));
