/** An agent with many groups: its messages grow in size with the groups, and not also in number. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { leaseTerms } from "../../src/core/model/agents/lease.js";
import { LEASE_MS, Scene } from "./failsafe-fixture.js";

const GROUPS = 60;

function begin(shape: Partial<ClusterShape> = {}): Scene {
  const scene = new Scene(1, { groups: GROUPS, tickMs: 50, ...shape });
  for (const host of scene.hosts.all) host.toolTimeFactor = 0;
  return scene.begin();
}

/** The agent's reports and the leader's replies to it during `play`, for each interval between renewals. */
function ratesOf(scene: Scene, agent: string, play: () => void): { reports: number; replies: number } {
  const { world, hosts, config } = scene;
  const { onStep } = hosts;
  const fromMs = world.agenda.nowMs;
  let [reports, copies] = [0, 0];
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    if (host.agent !== agent) return;
    reports += effects.filter(({ kind }) => kind === "report").length;
    if (input.kind === "reply") copies++;
  };
  play();
  const intervals = (world.agenda.nowMs - fromMs) / leaseTerms(config.timings).renewEveryMs;
  return { reports: reports / intervals, replies: copies / world.processes.length / intervals };
}

/** Each group gets its ticket at another moment. */
function moveInTurn(scene: Scene): void {
  for (const { id } of scene.config.groups) scene.switchover("b", { group: id });
  for (const { id } of scene.config.groups) scene.movesTo("b", id);
}

test("many groups share their messages, when they move and when they renew", () => {
  const scene = begin();
  const moving = ratesOf(scene, "b-1", () => moveInTurn(scene));
  assert.ok(moving.reports < 11 && moving.replies < 20, JSON.stringify(moving));
  scene.serves("b");
  const idle = ratesOf(scene, "b-1", () => scene.serves("b"));
  assert.ok(idle.reports < 2.5 && idle.replies < 2.5, JSON.stringify(idle));
});

test("the switch of one group among many waits for no report", () => {
  const scene = begin();
  scene.world.run(LEASE_MS);
  const ops = new Set<string>();
  const reported: boolean[] = [];
  scene.hosts.onStep = ({ agent }, input, effects) => {
    if (input.kind === "performed" && ops.has(`${agent} ${input.op}`))
      reported.push(effects.some(({ kind }) => kind === "report"));
    for (const one of effects)
      if (
        one.kind === "close" ||
        (one.kind === "open" && one.fresh) ||
        (one.kind === "arm" && agent === "b-1")
      )
        ops.add(`${agent} ${one.op}`);
  };
  scene.switchover("b");
  scene.movesTo("b");
  assert.ok(reported.length >= 3 && reported.every(Boolean), reported.join());
});

test("the leader hears of every renewal, even if it needs no promise", () => {
  const scene = begin({ groups: 3, failsafe: "always" });
  scene.untilPanel([]);
  const asked = new Set<string>();
  scene.hosts.onStep = (_host, _input, effects) => {
    for (const effect of effects)
      for (const { group, renew } of effect.kind === "report" ? effect.report.groups : [])
        if (renew !== null) asked.add(group);
  };
  scene.serves("a");
  assert.equal(asked.size, 3);
});
