/** Who says what when there is no leader, at the default timings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaderAlarms } from "../../sim/checks/leader-alarm.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import type { AlarmEffect } from "../../sim/world/receivers.js";
import { leads, World } from "../../sim/world.js";
import { PROFILES } from "../../src/schema/defaults.js";

function scene() {
  const { timings } = PROFILES.wan;
  const config = {
    ...documentOf({ ...SMALL_CLUSTER, agents: 1, notify: true, tickMs: timings.tickMs }),
    timings,
  };
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 2] });
  const hosts = new Hosts(world);
  new LeaderAlarms(world);
  const attempts: (AlarmEffect & { readonly by: string })[] = [];
  world.watch({
    onEffect: ({ id }, effect) => {
      if (effect.kind === "alarm") attempts.push({ ...effect, by: id });
    },
  });
  const to = (receiver: string) => attempts.filter((one) => one.receiver.id === receiver);
  const chat = (): string[] => to("chat").map(({ by, alarm }) => `${alarm.event} ${by}`);
  const cut = (id: string): (() => void) => {
    const lifts = world.processes.flatMap((other) => [
      world.network.impose(id, other.id, { cut: true }),
      world.network.impose(other.id, id, { cut: true }),
    ]);
    return () => {
      for (const lift of lifts) lift();
    };
  };
  const settle = (): void => {
    assert.ok(world.runUntil(() => hosts.open("shop").join() === "a", 60_000));
    world.run(15_000);
  };
  return { world, to, chat, cut, settle };
}

test("witnesses that lose their leader together name one incident, and what serves on the failsafe", () => {
  const { world, to, chat, cut, settle } = scene();
  settle();
  const lifts = [cut("w-a"), cut("w-b")];
  world.run(29_000);
  assert.deepEqual(chat(), []);
  world.run(120_000);
  assert.deepEqual(chat().sort(), ["no_leader w-a", "no_leader w-b", "no_leader w-c"]);
  for (const { alarm } of to("chat")) assert.match(alarm.text, / Serving on the failsafe: shop\.$/);
  for (const lift of lifts) lift();
  world.run(10_000);
  assert.deepEqual(chat().slice(3).sort(), ["leader_back w-a", "leader_back w-b", "leader_back w-c"]);
  assert.equal(new Set(to("chat").map(({ alarm }) => alarm.index)).size, 1);
});

test("a witness that is cut off claims no more than that, and its incident is not that of a later outage", () => {
  const { world, to, chat, cut, settle } = scene();
  settle();
  cut("w-a");
  world.run(40_000);
  assert.deepEqual(chat(), ["no_leader w-a"]);
  assert.match(
    to("chat")[0]?.alarm.text ?? "",
    /^w-a has heard no leader for 30 s\. Either it is cut off, .*possible\.$/,
  );
  world.crash(world.process("w-b"));
  world.run(40_000);
  world.start(world.process("w-b"));
  world.run(10_000);
  assert.deepEqual(chat(), ["no_leader w-a", "no_leader w-c", "leader_back w-c"]);
  const [alone, raised, ended] = to("chat").map(({ alarm }) => alarm.index);
  assert.ok(alone !== raised && raised === ended);
});

test("a receiver that does not answer is tried ever less often, and an end that it misses holds up no alarm", () => {
  const { world, to, cut, settle } = scene();
  settle();
  const lift = cut("w-a");
  world.run(160_000);
  // After pauses of 1, 2, 4, 8, 16, 32 and 60 s, each with a second for the attempt.
  assert.ok([7, 8].includes(to("gone").length), `${to("gone").length} attempts`);
  lift();
  world.run(10_000);
  cut("w-a");
  world.run(33_000);
  const first = to("gone").flatMap(({ attempt, alarm }) => (attempt === 1 ? [alarm.event] : []));
  assert.deepEqual(first, ["no_leader", "leader_back", "no_leader"]);
});

test("a witness that starts and finds no leader raises the alarm, but only once there is a cluster", () => {
  const { world, chat, cut, settle } = scene();
  const lifts = [cut("w-a"), cut("w-b")];
  world.run(60_000);
  assert.deepEqual(chat(), []);
  for (const lift of lifts) lift();
  settle();
  for (const process of world.processes) world.crash(process);
  world.start(world.process("w-c"));
  world.run(32_000);
  assert.deepEqual(chat(), ["no_leader w-c"]);
});

test("a long pause and a lost leader raise no alarm", () => {
  const { world, chat, settle } = scene();
  settle();
  world.pause(world.process("w-a"));
  world.run(60_000);
  world.resume(world.process("w-a"));
  world.run(5000);
  world.crash(world.processes.find(leads) ?? assert.fail("nobody leads"));
  world.run(40_000);
  assert.deepEqual(chat(), []);
});
