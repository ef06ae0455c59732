/**
 * The released package and this one, installed side by side, as real processes: a cluster that is upgraded, and goes
 * back, one witness after the other while clients write.
 */
import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { queryDns } from "../../src/drivers/dns-client/query.js";
import { act } from "../e2e/act.js";
import { type Cluster, type ClusterOptions, withCluster } from "../e2e/cluster.js";
import { command } from "../e2e/command.js";
import { config, edited } from "../e2e/config-file.js";
import { ADDRESS, NAME, type Section, SITES, type SiteName, WITNESSES, ZONE } from "../e2e/document.js";
import { builtIn, LOOPBACK } from "../e2e/machine.js";
import { serviceKilled, switchedOver } from "../e2e/tickets/acts.js";
import type { HostName, TicketsNetwork } from "../e2e/tickets/network.js";
import { GROUP, skipTickets, TicketsScene } from "../e2e/tickets/scene.js";
import { TEST_OPTIONS } from "../e2e/tickets/timings.js";
import { Writers } from "../e2e/writers.js";
import { until } from "../support/until.js";
import { directoryContents } from "./contents.js";
import { codes, commandLine, protocols } from "./contract.js";
import { compareDocuments } from "./documents.js";
import { type Installed, installThis } from "./packages.js";
import { answersTo, everyVerb, expectAll } from "./programs.js";
import { installReleased, RELEASES, skipWithoutHistory } from "./released.js";
import {
  expectNoErrors,
  expectNothingLost,
  expectSameStates,
  primaries,
  Rolling,
  type Turn,
} from "./rolling.js";
import { changeOverAndBack, expectNoGrant } from "./tls.js";

// Builds are compared here, and not what else uses the disk. Every directory of this process is made below it.
if (existsSync("/dev/shm")) process.env["TMPDIR"] = "/dev/shm";

let released: Installed;
let current: Installed;
before(() => {
  if (skipWithoutHistory(RELEASES["0.1.0"]) !== false) return;
  released = installReleased(RELEASES["0.1.0"]);
  current = installThis();
});

/** The group that clients write to; its decisions wait for them. The others are free to move. */
const WRITTEN = "notes";

/** Waits until every witness's own name server gives the address of the site. */
async function named(servers: readonly string[], site: SiteName): Promise<void> {
  for (const server of servers)
    await until(`${server} gives the address of site ${site}`, async () => {
      const { answers } = await queryDns(server, NAME, "A", { timeoutMs: 1000 });
      return answers.length === 1 && answers[0]?.value === ADDRESS[site];
    });
}

/** Modules that went together with what they did; all others are found by their former paths, too. */
const DELETED = [
  "src/drivers/config/apart-reader",
  "src/drivers/dns/endpoint",
  "src/drivers/dns/pace",
  "src/drivers/exec/executable",
  "src/drivers/transport/commit-news",
].flatMap((module) => [`${module}.js`, `${module}.d.ts`]);

function modules(root: string): readonly string[] {
  const files = readdirSync(join(root, "dist"), { recursive: true, encoding: "utf8" });
  return files.filter((file) => /\.(js|d\.ts)$/.test(file));
}

/** A group that only DNS moves, and soon. */
const MOVABLE = { route: [{ embedded: ZONE }], stability: "300ms", holdDown: "0s" };

function onLoopback({ root }: Rolling): ClusterOptions {
  const machine = builtIn(LOOPBACK, root);
  return {
    machines: { "w-a": machine, "w-b": machine, "w-c": machine },
    serviceMachines: { a: LOOPBACK, b: LOOPBACK },
    embeddedDns: true,
  };
}

const ORDERS: readonly (readonly Turn[])[] = [
  ["follower", "leader", "follower"],
  ["follower", "follower", "leader"],
];
for (const order of ORDERS) {
  test(`a cluster is upgraded witness by witness under load: ${order.join(", ")}`, {
    skip: skipWithoutHistory(RELEASES["0.1.0"]),
    timeout: 600_000,
  }, async (t) => {
    const rolling = new Rolling({ released: released.root, this: current.root }, (line) =>
      t.diagnostic(line),
    );
    const options = {
      ...onLoopback(rolling),
      groups: { [GROUP]: MOVABLE, [WRITTEN]: MOVABLE },
      names: { [WRITTEN]: `${WRITTEN}.${ZONE}` },
    };
    await withCluster(options, async (cluster) => {
      await cluster.settled(await cluster.leader(), "a");
      await cluster.settled(await cluster.leader(), "a", WRITTEN);
      const servers = cluster.witnesses.map(({ dns }) => dns ?? "");
      const writers = new Writers(cluster, WRITTEN);
      const atFirst = await primaries(cluster);
      await rolling.change(cluster, "this", order).finally(() => writers.stop());
      t.diagnostic(writers.summary);
      assert.deepEqual(await primaries(cluster), atFirst, "nothing moved");
      await expectNothingLost(cluster, writers);
      await named(servers, "a");
      if (order === ORDERS[0]) await expectAdoption(cluster);
      await cluster.calm("w-a");
      await cluster.kill("a/web");
      await cluster.settled("w-a", "b");
      await named(servers, "b");
      await expectNoErrors(cluster);
      await expectNoWayBack(rolling, cluster);
    });
  });
}

