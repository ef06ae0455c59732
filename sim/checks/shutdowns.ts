/**
 * A shutdown waits for its moves, but not for ever. A shutdown move needs a shutdown, starts no
 * hold-down, and is never rolled back. Services that were stopped for a shutdown stay stopped.
 */
import { SHUTDOWN_PATIENCE_MS, SHUTDOWN_WAIT_MS } from "../../src/core/agent/shutdown.js";
import type { GroupState, State } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

export const MOVES_FIRST = "S6 ShutdownMovesFirst";
export const ENDS = "S6 ShutdownEnds";
const STAYS_STOPPED = "S1 StoppedForGood";
/** An agent knows the time only as of its last tick. Unit: ms. */
const TICKS_MS = 200;

/** The shutdown as one process of an agent has seen it. Times are on its clock. */
interface Seen {
  readonly incarnation: number;
  readonly sinceMs: number;
  index: number;
  /** The last reply that named a move, or else the beginning. */
  movedAtMs: number;
  isMoving: boolean;
  isProceeding: boolean;
}

export function watchShutdowns(world: World, hosts: Hosts): void {
  const shutdowns = new Map<Host, Seen>();
  const sites = new Set<string>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    const { agent, incarnation } = host;
    const nowMs = host.clock.monoMs(world.agenda.nowMs);
    if (input.kind === "shutdown" && shutdowns.get(host)?.incarnation !== incarnation) {
      const times = { sinceMs: nowMs, movedAtMs: nowMs };
      shutdowns.set(host, { incarnation, index: 0, ...times, isMoving: false, isProceeding: false });
      sites.add(host.site);
    }
    const seen = shutdowns.get(host);
    if (seen?.incarnation !== incarnation) return;
    if (
      input.kind === "reply" &&
      input.reply.incarnation === incarnation &&
      input.reply.index >= seen.index
    ) {
      seen.index = input.reply.index;
      seen.isMoving = input.reply.groups.some(({ isMoving }) => isMoving);
      if (seen.isMoving) seen.movedAtMs = nowMs;
    }
    const dueMs = Math.min(seen.sinceMs + SHUTDOWN_WAIT_MS, seen.movedAtMs + SHUTDOWN_PATIENCE_MS);
    for (const effect of effects) {
      if (
        seen.isProceeding &&
        (effect.kind === "start" || (effect.kind === "deadline" && effect.untilMonoMs < Infinity))
      )
        throw new Violation(STAYS_STOPPED, `${agent} lets services run after its shutdown has proceeded`);
      if (effect.kind !== "report" || seen.isProceeding) continue;
      seen.isProceeding = effect.report.shutdown === "proceeding";
      if (seen.isProceeding && seen.isMoving && nowMs < dueMs - TICKS_MS && host.disturbedAtMs === 0)
        throw new Violation(MOVES_FIRST, `${agent} shuts down in the middle of a move`);
      if (!seen.isProceeding && nowMs > dueMs + TICKS_MS && host.isResponsive)
        throw new Violation(ENDS, `${agent} has kept its shutdown waiting for ${nowMs - seen.sinceMs} ms`);
    }
  };

  const check = (state: State, was: GroupState, { id, plan, lastSwitchAtMs }: GroupState): void => {
    if (plan?.isForShutdown !== true) return;
    const wrong = (what: string): Violation =>
      new Violation(MOVES_FIRST, `the shutdown move of ${id} to ${plan.to}, epoch ${plan.epoch}, ${what}`);
    if (!sites.has(plan.from ?? "")) throw wrong("follows no shutdown");
    const isAborted = Object.values(state.groups).some(
      (one) => one.plan?.index === plan.index && one.plan.aborted,
    );
    if (plan.status === "rolled_back" && !isAborted) throw wrong("is rolled back");
    if (was.plan?.epoch === plan.epoch && was.lastSwitchAtMs !== lastSwitchAtMs)
      throw wrong("starts a hold-down");
  };

  let newest: State | undefined;
  world.watch({
    onState: ({ witness }) => {
      const [before, state] = [newest, witness?.state];
      if (state === undefined || state.appliedIndex <= (before?.appliedIndex ?? 0)) return;
      newest = state;
      if (before?.groups === state.groups) return;
      for (const group of Object.values(state.groups)) {
        const was = before?.groups[group.id];
        if (was !== undefined && was !== group) check(state, was, group);
      }
    },
  });
}
