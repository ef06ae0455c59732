/** Disks that are slow, do not answer, or are lost. */
import type { Family } from "./faults.js";
import { down } from "./machines.js";

export const DISKS: Family<"disk_stall" | "disk_slow" | "disk_full" | "disk_lost" | "disk_old" | "disk_rot"> =
  {
    disk_stall: {
      weight: 1,
      lastsMs: [100, 8000],
      draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses) }),
      begin: (context, { witness }) => {
        const { world } = context;
        const process = world.process(witness);
        return context.overlap(
          `stalled ${witness}`,
          () => world.stallDisk(process),
          () => {
            world.unstallDisk(process);
            // A start during the stall had no effect.
            world.start(process);
          },
        );
      },
    },
    disk_slow: {
      weight: 1,
      lastsMs: [500, 20_000],
      draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), ms: dice.spread(10, 1000) }),
      begin: ({ world }, { witness, ms }) => {
        const process = world.process(witness);
        process.diskMs = [0, ms];
        return () => {
          process.diskMs = null;
        };
      },
    },
    disk_full: {
      weight: 1,
      lastsMs: [100, 8000],
      draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses) }),
      begin: (context, { witness, hasReserve = false }) => {
        const { world } = context;
        const process = world.process(witness);
        const condition = hasReserve ? "isOnReserve" : "isDiskFull";
        return context.overlap(
          `${condition} ${witness}`,
          () => {
            process[condition] = true;
          },
          () => {
            process[condition] = false;
            world.start(process);
          },
        );
      },
    },
    disk_lost: {
      weight: 1,
      lastsMs: [50, 4000],
      draw: (dice, { expendable }) => ({ witness: dice.pick(expendable) }),
      begin: (context, { witness }) => {
        const { world } = context;
        const process = world.process(witness);
        return down(context, process, () => {
          world.crash(process);
          world.wipe(process);
        });
      },
    },
    disk_old: {
      // Never drawn at random: nothing in a complete copy shows that it is old, so restoring one is forbidden
      // (docs/internals/decisions.md, "The disk"). Tests use it deliberately to show the effect.
      weight: 0,
      lastsMs: [500, 10_000],
      draw: (dice, { expendable }) => ({ witness: dice.pick(expendable) }),
      begin: ({ world }, { witness }) => {
        const process = world.process(witness);
        const putBack = process.disk.copied();
        return () => {
          world.crash(process);
          putBack();
          world.start(process);
        };
      },
    },
    disk_rot: {
      weight: 2,
      lastsMs: [50, 4000],
      draw: (dice, { expendable }) => ({
        witness: dice.pick(expendable),
        damage: dice.pick([
          "entry",
          "entry",
          "mark",
          "slot",
          "snapshot",
          "swapped",
          "unreadable",
          "batches",
          "batches",
          "leveldb",
          "both_slots",
        ]),
      }),
      begin: (context, { witness, damage }) => {
        const { world } = context;
        const process = world.process(witness);
        return down(context, process, () => {
          world.crash(process);
          process.disk.damage(damage, process.dice);
        });
      },
    },
  };
