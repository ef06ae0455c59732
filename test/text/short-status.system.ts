/** The short status speaks the operator's language in every state that the simulator reaches. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import type { World } from "../../sim/world.js";
import type { StatusReport } from "../../src/core/model/admin.js";
import { isLed } from "../../src/text/service.js";
import { renderShortStatus } from "../../src/text/short-status.js";
import { PLAIN } from "../../src/text/terminal.js";
import { scaled } from "../support/scale.js";

/** Codes such as `stale_epoch` are names, and do not match. */
const JARGON = /.*\b(ticket|epoch|term|promise)[sd]?\b.*/gi;
const LOOK_EVERY_MS = 1000;

/** Each witness's status, now and then, and whenever a group's mode or plan has changed. */
function collect(world: World, statuses: StatusReport[]): void {
  const last = new Map<string, string>();
  world.watch({
    onState: ({ id, witness }) => {
      const groups = Object.values(witness?.state.groups ?? {});
      const moment = [
        Math.floor(world.agenda.nowMs / LOOK_EVERY_MS),
        ...groups.map(({ mode, plan }) => [mode, plan?.epoch, plan?.status]),
      ].join();
      if (last.get(id) === moment) return;
      last.set(id, moment);
      const response = witness?.status();
      if (response?.kind === "status") statuses.push(response.status);
    },
  });
}

for (const [ending, expected] of [
  ["heal", ["no leader", "hold", "running", "done"]],
  ["restore", ["unconfirmed"]],
  ["takeover", ["no leader", "unconfirmed"]],
  ["enable", ["observe"]],
] as const)
  test(`no ticket, epoch, term or promise in runs that end with: ${ending}`, () => {
    const [lines, states] = [new Set<string>(), new Set<string | undefined>()];
    const look = (status: StatusReport): void => {
      for (const line of renderShortStatus(status, status, PLAIN).match(JARGON) ?? []) lines.add(line);
      if (!isLed(status)) states.add("no leader");
      for (const { group } of status.groups) {
        states.add(group.mode).add(group.plan?.status);
        if (group.ticket.unconfirmed) states.add("unconfirmed");
      }
    };
    const lacking = (): string[] => expected.filter((one) => !states.has(one));
    // Other seeds may have to reach a state that these miss.
    const runs = scaled(20, 2);
    for (let [seed, played] = [1, 0]; played < runs || (lacking().length > 0 && played < runs + 10); seed++) {
      const plan = drawPlan(seed);
      if (plan.ending.kind !== ending) continue;
      played++;
      // Rendering needs `Date`, which a simulation forbids.
      const statuses: StatusReport[] = [];
      runSimulation({ plan }, { attach: (world) => collect(world, statuses) });
      for (const status of statuses) look(status);
    }
    assert.deepEqual([...lines], []);
    assert.deepEqual(lacking(), []);
  });