/** The cluster changes over to `config apply` with the files that it has, and without a restart or a move. */
async function expectAdoption(cluster: Cluster): Promise<void> {
  const facts = async () => [await primaries(cluster), WITNESSES.map((id) => cluster.pid(id))];
  const atFirst = await facts();
  const file = await edited(cluster, cluster.configFile, (document) =>
    document.setIn(["groups", GROUP, "priority"], 1),
  );
  for (const words of [["adopt"], ["apply", file, "--yes"]]) {
    const { exit, stdout, stderr } = await config(cluster, words);
    assert.equal(exit, 0, stdout + stderr);
  }
  for (const id of WITNESSES) {
    const { configVersion, configDiffers } = await until(`${id} answers`, () => cluster.status(id));
    assert.deepEqual([configVersion, configDiffers], [2, false], id);
  }
  assert.deepEqual(await facts(), atFirst);
}

/** Whoever goes back although the log has moved on stops by itself and harms nobody; its directory can stay. */
async function expectNoWayBack(rolling: Rolling, cluster: Cluster): Promise<void> {
  const leader = await cluster.leader();
  const late = WITNESSES.find((id) => id !== leader) ?? "";
  const atFirst = await primaries(cluster);
  assert.equal((await cluster.stop(late)).code, 0);
  rolling.build = "released";
  await cluster.startWitness(late);
  await until(`${late} cannot read the log and stops`, () => !cluster.isRunning(late));
  rolling.build = "this";
  await cluster.startWitness(late);
  await cluster.leader(WITNESSES);
  assert.deepEqual(await primaries(cluster), atFirst);
  await expectSameStates(cluster);
}

/** Two more groups beside the one that agents fence: one that only DNS moves, and one that is written to. */
function withNames(document: Section, { lab }: TicketsNetwork): Section {
  const { groups, witnesses } = document as unknown as {
    groups: Record<string, { readonly sites: Record<string, Section> }>;
    witnesses: Record<string, Section>;
  };
  const byDns = (name: string): Section => ({
    ...{ holdDown: "1s", stability: "1s", route: [{ embedded: ZONE }] },
    sites: Object.fromEntries(
      SITES.map((site) => {
        return [site, { ...groups[GROUP]?.sites[site], records: { [name]: { A: ADDRESS[site] } } }];
      }),
    ),
  });
  const zone = { nameServers: [`ns.${ZONE}`], contact: `hostmaster.${ZONE}`, ttl: "1s" };
  return {
    ...document,
    witnesses: Object.fromEntries(
      Object.entries(witnesses).map(([id, witness], i) => {
        return [id, { ...witness, dns: `${lab.managementAddress(i + 1)}:5301` }];
      }),
    ),
    dns: { zones: { [ZONE]: zone } },
    groups: { ...groups, files: byDns(NAME), [WRITTEN]: byDns(`${WRITTEN}.${ZONE}`) },
  };
}

/** What scripts ask about agents. */
const OF_AGENTS = [["agents"], ["status", GROUP]];

