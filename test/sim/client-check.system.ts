/** What is said about clients, and when, at the default timings. The name has a TTL of 30 s. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientChecks } from "../../sim/checks/client-check.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { GroupReport } from "../../src/core/model/admin.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import { type Alarm, isPager } from "../../src/core/model/notify.js";
import type { TakeoverReport } from "../../src/core/model/takeover.js";
import { PROFILES } from "../../src/schema/defaults.js";

const KEY = "shop/client";

function scene(shape: Partial<ClusterShape> = {}, group: Partial<GroupConfig> = {}) {
  const { timings } = PROFILES.wan;
  const document = documentOf({
    ...SMALL_CLUSTER,
    agents: 1,
    notify: true,
    client: true,
    tickMs: timings.tickMs,
    ...shape,
  });
  const config = { ...document, timings, groups: document.groups.map((one) => ({ ...one, ...group })) };
  const world = new World({
    seed: 3,
    config,
    loss: 0,
    delayMs: [1, 2],
    ...(shape.smallParts && { smallView: 1 }),
  });
  new Hosts(world);
  new ClientChecks(world);
  /** What `chat`, with the first release's default events, is told about clients. */
  const told: string[] = [];
  const alarms: Alarm[] = [];
  world.watch({
    onEffect: (_, effect) => {
      if (!("receiver" in effect) || effect.receiver.id !== "chat") return;
      if (effect.kind === "alarm") alarms.push(effect.alarm);
      const notices =
        effect.kind === "alarm"
          ? (effect.alarm.groups ?? [])
          : effect.message.notices.filter(({ event }) => event.endsWith("served"));
      told.push(...notices.map(({ text }) => text));
    },
  });
  const at = (id: string): GroupReport => {
    const answer = world.process(id).witness?.status();
    return (answer?.kind === "status" && answer.status.groups[0]) || assert.fail("no status");
  };
  const states = (): string => ["w-a", "w-b", "w-c"].map((id) => at(id).clients?.state).join();
  const cut = (id: string, ...others: string[]): (() => void)[] =>
    others.flatMap((other) => [
      world.network.impose(id, other, { cut: true }),
      world.network.impose(other, id, { cut: true }),
    ]);
  const switchover = (): void => {
    const request = {
      kind: "switchover",
      group: "shop",
      to: siteId("b"),
      by: "ann",
      reason: "test",
    } as const;
    world.request(world.process("w-a"), request, ({ kind }) => assert.equal(kind, "accepted"));
  };
  const loseSiteAndTieBreaker = (): void => {
    cut("w-b", "site a");
    for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  };
  world.run(25_000);
  return { world, told, alarms, at, states, cut, switchover, loseSiteAndTieBreaker };
}

for (const smallParts of [false, true])
  test(`a failure that only clients feel is reported and moves nothing (views in parts: ${smallParts})`, () => {
    const { world, told, at, states } = scene({ smallParts });
    assert.deepEqual([states(), told], ["served,served,served", []]);
    const { group, readiness, ownProbes } = at("w-b");
    world.outside.set(KEY, "wrong");
    world.run(15_000);
    assert.equal(states(), "not_served,not_served,not_served");
    assert.match(told.join("\n"), /^shop is NOT SERVED: the client check fails at w-., w-.*\(status 500\)$/);
    assert.deepEqual(
      [at("w-b").group.lastEpoch, at("w-b").readiness, ownProbes],
      [group.lastEpoch, readiness, undefined],
    );
    const leader = world.processes.find(leads) ?? assert.fail();
    world.crash(leader);
    world.start(leader);
    world.run(20_000);
    assert.equal(told.length, 1);
    world.outside.set(KEY, "up");
    world.run(10_000);
    assert.equal(states(), "served,served,served");
    assert.match(told.slice(1).join("\n"), /^shop is served again: .*$/);
  });

test("a short outage is measured, and wakes nobody", () => {
  const { world, told, at } = scene();
  world.outside.set(KEY, "refused");
  world.run(7000);
  world.outside.set(KEY, "up");
  world.run(20_000);
  const [outage = assert.fail(), ...more] = at("w-b").clients?.measured?.outages ?? [];
  assert.ok(Math.abs((outage.untilMs ?? 0) - outage.fromMs - 7000) <= outage.resolutionMs);
  assert.deepEqual([told, more], [[], []]);
});

test("one witness's broken resolver raises no alarm, not even when it loses the others", () => {
  const { world, told, at, states, cut } = scene();
  world.outside.set(KEY, "silent", "w-b");
  world.run(60_000);
  assert.equal(states(), "served,served,served");
  cut("w-b", "w-a", "w-c");
  world.run(60_000);
  assert.deepEqual([at("w-b").clients?.state, told], ["unknown", []]);
});

test("a witness that reaches nothing claims nothing about clients", () => {
  const { world, told, at, states, cut } = scene({ agents: 0 });
  cut("w-c", "w-a", "w-b", "site a", "site b");
  world.run(60_000);
  assert.deepEqual([states(), told], ["served,served,unknown", []]);
  assert.match(at("w-c").clients?.message ?? "", /its own network may be the cause/);
});

