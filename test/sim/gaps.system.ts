/** What people are told about the times in which no gate was open, compared with the simulated kernels. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { GapCheck, isGap } from "../../sim/checks/gaps.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { ANYWHERE } from "../../sim/world/network.js";
import { leads } from "../../sim/world.js";
import { outageSince } from "../../src/cli/follow/client-outage.js";
import { siteId } from "../../src/core/base/ids.js";
import { RECENT_GAP_MS } from "../../src/core/model/agents/gap.js";
import { reportOf } from "../../src/core/witness/status/report.js";
import { cluster } from "../cli/simulated-cluster.js";

async function begin(context: TestContext, shape: Partial<ClusterShape> = {}, isHeld = true) {
  const scene = await cluster(context, { oneCheck: true, ...shape });
  const { world, hosts, primary } = scene;
  if (isHeld) await scene.command("hold shop --reason work");
  const check = new GapCheck(world, hosts);
  const history = () => world.process("w-b").witness?.state.history ?? assert.fail();
  // Simulated clocks drift by several percent, which would hide errors of measurement.
  for (const { clock } of [...world.processes, ...hosts.all]) clock.setRate(world.agenda.nowMs, 1);
  world.run(1000);
  const truth = { shutMs: 0 };
  const sample = () => {
    if (hosts.open("shop").length === 0) truth.shutMs += 5;
    world.agenda.in(5, sample);
  };
  sample();
  const records = () => {
    world.run(6000);
    check.finish(history);
    return history()
      .filter(isGap)
      .map(({ message }) => message);
  };
  const freeze = (ms: number) => {
    primary.freeze();
    world.run(ms);
    primary.thaw();
  };
  const reload = () => {
    primary.handOver();
    primary.start();
    world.run(1000);
  };
  return { ...scene, truth, records, freeze, reload };
}

type Scene = Awaited<ReturnType<typeof begin>>;

function assertNear(reportedMs: number | undefined, trueMs: number, toleranceMs = 200) {
  assert.ok(
    trueMs > 0 && Math.abs((reportedMs ?? Infinity) - trueMs) <= toleranceMs,
    `${reportedMs} for ${trueMs}`,
  );
}

function cutOff({ world }: Scene, ms: number) {
  const heal = [
    world.network.impose("site a", ANYWHERE, { cut: true }),
    world.network.impose(ANYWHERE, "site a", { cut: true }),
  ];
  world.run(ms);
  for (const one of heal) one();
}

const CAUSES: Record<string, (scene: Scene) => void> = {
  "the agent was paused for": ({ freeze }) => freeze(6000),
  "no leader renewed the lease in time": (scene) => cutOff(scene, 6000),
  "the host was suspended": ({ primary, world }) => {
    primary.sleep();
    world.run(700);
    primary.wake();
  },
  "the host's clock was set forward": ({ primary }) => primary.setWallClock(60_000),
  "the agent could not renew it (nft: no such file)": ({ primary, world, reload }) => {
    primary.tools = "fail";
    world.run(5000);
    reload();
    primary.tools = "work";
  },
  "the agent was not running": ({ primary, world }) => {
    primary.stop();
    world.run(6000);
    // Its first start fails.
    primary.start();
    primary.kill();
    world.run(1000);
    primary.start();
  },
};

for (const [cause, play] of Object.entries(CAUSES))
  test(`a gap is recorded once, with its length, when ${cause}`, async (context) => {
    const scene = await begin(context);
    play(scene);
    const [record, ...more] = scene.records();
    assert.match(
      record ?? "",
      /^the gate of shop at a \(agent a-1\) was shut for \d.* from \d\d:\d\d:\d\d UTC, /,
    );
    assert.ok(record?.includes(`, because ${cause}`), record);
    assert.deepEqual(more, []);
    assertNear(scene.report().group.gaps?.totalMs, scene.truth.shutMs);
  });

test("the gap after a killed agent is given as an upper limit", async (context) => {
  const { primary, world, records, report, truth } = await begin(context);
  primary.kill();
  world.run(8000);
  primary.start();
  assert.match(records().join(), /was shut for at most 8\.\d s/);
  assert.ok((report().group.gaps?.totalMs ?? 0) >= truth.shutMs);
});

test("a gap just before a reload is recorded once, although two processes report it", async (context) => {
  const { world, freeze, reload, records } = await begin(context);
  freeze(3000);
  world.run(300);
  reload();
  freeze(2000);
  assert.equal(records().length, 2);
});

test("where one host is enough, a gap counts only if no other host served", async (context) => {
  const { hosts, freeze, records, report } = await begin(context, { agents: 2, anyAgent: true });
  freeze(3000);
  assert.match(records().join(), / while another host served, /);
  assert.equal(report().group.gaps, undefined);
  hosts.host("a-2").freeze();
  freeze(3000);
  hosts.host("a-2").thaw();
  assert.deepEqual([records().length, report().group.gaps?.count], [3, 2]);
});

test("a stopped agent's gap is recorded even if it starts only after a failover", async (context) => {
  const { primary, world, command, records } = await begin(context);
  primary.stop();
  world.run(5000);
  await command("resume shop");
  world.run(5000);
  primary.start();
  assert.match(
    records().join(),
    /for [45]\.\d s .* until a switch began, because the agent was not running$/,
  );
});

test("a handover, a new leader and a switchover are no gaps", async (context) => {
  const { primary, world, records, report, command } = await begin(context);
  primary.handOver();
  primary.start();
  world.run(3000);
  const leader = world.processes.find(leads) ?? assert.fail();
  world.crash(leader);
  world.start(leader);
  world.run(8000);
  await command("switchover shop --to b --wait");
  assert.deepEqual([records(), report().group.gaps, report().group.ticket.site], [[], undefined, "b"]);
});

test("gaps that no witness could hear of are recorded later, with their start", async (context) => {
  const { world, hosts, primary, freeze, reload, records, report, truth } = await begin(context);
  for (const process of world.processes) world.crash(process);
  primary.freeze();
  world.runUntil(() => hosts.open("shop").length === 0, 10_000);
  const wallMs = world.process("w-b").clock.wallMs(world.agenda.nowMs);
  for (const ms of [1000, 5000, 6000]) {
    freeze(ms);
    world.run(10_000);
  }
  reload();
  for (const process of world.processes) world.start(process);
  const all = records();
  assert.equal(all.length, 3, all.join("\n"));
  const starts = [-1000, 0, 1000].map((ms) => new Date(wallMs + ms).toISOString().slice(11, 19));
  assert.match(all[0] ?? "", new RegExp(`from (${starts.join("|")}) UTC`));
  assertNear(report().group.gaps?.totalMs, truth.shutMs, 400);
});

test("a gap names the hosts that were short of CPU, also a follower", async (context) => {
  const scene = await begin(context);
  const follower = scene.world.processes.find((one) => !leads(one)) ?? assert.fail();
  for (const { clock } of [follower, scene.primary]) clock.isShortOfCpu = true;
  scene.freeze(5000);
  const cause = `; the agent's host was short of CPU; witness ${follower.id} was short of CPU`;
  assert.ok(scene.records()[0]?.endsWith(cause));
  for (const { clock } of [follower, scene.primary]) clock.isShortOfCpu = false;
  scene.world.run(5000);
  scene.freeze(5000);
  assert.doesNotMatch(scene.records()[1] ?? assert.fail(), /CPU/);
});

test("after the first gap, many make one message, and one line in status for an hour", async (context) => {
  const { world, primary, printed, command, page } = await begin(context, { notify: true }, false);
  const counts: [string, number][] = [];
  world.receivers.onAttempt = ({ receiver, message }) => {
    for (const { event, count } of message.notices)
      if (event === "gate_gap") counts.push([receiver.id, count]);
  };
  for (let gap = 0; gap < 6; gap++) {
    primary.sleep();
    world.run(150);
    primary.wake();
    world.run(2500);
  }
  world.run(30_000);
  assert.deepEqual(counts, [
    ["chat", 1],
    ["chat", 5],
  ]);
  const line =
    /the gate at a shut clients out 6 times in 1\d s, for up to \d+ ms; last 3\d s ago, because the host was suspended/i;
  assert.match(await printed("status"), line);
  assert.match(await printed("status --verbose"), line);
  assert.match(JSON.stringify(page()), line);
  assert.equal((await command("status --check")).exit, 0);

  const witness = world.process("w-b").witness ?? assert.fail();
  const present = witness.present();
  const later = reportOf(witness.state, "shop", { ...present, nowMs: present.nowMs + RECENT_GAP_MS });
  assert.deepEqual([later?.group.gaps?.count, later?.group.gaps?.recent], [6, undefined]);
});

test("a gap that a switch ends is in the history up to that switch, and is not counted", async (context) => {
  const { primary, world, command, records, report, truth } = await begin(context);
  primary.freeze();
  world.run(15_000);
  const beforeMs = truth.shutMs;
  await command("resume shop");
  world.run(20_000);
  primary.thaw();
  const [, seconds] = /was shut for ([\d.]+) s .* until a switch began/.exec(records().join()) ?? [];
  assertNear(Number(seconds) * 1000, beforeMs, 1000);
  const { gaps, plan } = report().group;
  // The old site's agent was silent, so the switch claims no figure.
  assert.deepEqual([gaps, plan?.to, plan?.gapMs], [undefined, "b", undefined]);
});

for (const shape of [{}, { agents: 2 }, { stopMs: 2000 }, { dataLoss: "none" }] as const)
  test(`a switch reports how long no gate was open: ${JSON.stringify(shape)}`, async (context) => {
    const { printed, truth, standby, world } = await begin(context, shape, false);
    // Neither of the standby's clocks agrees with the primary's.
    standby.handOver();
    standby.start();
    world.run(5000);
    standby.setWallClock(-3_600_000);
    await printed("switchover shop --to b --wait");
    const move = JSON.parse(await printed("history shop --moves --limit 1 --json"));
    assertNear(move.gapMs, truth.shutMs, 60);
  });

test("a drill shows the time without service of both moves", async (context) => {
  // Without names, the drill waits for no TTL.
  const groups = documentOf({ ...SMALL_CLUSTER, agents: 1 }).groups.map((group) => ({ ...group, route: [] }));
  const { printed } = await cluster(context, {}, false, { groups });
  assert.match(await printed("drill shop"), /without service +up to \d+ ms +up to \d+ ms\n/);
});

test("a drill's client check measures an outage beyond the gates, and then slows down again", async (context) => {
  const { world, report } = await begin(context, { client: true }, false);
  // The path takes a while to follow the move, as with a slow balancer.
  let [fromMs, probes] = [Infinity, 0];
  world.clientPath.probe = () => {
    probes++;
    const sinceMs = world.agenda.nowMs - fromMs;
    return { kind: sinceMs >= 0 && sinceMs < 2500 ? "definite" : "ok", rttMs: 1, text: "" };
  };
  world.watch({
    onState: ({ witness }) => {
      if (witness?.state.groups["shop"]?.ticket.status === "revoked")
        fromMs = Math.min(fromMs, world.agenda.nowMs);
    },
  });
  const request = {
    kind: "switchover",
    group: "shop",
    to: siteId("b"),
    by: "ann",
    reason: "",
    drill: true,
    force: false,
  } as const;
  world.request(world.process("w-b"), request, () => undefined);
  world.run(5000);
  const { clients, group } = report();
  assertNear(outageSince(clients?.measured, group.plan?.startedAtMs ?? 0)?.outageMs, 2500);
  assert.ok(probes > 60, `${probes} probes`);
  probes = 0;
  world.run(10 * (clients?.measured?.intervalMs ?? 0));
  assert.ok(probes <= 33, `${probes} probes`);
});
