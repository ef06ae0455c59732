/** A rolling upgrade, one witness at a time, with some downgrades along the way. */
import {
  logVersionOf,
  PREVIOUS_RELEASE,
  type Release,
  THIS_RELEASE,
} from "../../src/core/model/log/log-version.js";
import type { Process, World } from "../world.js";
import type { Family, FaultContext, ReleaseMove } from "./faults.js";
import { down } from "./machines.js";

/**
 * After a downgrade, the operator waits until the others know of it before upgrading the last witness, because nobody
 * can go back after that. Longer than the slowest link, and than a missing witness counts as live. Unit: ms.
 */
const LOOKS_MS = 10_000;

/** What a cluster runs before this fault: this code, announcing the log version of the previous release. */
export const RELEASE_BEFORE: Release = { ...THIS_RELEASE, logVersion: PREVIOUS_RELEASE.logVersion };

const MOVES: readonly ReleaseMove[] = ["on", "on", "wait", "wait", "back"];

const underWay = new WeakSet<World>();

export const RELEASES: Family<"release"> = {
  release: {
    // Drawn only for some plans (random-plan.ts).
    weight: 1,
    lastsMs: [3000, 30_000],
    draw: (dice) => ({
      everyMs: dice.spread(100, 2000),
      moves: Array.from({ length: dice.between(1, 8) }, () => dice.pick(MOVES)),
    }),
    begin: (context, { everyMs, moves }) => {
      // Only one upgrade at a time.
      if (underWay.has(context.world)) return undefined;
      underWay.add(context.world);
      const end = installInTurn(context, everyMs, moves);
      return () => {
        end();
        underWay.delete(context.world);
      };
    },
  },
};

/** The log version has not advanced, and a member that is not upgraded keeps it that way. */
function canGoBack({ world: { processes } }: FaultContext): boolean {
  const states = processes.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  const newest = states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
  const isMember = (id: string): boolean => newest?.members.some(({ witness }) => witness === id) === true;
  const isOpen = processes.some(({ id, release }) => release !== THIS_RELEASE && isMember(id));
  return isOpen && states.every((state) => logVersionOf(state) < THIS_RELEASE.logVersion);
}

function installInTurn(context: FaultContext, everyMs: number, moves: readonly ReleaseMove[]): () => void {
  const { world } = context;
  let finish: (() => void) | null = null;
  let isOver = false;
  let turn = 0;
  let takenBackAtMs = Number.NEGATIVE_INFINITY;

  const install = (process: Process, release: Release): void => {
    const start = down(context, process, () => world.stop(process));
    finish = () => {
      // Another fault may have started it in the meantime, or it may be slow to stop.
      world.crash(process);
      process.release = release;
      start();
    };
  };
  const next = (): void => {
    finish?.();
    finish = null;
    if (isOver) return;
    const { nowMs } = world.agenda;
    const old = world.processes.filter(({ release }) => release !== THIS_RELEASE);
    const upgraded = world.processes.filter(({ release }) => release === THIS_RELEASE);
    const [first] = old;
    const [latest] = upgraded;
    if (first === undefined) return;
    const move = moves[turn++ % moves.length];
    if (move === "back" && latest !== undefined && canGoBack(context)) {
      takenBackAtMs = nowMs;
      install(latest, RELEASE_BEFORE);
    } else if (move !== "wait" && (old.length > 1 || nowMs - takenBackAtMs > LOOKS_MS))
      install(first, THIS_RELEASE);
    world.agenda.in(everyMs, next);
  };
  next();
  return () => {
    isOver = true;
    finish?.();
    finish = null;
  };
}
