/** Faults of the links between places: cut, flapping, clogged, lossy, delayed; separately for each direction. */
import { Dice } from "../dice.js";
import { ANYWHERE, type Condition } from "../world/network.js";
import { NAMES } from "../world/outside.js";
import type { World } from "../world.js";
import type { Family, FaultContext, FaultTargets } from "./faults.js";
import { onAndOff } from "./machines.js";

const LASTS = [100, 15_000] as const;
const BURST_MS = [200, 2000] as const;

function place(dice: Dice, { witnesses, sites }: FaultTargets): string {
  return dice.pick([...witnesses, ...witnesses, ...sites.map((site) => `site ${site}`), NAMES]);
}

/** A direction with a witness at one end, since nobody else sends anything. */
function link(dice: Dice, targets: FaultTargets): { from: string; to: string } {
  const witness = dice.pick(targets.witnesses);
  const other = dice.chance(0.15) ? ANYWHERE : place(dice, targets);
  return dice.chance(0.5) ? { from: witness, to: other } : { from: other, to: witness };
}

function impose(
  { world }: FaultContext,
  { from, to }: { readonly from: string; readonly to: string },
  condition: Condition,
) {
  return world.network.impose(from, to, condition);
}

/** Begins the fault `bursts`; returns what ends it. */
export function loseInBursts(
  { agenda, network, options }: World,
  from: string,
  to: string,
  share: number,
): () => void {
  const dice = new Dice(options.seed, `bursts ${from} ${to} ${agenda.nowMs}`);
  const both = (condition: Condition): (() => void) => {
    const ends = [network.impose(from, to, condition), network.impose(to, from, condition)];
    return () => {
      for (const end of ends) end();
    };
  };
  const meanPauseMs = ((BURST_MS[0] + BURST_MS[1]) / 2) * (1 / share - 1);
  let isOver = false;
  // The link counts as faulty between bursts too.
  let lift = both({});
  const turn = (isCut: boolean): void => {
    if (isOver) return;
    lift();
    lift = both({ cut: isCut });
    const pauseMs = Math.ceil(-meanPauseMs * Math.log(dice.between(1, 1000) / 1000));
    agenda.in(isCut ? dice.between(...BURST_MS) : pauseMs, () => turn(!isCut));
  };
  turn(false);
  return () => {
    isOver = true;
    lift();
  };
}

export const LINKS: Family<
  "cut" | "isolate" | "flap" | "clog" | "loss" | "bursts" | "copies" | "late" | "narrow" | "reset"
> = {
  cut: {
    weight: 4,
    lastsMs: LASTS,
    draw: link,
    begin: (context, way) => impose(context, way, { cut: true }),
  },
  isolate: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, targets) => ({ place: place(dice, targets) }),
    begin: ({ world }, { place: at }) => {
      const ends = [
        world.network.impose(at, ANYWHERE, { cut: true }),
        world.network.impose(ANYWHERE, at, { cut: true }),
      ];
      return () => {
        for (const end of ends) end();
      };
    },
  },
  flap: {
    weight: 1,
    lastsMs: [1000, 20_000],
    draw: (dice, targets) => ({ ...link(dice, targets), everyMs: dice.spread(50, 3000) }),
    begin: (context, { everyMs, ...way }) =>
      onAndOff(context, everyMs, () => impose(context, way, { cut: true })),
  },
  clog: {
    weight: 2,
    lastsMs: [100, 5000],
    draw: link,
    begin: (context, way) => impose(context, way, { clogged: true }),
  },
  loss: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, targets) => ({ ...link(dice, targets), share: dice.pick([0.1, 0.3, 0.6, 0.9]) }),
    begin: (context, { share: loss, ...way }) => impose(context, way, { loss }),
  },
  bursts: {
    weight: 1,
    lastsMs: [5000, 30_000],
    draw: (dice, targets) => ({ ...link(dice, targets), share: dice.pick([0.1, 0.3, 0.5]) }),
    begin: ({ world }, { from, to, share }) => loseInBursts(world, from, to, share),
  },
  copies: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, targets) => ({ ...link(dice, targets), share: dice.pick([0.1, 0.5, 1]) }),
    begin: (context, { share: copies, ...way }) => impose(context, way, { copies }),
  },
  late: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, targets) => ({ ...link(dice, targets), ms: dice.spread(20, 3000) }),
    begin: (context, { ms: lateMs, ...way }) => impose(context, way, { lateMs }),
  },
  narrow: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, targets) => ({ ...link(dice, targets), bytesPerMs: dice.spread(2, 200) }),
    begin: (context, { bytesPerMs, ...way }) => impose(context, way, { bytesPerMs }),
  },
  reset: {
    weight: 1,
    lastsMs: null,
    draw: (dice, { witnesses }) => {
      const [from = "", to = ""] = dice.shuffled(witnesses);
      return { from, to };
    },
    begin: ({ world }, { from, to }) => {
      world.network.reset(from, to);
      return undefined;
    },
  },
};