test("a group that waits for its first primary raises no alarm", () => {
  const { world, told, at } = scene({}, { mode: "hold" });
  world.run(120_000);
  assert.deepEqual([at("w-a").clients?.expected, told], ["start", []]);
});

test("a slow planned move and its TTL raise no alarm", () => {
  const { world, told, at, states, switchover } = scene(
    {},
    { promote: { command: ["/bin/true"], timeoutMs: 600_000 } },
  );
  world.outside.hookMs.set("promote", 18_000);
  switchover();
  world.run(15_000);
  assert.equal(at("w-b").clients?.expected, "move");
  world.run(15_000);
  assert.equal(at("w-b").clients?.expected, "ttl");
  world.run(60_000);
  assert.deepEqual([states(), told], ["served,served,served", []]);
});

test("a planned move that hangs hides the outage for no more than half a minute", () => {
  const { world, told, at, switchover } = scene(
    {},
    { promote: { command: ["/bin/true"], timeoutMs: 600_000 } },
  );
  world.outside.hooks.set("promote", "hangs");
  switchover();
  world.run(38_000);
  assert.equal(at("w-b").group.plan?.status, "running");
  assert.match(told.join(), /^shop is NOT SERVED/);
});

test("a TTL does not hide that the new primary is down", () => {
  const { world, told, switchover } = scene();
  switchover();
  world.run(3000);
  for (const site of ["a", "b"]) world.outside.set(`shop/${site}/web`, "refused");
  world.run(16_000);
  assert.match(told.join(), /^shop is NOT SERVED/);
});

test("the last witness reports all its groups in one message, with its own probes and its warning", () => {
  const { world, told, alarms, at, loseSiteAndTieBreaker } = scene({ groups: 2 });
  loseSiteAndTieBreaker();
  world.run(20_000);
  assert.deepEqual([told.length, alarms.length], [2, 1]);
  assert.match(told[0] ?? "", /^shop is NOT SERVED, as seen from w-b: .* if it is merely cut off/);
  const { clients, ownProbes = [] } = at("w-b");
  assert.deepEqual([clients?.state, clients?.isLocal], ["not_served", true]);
  assert.deepEqual(
    ownProbes.map(({ site, opinion }) => `${site} ${opinion}`),
    ["a down", "b up"],
  );
});

test("a witness that is cut off does not resolve an incident that the majority holds open", () => {
  const { world, cut } = scene({ agents: 0 });
  let resolves = 0;
  world.watch({
    onEffect: (_, effect) => {
      if (effect.kind === "alarm" && isPager(effect.receiver)) resolves += effect.alarm.resolves?.length ?? 0;
    },
  });
  world.outside.set(KEY, "wrong");
  world.run(20_000);
  const lifts = cut("w-b", "w-a", "w-c");
  world.run(15_000);
  for (const id of ["w-a", "w-c"]) world.outside.set(KEY, "silent", id);
  world.outside.set(KEY, "up");
  world.run(10_000);
  assert.equal(resolves, 0);
  for (const id of ["w-a", "w-c"]) world.outside.set(KEY, "up", id);
  for (const lift of lifts) lift();
  world.run(25_000);
  assert.equal(resolves, 1);
});

test("a restart without a leader does not start the TTL of an old move again", () => {
  const { world, told } = scene({ agents: 0 });
  world.run(30_000);
  for (const process of world.processes) world.crash(process);
  world.outside.set(KEY, "wrong");
  world.start(world.process("w-b"));
  world.run(18_000);
  assert.match(told.join(), /^shop is NOT SERVED, as seen from w-b/);
});

test("a survivor that is restarted raises the same incidents again, and ends them", () => {
  const { world, alarms } = scene({ agents: 0 });
  world.outside.set(KEY, "wrong");
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  world.run(35_000);
  world.crash(world.process("w-b"));
  world.start(world.process("w-b"));
  world.run(35_000);
  world.outside.set(KEY, "up");
  world.start(world.process("w-a"));
  world.run(15_000);
  const ofLeader = alarms.filter(({ groups }) => groups === undefined);
  assert.equal(ofLeader.map(({ event }) => event).join(), "no_leader,no_leader,leader_back");
  assert.equal(new Set(ofLeader.map(({ index }) => index)).size, 1);
  assert.equal(alarms.findLast(({ groups }) => groups !== undefined)?.event, "served");
});

test("a takeover ends both alarms of the survivor", () => {
  const { world, alarms, at, loseSiteAndTieBreaker } = scene({ agents: 0 });
  loseSiteAndTieBreaker();
  world.run(40_000);
  let confirmed: TakeoverReport["confirmation"] | undefined;
  for (let second = 0; second < 60; second++) {
    const request = {
      kind: "takeover",
      to: siteId("b"),
      by: "ann",
      ...(confirmed && { confirmed }),
    } as const;
    world.request(world.process("w-b"), request, (answer) => {
      if (answer.kind === "takeover" && answer.report.stage === "ready")
        confirmed = answer.report.confirmation;
    });
    world.run(1000);
  }
  assert.equal(at("w-b").clients?.state, "served");
  assert.equal(alarms.map(({ event }) => event).join(), "not_served,no_leader,leader_back,served");
});
