/** Faults that would first show in a failover: checks without a verdict, and disks that take no writes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTICED_MS } from "../../sim/checks/readiness.js";
import type { Fault } from "../../sim/faults/faults.js";
import { leads } from "../../sim/world.js";
import { findingsOf } from "../../src/text/summary.js";
import { Scene, scenario } from "./failsafe-fixture.js";
import { played } from "./readiness-fixture.js";

function begin(seed: number) {
  const scene = new Scene(seed, { agents: 0, notify: true });
  const status = () => {
    const answer = scene.ask({ kind: "status", linearizable: false });
    return answer.kind === "status" ? answer.status : assert.fail(answer.kind);
  };
  const readiness = () => status().groups[0]?.readiness ?? assert.fail();
  const events = new Set<string>();
  scene.world.receivers.onAttempt = ({ message }) => {
    for (const { event } of message.notices) events.add(event);
  };
  scene.world.run(NOTICED_MS);
  assert.equal(readiness().state, "ready");
  return { scene, world: scene.world, status, readiness, events };
}

scenario("a primary that stays unknown is not ready, critical, and pages", (seed) => {
  const { world, status, readiness, events } = begin(seed);
  const repair = world.outside.setHostile("shop/a/web", ["unjudged"], null);
  world.run(NOTICED_MS);
  const { state, obstacles } = readiness();
  assert.deepEqual([state, obstacles[0]?.code], ["not_ready", "primary_unknown"]);
  assert.match(obstacles[0]?.message ?? "", /shop\/a\/web gives no verdict/);
  assert.equal(findingsOf(status())[0]?.level, "critical");
  assert.ok(events.has("switch_blocked"), [...events].join());
  repair();
  world.run(NOTICED_MS);
  assert.deepEqual([readiness().state, readiness().warnings], ["ready", []]);
});

scenario("a primary on which the remaining witnesses disagree pages too", (seed) => {
  const { world, readiness, events } = begin(seed);
  world.crash(world.process("w-c"));
  world.run(NOTICED_MS);
  world.outside.set("shop/a/web", "silent", "w-b");
  world.run(3 * NOTICED_MS);
  assert.equal(readiness().obstacles[0]?.code, "primary_unknown");
  assert.ok(events.has("switch_blocked"), [...events].join());
});

scenario("a primary that is unknown for a moment is not called ready, and pages nobody", (seed) => {
  const { scene, world, readiness, events } = begin(seed);
  const repair = world.outside.setHostile("shop/a/web", ["unjudged"], null);
  scene.until("it is unknown", () => scene.group()?.notedCode === "primary_unknown");
  assert.equal(readiness().state, "pending");
  repair();
  world.run(NOTICED_MS);
  assert.ok(!events.has("switch_blocked"));
});

scenario("a check without a verdict at one witness is a warning while all is well", (seed) => {
  const { world, readiness } = begin(seed);
  world.outside.setHostile("shop/a/web", ["unjudged"], "w-a");
  world.run(NOTICED_MS);
  const { state, warnings } = readiness();
  assert.deepEqual([state, warnings[0]?.code, warnings[0]?.witnesses], ["ready", "no_verdict", ["w-a"]]);
});

scenario("stalled disks are reported even if that cannot be written to the log", (seed) => {
  const { world, readiness } = begin(seed);
  for (const process of world.processes) if (!leads(process)) world.stallDisk(process);
  world.run(NOTICED_MS);
  assert.match(readiness().obstacles[0]?.message ?? "", /the disk of w-. .*check the device/);
  for (const { clock } of world.processes) clock.isShortOfCpu = true;
  world.run(NOTICED_MS);
  assert.match(readiness().obstacles[0]?.message ?? "", /^(?!.*device).*its host is short of CPU/);
});

scenario("a witness that was paused during the test of its disk does not blame the disk", (seed) => {
  const { scene, world } = begin(seed);
  const process = world.process("w-b");
  const seen: string[] = [];
  world.watch({
    onEffect: (at, effect) => {
      if (at !== process) return;
      seen.push(
        effect.kind === "publish" && effect.event.kind === "warning" ? effect.event.code : effect.kind,
      );
    },
  });
  scene.until("it tests its disk", () => seen.includes("check_disk"));
  world.pause(process);
  world.run(2000);
  world.resume(process);
  world.run(2000);
  assert.ok(seen.includes("stalled") && !seen.includes("disk_fault"));
});

const noVerdict = (target: string, answer: "unjudged" | "blind", seenBy?: string): Fault => ({
  atMs: 0,
  kind: "hostile_service",
  target: `shop/a/${target}`,
  answers: [answer],
  ...(seenBy === undefined ? {} : { seenBy }),
});

const ROUNDS: readonly (readonly [string, readonly Fault[], string])[] = [
  [
    "the tie-breaker's disk is full",
    [{ atMs: 0, kind: "disk_full", witness: "w-c", hasReserve: true }],
    "no_majority",
  ],
  ["the tie-breaker's disk stalls", [{ atMs: 0, kind: "disk_stall", witness: "w-c" }], "no_majority"],
  ["the disk at the primary's site stalls", [{ atMs: 0, kind: "disk_stall", witness: "w-a" }], "to b"],
  [
    "the tie-breaker cannot check the primary",
    ["web", "api"].map((one) => noVerdict(one, "unjudged", "w-c")),
    "primary_unseen",
  ],
  ["the tie-breaker can run one of two checks", [noVerdict("web", "unjudged", "w-c")], "to b"],
  ["a check passes, but could never fail", [noVerdict("web", "blind")], "primary_unseen"],
];

for (const [what, faults, expected] of ROUNDS)
  test(`readiness is true if ${what}`, () => assert.ok(played({}, [faults]).includes(expected)));