test("witnesses and agents are upgraded, go back, and are upgraded again; the primary keeps its lease", {
  skip: skipWithoutHistory(RELEASES["0.1.0"]) || skipTickets(),
  timeout: 600_000,
}, async (t) => {
  const rolling = new Rolling({ released: released.root, this: current.root }, (line) => t.diagnostic(line));
  // Long enough for one election that nobody wins, and for a busy machine: neither is a fault of an upgrade.
  const timings = { ...TEST_OPTIONS.timings, lease: "6s" };
  const scene = await TicketsScene.create({
    ...TEST_OPTIONS,
    timings,
    root: rolling.root,
    document: withNames,
  });
  const { cluster } = scene;
  const servers = WITNESSES.map((_, i) => `${scene.network.lab.managementAddress(i + 1)}:5301`);
  const renewAgent = async (host: HostName): Promise<void> => {
    await cluster.stop(`agent-${host}`);
    rolling.build = "this";
    scene.showAgentItsFolder(host);
    scene.startAgent(host);
  };
  try {
    assert.equal(await scene.calm(), "a");
    for (const group of ["files", WRITTEN]) await cluster.settled(await cluster.leader(), "a", group);
    const shown = await answersTo(released.root, cluster, OF_AGENTS);
    const writers = new Writers(cluster, WRITTEN);
    const atFirst = await primaries(cluster);
    const fromMs = performance.now();
    try {
      await act(t, "two are upgraded, the leader first, and the agent of the standby", async () => {
        await rolling.change(cluster, "this", ["leader", "follower"]);
        await renewAgent("b");
        await scene.calm();
      });
      await act(t, "no token is granted while a member could not read it", () =>
        expectNoGrant(scene, rolling),
      );
      await act(t, "both go back while the third has not moved, and all goes on", () =>
        rolling.change(cluster, "released", ["follower", "leader"]),
      );
      await act(t, "all are upgraded", () =>
        rolling.change(cluster, "this", ["leader", "follower", "follower"]),
      );
    } finally {
      await writers.stop();
    }
    t.diagnostic(`${Math.round(performance.now() - fromMs)} ms; ${writers.summary}`);
    await act(t, "nothing was lost and nothing moved: the primary kept its lease", async () => {
      assert.deepEqual(await primaries(cluster), atFirst);
      assert.deepEqual(scene.gates("a"), { opened: 1, shut: 0 }, scene.beforeShut("a"));
      assert.deepEqual(scene.gates("b"), { opened: 0, shut: 0 });
      await expectNothingLost(cluster, writers);
      await named(servers, "a");
    });
    await act(t, "a switchover to the upgraded agent; the other one is upgraded, too", async () => {
      assert.equal((await switchedOver(scene)).overlapMs, 0);
      await renewAgent("a");
      await scene.calm();
    });
    await act(t, "scripts see the agents as before", async () => {
      for (const root of [released.root, current.root])
        expectAll(shown, await answersTo(root, cluster, OF_AGENTS), `the command in ${root}`);
    });
    await act(t, "a failover back, of all that it concerns", async () => {
      const report = await serviceKilled(scene);
      assert.deepEqual([report.overlapMs, report.fence], [0, "released"]);
      assert.equal(await scene.calm(), "a");
    });
    await act(t, "from plain to required TLS and back: no write and no lease is lost", () =>
      changeOverAndBack(scene, rolling, WRITTEN),
    );
    await expectNoErrors(cluster);
  } catch (error) {
    process.stderr.write(`${scene.agentTails()}\n${await cluster.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
});

test("every verb, flag, exit code, error code, call, message, field and module of the release is still there", {
  skip: skipWithoutHistory(RELEASES["0.1.0"]),
}, async () => {
  const [before, now] = [await commandLine(released.root), await commandLine(current.root)];
  const lacking = (old: readonly string[], all: readonly string[]): string[] =>
    old.filter((line) => !all.includes(line));
  assert.ok(before.offered.length > 300, "the command line was read");
  assert.deepEqual(lacking(before.offered, now.offered), []);
  const verbs = new Set(before.offered);
  const asked = lacking(now.required, before.required).filter((line) =>
    verbs.has(line.replace(/(:| --).*/, "")),
  );
  assert.deepEqual(asked, [], "what an old script does not give");
  const calls = protocols(released.root);
  assert.ok(calls.length > 300, "the protocols were read");
  assert.deepEqual(lacking(calls, protocols(current.root)), []);
  const known = codes(released.root);
  assert.ok(known.length > 100, "the codes were read");
  assert.deepEqual(lacking(known, codes(current.root)), []);
  assert.deepEqual(lacking(modules(released.root), [...modules(current.root), ...DELETED]), []);
});

test("a witness and an agent start with every document that the release started with", {
  skip: skipWithoutHistory(RELEASES["0.1.0"]),
}, async () => {
  const { taken, refused } = await compareDocuments(released.root, current.root);
  assert.ok(taken > 100, `${taken} documents were taken by the release`);
  assert.deepEqual(refused, []);
});

test("scripts get from either command, asked of either build, what they got from the release", {
  skip: skipWithoutHistory(RELEASES["0.1.0"]),
  timeout: 600_000,
}, async (t) => {
  const rolling = new Rolling({ released: released.root, this: current.root }, (line) => t.diagnostic(line));
  const options = { ...onLoopback(rolling), groups: { [GROUP]: MOVABLE } };
  await withCluster(options, async (cluster) => {
    await cluster.settled(await cluster.leader(), "a");
    const before = await everyVerb(released.root, cluster);
    expectAll(before, await everyVerb(current.root, cluster), "the new command, old witnesses");
    for (const id of WITNESSES) await cluster.stop(id);
    for (const id of WITNESSES) {
      const [one, other] = ["read-by-released", "read-by-this"].map((name) =>
        join(cluster.directory, name, id),
      );
      assert.ok(one !== undefined && other !== undefined);
      for (const copy of [one, other]) cpSync(cluster.place(id).data, copy, { recursive: true });
      assert.deepEqual(
        await directoryContents(current.root, other),
        await directoryContents(released.root, one),
      );
    }
    rolling.build = "this";
    for (const id of WITNESSES) await cluster.startWitness(id);
    expectAll(before, await everyVerb(released.root, cluster), "the old command, new witnesses");
    expectAll(before, await everyVerb(current.root, cluster), "the new command, new witnesses");
  });
});

test(
  "the released command reads a history in which access was granted",
  { skip: skipWithoutHistory(RELEASES["0.1.0"]) },
  () =>
    withCluster(
      { machines: { "w-a": LOOPBACK, "w-b": LOOPBACK, "w-c": LOOPBACK }, embeddedDns: true },
      async (cluster) => {
        const address = ["--address", cluster.place(await cluster.leader()).admin];
        await until("a grant", async () => (await command(["access", "grant", "ci", ...address])).exit === 0);
        const script = join(released.root, "dist/src/cli/main.js");
        const { stdout, stderr } = await command(["history", ...address], { script });
        assert.match(stdout, /token ci with the role viewer is granted/, stderr);
      },
    ),
);
