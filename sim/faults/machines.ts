/** Processes that die, pause or stutter, machines that sleep, clocks that drift. */
import type { ClusterConfig } from "../../src/core/model/config.js";
import { WRONG_PORT } from "../document.js";
import type { Process } from "../world.js";
import type { Family, FaultContext } from "./faults.js";

const SHORT = [50, 8000] as const;

/** The witness is down until the last reason for it is over. */
export function down(context: FaultContext, process: Process, how: () => void): () => void {
  how();
  return context.overlap(
    `down ${process.id}`,
    () => undefined,
    () => context.world.start(process),
  );
}

/** The witness is paused until the last reason for it is over; a restart in between ends the earlier pauses. */
function paused(context: FaultContext, process: Process): () => void {
  const { world } = context;
  world.pause(process);
  return context.overlap(
    `still ${process.id}`,
    () => undefined,
    () => world.resume(process),
  );
}

export const MACHINES: Family<
  | "crash"
  | "crash_midstep"
  | "power_cut"
  | "stop"
  | "pause"
  | "stutter"
  | "suspend"
  | "upgrade"
  | "document"
  | "clock_rate"
  | "wall_clock"
> = {
  crash: {
    weight: 3,
    lastsMs: SHORT,
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses) }),
    begin: (context, { witness }) => {
      const process = context.world.process(witness);
      return down(context, process, () => context.world.crash(process));
    },
  },
  crash_midstep: {
    weight: 2,
    lastsMs: SHORT,
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), effects: dice.between(1, 12) }),
    begin: (context, { witness, effects }) => {
      const process = context.world.process(witness);
      return down(context, process, () => {
        if (process.witness !== null) process.effectsLeft = effects;
      });
    },
  },
  power_cut: {
    weight: 1,
    lastsMs: SHORT,
    draw: () => ({}),
    begin: (context) => {
      const { world } = context;
      const ends = world.processes.map((process) => down(context, process, () => world.crash(process)));
      return () => {
        for (const end of ends) end();
      };
    },
  },
  stop: {
    weight: 1,
    lastsMs: SHORT,
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses) }),
    begin: (context, { witness }) => {
      const process = context.world.process(witness);
      return down(context, process, () => context.world.stop(process));
    },
  },
  pause: {
    weight: 3,
    lastsMs: SHORT,
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses) }),
    begin: (context, { witness }) => paused(context, context.world.process(witness)),
  },
  stutter: {
    weight: 1,
    lastsMs: [1000, 15_000],
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), everyMs: dice.spread(40, 2000) }),
    begin: (context, { witness, everyMs }) => {
      const process = context.world.process(witness);
      return onAndOff(context, everyMs, () => paused(context, process));
    },
  },
  suspend: {
    weight: 1,
    lastsMs: SHORT,
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), isTold: dice.chance(0.5) }),
    begin: (context, { witness, isTold = false }) => {
      const { world } = context;
      const process = world.process(witness);
      const wake = paused(context, process);
      const endSleep = context.overlap(
        `asleep ${witness}`,
        () => process.clock.fallAsleep(world.agenda.nowMs, isTold),
        () => process.clock.wake(world.agenda.nowMs),
      );
      return () => {
        endSleep();
        wake();
      };
    },
  },
  upgrade: {
    weight: 1,
    lastsMs: [2000, 15_000],
    draw: (dice) => ({ everyMs: dice.spread(100, 3000) }),
    begin: (context, { everyMs }) => restartInTurn(context, everyMs),
  },
  document: {
    weight: 2,
    lastsMs: [2000, 15_000],
    draw: (dice, { sites }) => ({
      everyMs: dice.spread(100, 3000),
      leaseMs: dice.pick([700, 1000, 1600, 2500]),
      agents: dice.between(1, 2),
      ...(dice.chance(0.5) ? { mistyped: dice.pick(sites) } : {}),
    }),
    begin: (context, { everyMs, mistyped, ...change }) => {
      const { processes } = context.world;
      const version =
        Math.max(
          ...processes.flatMap(({ config, witness }) => [
            config.version,
            witness?.state.config?.version ?? 0,
          ]),
        ) + 1;
      for (const process of processes)
        process.config = reconfigured(process.config, { ...change, version, mistyped: mistyped ?? null });
      const endRestarts = restartInTurn(context, everyMs);
      if (mistyped === undefined) return endRestarts;
      const endSilence = closeWrongPort(context);
      return () => {
        endRestarts();
        endSilence();
      };
    },
  },
  clock_rate: {
    weight: 1,
    lastsMs: [1000, 30_000],
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), rate: dice.pick([0.5, 0.9, 1.1, 2]) }),
    begin: ({ world }, { witness, rate }) => {
      const { clock } = world.process(witness);
      const before = clock.rate;
      clock.setRate(world.agenda.nowMs, rate);
      return () => clock.setRate(world.agenda.nowMs, before);
    },
  },
  wall_clock: {
    weight: 1,
    lastsMs: null,
    draw: (dice, { witnesses }) => ({
      witness: dice.pick(witnesses),
      ms: dice.pick([-1, 1]) * dice.spread(100, 1e9),
    }),
    begin: ({ world }, { witness, ms }) => {
      world.process(witness).clock.wallOffsetMs += ms;
      return undefined;
    },
  },
};

/** Nobody answers a mistyped check until the last reason for it is over. */
export function closeWrongPort({ world: { outside }, overlap }: FaultContext): () => void {
  return overlap(
    "wrong port",
    () => {
      outside.isWrongPortOpen = false;
    },
    () => {
      outside.isWrongPortOpen = true;
    },
  );
}

function reconfigured(
  config: ClusterConfig,
  {
    version,
    leaseMs,
    agents,
    mistyped,
  }: {
    readonly version: number;
    readonly leaseMs: number;
    readonly agents: number;
    readonly mistyped: string | null;
  },
): ClusterConfig {
  const groups = config.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      ...(at.agents === undefined ? {} : { agents: at.agents.slice(0, agents) }),
      targets: at.targets.map((target, i) =>
        i === 0 && at.site === mistyped ? { ...target, probe: WRONG_PORT } : target,
      ),
    })),
  }));
  return { ...config, version, groups, timings: { ...config.timings, leaseMs } };
}

/** Each witness is stopped, and starts again before the next one's turn, `everyMs` later. */
function restartInTurn(context: FaultContext, everyMs: number): () => void {
  const { world } = context;
  const waiting = [...world.processes];
  let up: (() => void) | null = null;
  const next = (): void => {
    up?.();
    const process = waiting.shift();
    up = process === undefined ? null : down(context, process, () => world.stop(process));
    if (process !== undefined) world.agenda.in(everyMs, next);
  };
  next();
  return () => {
    waiting.length = 0;
    up?.();
    up = null;
  };
}

/** On for `everyMs`, off for as long, and so on, until it ends. */
export function onAndOff({ world }: FaultContext, everyMs: number, begin: () => () => void): () => void {
  let end: (() => void) | null = null;
  let isOver = false;
  const turn = (): void => {
    if (isOver) return;
    if (end === null) end = begin();
    else {
      end();
      end = null;
    }
    world.agenda.in(everyMs, turn);
  };
  turn();
  return () => {
    isOver = true;
    end?.();
  };
}
