/** In an incident, the short status of a group has at most five lines, and its first problem is the cause. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { leads } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import { renderShortStatus } from "../../src/text/short-status.js";
import { PLAIN } from "../../src/text/terminal.js";
import { cluster } from "../cli/simulated-cluster.js";

type Scene = Awaited<ReturnType<typeof cluster>>;

function cutLink({ world }: Scene): void {
  for (const here of ["w-a", "site a"])
    for (const there of ["w-b", "site b"]) {
      world.network.impose(here, there, { cut: true });
      world.network.impose(there, here, { cut: true });
    }
  world.outside.set("shop/a/web", "silent", "w-b");
  world.outside.set("shop/b/web", "silent", "w-a");
}

function loseSite({ world, hosts }: Scene, site: string): void {
  hosts.host(`${site}-1`).powerOff();
  world.crash(world.process(`w-${site}`));
  world.outside.set(`shop/${site}/web`, "silent");
}

const fillDisk = ({ hosts }: Scene, at: number) => hosts.databases("shop")[at]?.ailments.add("full");
const hold = ({ command }: Scene) => command("hold shop --reason work");

const INCIDENTS: Record<string, readonly [play: (scene: Scene) => unknown, code: string, cause: RegExp]> = {
  "a cut link": [cutLink, "link_cut", /the link between sites a and b is cut; both are healthy/],
  "a lost primary site": [
    (scene) => loseSite(scene, "a"),
    "site_lost",
    /site a is lost.*not even witness w-a/,
  ],
  "a lost standby site": [(scene) => loseSite(scene, "b"), "site_lost", /site b is lost/],
  "a lost majority": [
    ({ world }) => ["w-a", "w-b"].map((id) => world.crash(world.process(id))),
    "no_leader",
    /^NO LEADER: w-c hears nothing from w-a and w-b, and 2 of the 3 witnesses are needed/,
  ],
  "a primary's full disk": [(scene) => fillDisk(scene, 0), "database", /database at a: .*its disk is full/],
  "a primary's full disk under a hold": [
    (scene) => hold(scene).then(() => fillDisk(scene, 0)),
    "host_fault",
    /site a counts as down: .*its disk is full/,
  ],
  "a standby's full disk": [(scene) => fillDisk(scene, 1), "database", /database at b: .*its disk is full/],
  "a witness's stalled disk": [
    ({ world }) => world.stallDisk(world.process("w-b")),
    "warning",
    /the disk of w-b/,
  ],
  "an ended process under a hold": [
    (scene) => hold(scene).then(() => scene.primary.setProcess("ended")),
    "host_fault",
    /site a counts as down: .*the process has ended/,
  ],
};

for (const [name, [play, code, cause]] of Object.entries(INCIDENTS))
  test(name, async (context) => {
    const scene = await cluster(context, { dataLoss: "none", oneCheck: true, client: true });
    await play(scene);
    scene.world.run(15_000);
    scene.turnTo(scene.world.processes.find(leads)?.id ?? "w-c");
    const screen = await scene.printed("status");
    context.diagnostic(screen);
    const lines = screen.split("\n");
    const from = lines.findIndex((line) => line.startsWith("GROUP"));
    const until = lines.findIndex((line) => line.startsWith("cluster"));
    assert.ok(until - from + Number(lines[0]?.startsWith("shop ")) <= 5, screen);
    assert.match(lines.find((line) => /^(NO LEADER| +(!|warning))/.test(line)) ?? "", cause, screen);
    if (!name.endsWith("hold")) assert.ok((screen.match(/^ +(!|warning)/gm) ?? []).length <= 1, screen);
    assert.doesNotMatch(screen, /^!/m, "the cluster's lines only repeat the cause");

    const { problems } = JSON.parse(await scene.printed("status --json"));
    const [root] = problems.filter(({ causedBy }: { causedBy: unknown }) => causedBy === null);
    assert.equal(root.code, code);
    const undated = (text: string): string => text.replace(/[\d.]+ m?s/g, "");
    assert.ok(undated(screen).includes(undated(root.message)), root.message);
    for (const text of [await scene.printed("explain shop"), await scene.printed("status --check")])
      if (!text.startsWith("POINTSMAN OK")) assert.match(text.replace(/^POINTSMAN \w+: /, ""), cause);
    if (code !== "no_leader")
      assert.match(JSON.stringify(scene.page().detail), new RegExp(cause.source, "i"));
  });

test("the witness beyond a cut link says so, and names the one to ask", async (context) => {
  const scene = await cluster(context, { oneCheck: true });
  const { world, command, printed } = scene;
  await command("transfer w-a");
  assert.ok(world.runUntil(() => leads(world.process("w-a")), 5000));
  cutLink(scene);
  world.run(15_000);
  const screen = await printed("status");
  context.diagnostic(screen);
  assert.match(screen, /w-b cannot reach w-a, but does reach w-c|the link between sites a and b is cut/);
  assert.doesNotMatch(screen, /takeover|no failover is possible/);
});

test("an inactive unit is to be started, before anything moves", async (context) => {
  const scene = await cluster(context, { oneCheck: true });
  await scene.command("switchover shop --to b --wait");
  await hold(scene);
  scene.standby.setProcess("ended");
  scene.world.run(5000);
  const response = scene.world.process("w-b").witness?.status();
  assert.ok(response?.kind === "status");
  const agents = response.status.agents.map((one) => ({
    ...one,
    groups: one.groups.map((group) => ({ ...group, unit: "wp cron.timer" })),
  }));
  const status = { ...response.status, agents };
  const screen = renderShortStatus(status, status, PLAIN);
  context.diagnostic(screen);
  assert.match(screen, /run `systemctl start 'wp cron.timer'`.*pointsman resume/s);
});

const breakReplication = ({ hosts }: Scene) => hosts.databases("shop")[1]?.ailments.add("broken");
const failOptional = (site: string) => (scene: Scene) =>
  scene.world.outside.set(`shop/${site}/db`, "refused");
const cutTieBreaker = ({ world }: Scene): void => {
  world.network.impose("w-c", "site b", { cut: true });
  world.network.impose("site b", "w-c", { cut: true });
  for (const check of ["web", "api", "db"]) world.outside.set(`shop/b/${check}`, "silent", "w-c");
};

const COINCIDENCES: Record<string, readonly [(scene: Scene) => unknown, (scene: Scene) => unknown, RegExp]> =
  {
    "an optional check, and broken replication": [failOptional("a"), breakReplication, /NOT STREAMING/],
    "one witness's bad route, and broken replication": [cutTieBreaker, breakReplication, /NOT STREAMING/],
    "an optional check, and a full disk": [
      failOptional("b"),
      (scene) => fillDisk(scene, 1),
      /its disk is full\. On the database's host at b, .*\n +NOT READY/,
    ],
    "a wrong setting, and a lost site": [
      ({ world }) =>
        world.outside.faults.set("shop", [
          {
            step: "promote",
            site: siteId("a"),
            stops: "nobody",
            code: "database_setup",
            message: "fsync is off",
          },
        ]),
      (scene) => loseSite(scene, "b"),
      /fsync is off/,
    ],
  };

for (const [name, [first, second, hidden]] of Object.entries(COINCIDENCES))
  test(`neither hides the other: ${name}`, async (context) => {
    const scene = await cluster(context, { dataLoss: "none", client: true });
    first(scene);
    scene.world.run(8000);
    second(scene);
    scene.world.run(12_000);
    scene.turnTo("w-a");
    assert.match(await scene.printed("status"), hidden);
  });

test("an outage that causes no failover has its remedy", async (context) => {
  const scene = await cluster(context, { dataLoss: "none", oneCheck: true });
  scene.hosts.databases("shop")[0]?.ailments.add("refusing");
  scene.world.run(15_000);
  for (const line of ["status", "explain shop"])
    assert.match(await scene.printed(line), /NOT SERVED.*Repair the primary's database, or switch over/s);
});

test("a silent witness is the cause of a missing majority", async (context) => {
  const scene = await cluster(context, { oneCheck: true });
  scene.world.crash(scene.world.process("w-c"));
  scene.world.run(15_000);
  assert.match(
    await scene.printed("status"),
    /NOT READY: shop might not survive the loss of a site.*w-c has been/s,
  );
  assert.match(
    await scene.printed("status --check"),
    /^POINTSMAN WARNING: witness w-c has been silent[^(]*$/,
  );
});
