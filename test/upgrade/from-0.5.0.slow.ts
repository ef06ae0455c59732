/**
 * The latest release and this package, installed side by side, as real processes on loopback: a cluster is upgraded
 * witness by witness while clients write, and each build's command asks each build's witnesses.
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LOG_VERSION } from "../../src/core/model/log/log-version.js";
import { type Cluster, type ClusterOptions, withCluster } from "../e2e/harness/cluster.js";
import { command } from "../e2e/harness/command.js";
import { config, edited } from "../e2e/harness/config-file.js";
import { GROUP, WITNESSES, ZONE } from "../e2e/harness/document.js";
import { builtIn, LOOPBACK } from "../e2e/harness/machine.js";
import { Writers } from "../e2e/harness/writers.js";
import { until } from "../support/until.js";
import { directoryContents } from "./contents.js";
import { commandIn, installThis } from "./packages.js";
import { everyVerb, expectAll } from "./programs.js";
import { LATEST, skipWithoutHistory } from "./released.js";
import {
  CALM,
  expectNoErrors,
  expectNothingLost,
  expectSameStates,
  keepDataInMemory,
  named,
  primaries,
  Rolling,
  type Turn,
  untilEnoughWrites,
  WRITTEN,
} from "./rolling.js";
import { withoutTexts } from "./without-texts.js";

keepDataInMemory();

/** A group that only DNS moves, and soon. */
const MOVABLE = { route: [{ embedded: ZONE }], stability: "300ms", holdDown: "0s" };

function onLoopback({ root }: Rolling): ClusterOptions {
  const machine = builtIn(LOOPBACK, root);
  return {
    machines: { "w-a": machine, "w-b": machine, "w-c": machine },
    serviceMachines: { a: LOOPBACK, b: LOOPBACK },
    embeddedDns: true,
    extra: CALM,
  };
}

const ORDERS: readonly (readonly Turn[])[] = [
  ["follower", "leader", "follower"],
  ["follower", "follower", "leader"],
];

for (const order of ORDERS) {
  test(`a cluster of ${LATEST.version} is upgraded witness by witness under load: ${order.join(", ")}`, {
    skip: skipWithoutHistory(LATEST),
    timeout: 600_000,
  }, async (t) => {
    const rolling = new Rolling(LATEST, installThis().root, (line) => t.diagnostic(line));
    const options = {
      ...onLoopback(rolling),
      groups: { [GROUP]: MOVABLE, [WRITTEN]: MOVABLE },
      names: { [WRITTEN]: `${WRITTEN}.${ZONE}` },
      beforeStart: async (cluster: Cluster) => {
        if (order === ORDERS[1]) await requireTls(rolling, cluster);
      },
    };
    await withCluster(options, async (cluster) => {
      await cluster.settled(await cluster.leader(), "a");
      await cluster.settled(await cluster.leader(), "a", WRITTEN);
      const servers = cluster.witnesses.map(({ dns }) => dns ?? "");
      const writers = new Writers(cluster, WRITTEN);
      const atFirst = await primaries(cluster);
      try {
        await rolling.change(cluster, "this", order);
        await untilEnoughWrites(writers);
      } finally {
        await writers.stop();
      }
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
      await (LATEST.logVersion < LOG_VERSION ? expectNoWayBack : expectWayBack)(rolling, cluster);
    });
  });
}

test(`scripts get from either command, asked of either build, what they got from ${LATEST.version}`, {
  skip: skipWithoutHistory(LATEST),
  timeout: 600_000,
}, async (t) => {
  const rolling = new Rolling(LATEST, installThis().root, (line) => t.diagnostic(line));
  const options = { ...onLoopback(rolling), groups: { [GROUP]: MOVABLE } };
  await withCluster(options, async (cluster) => {
    await cluster.settled(await cluster.leader(), "a");
    const before = await everyVerb(rolling.roots.released, cluster);
    expectAll(before, await everyVerb(rolling.roots.this, cluster), "the new command, old witnesses");
    for (const id of WITNESSES) await cluster.stop(id);
    for (const id of WITNESSES) {
      const [one, other] = ["read-by-released", "read-by-this"].map((name) =>
        join(cluster.directory, name, id),
      );
      assert.ok(one !== undefined && other !== undefined);
      for (const copy of [one, other]) cpSync(cluster.place(id).data, copy, { recursive: true });
      assert.deepEqual(
        withoutTexts(await directoryContents(rolling.roots.this, other)),
        withoutTexts(await directoryContents(rolling.roots.released, one)),
      );
    }
    rolling.build = "this";
    for (const id of WITNESSES) await cluster.startWitness(id);
    expectAll(before, await everyVerb(rolling.roots.released, cluster), "the old command, new witnesses");
    expectAll(before, await everyVerb(rolling.roots.this, cluster), "the new command, new witnesses");
  });
});

/** Turns TLS on, with certificates that the release has issued. */
async function requireTls({ roots }: Rolling, cluster: Cluster): Promise<void> {
  const words = ["tls", "init", cluster.configFile, "--dir", cluster.tlsFolder, "--admin", "e2e"];
  const { exit, stderr } = await command(words, { script: commandIn(roots.released) });
  assert.equal(exit, 0, stderr);
  await cluster.setTls("require");
}

/** The cluster changes over to `config apply` with the files that it has, and without a restart or a move. */
async function expectAdoption(cluster: Cluster): Promise<void> {
  const facts = async () => [await primaries(cluster), WITNESSES.map((id) => cluster.pid(id))];
  const atFirst = await facts();
  const file = await edited(cluster, cluster.configFile, (document) =>
    document.setIn(["groups", GROUP, "priority"], 1),
  );
  const { exit, stdout, stderr } = await config(cluster, ["apply", file, "--yes"]);
  assert.equal(exit, 0, stdout + stderr);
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

/** A release with the same log version reads everything that this build has written. */
async function expectWayBack(rolling: Rolling, cluster: Cluster): Promise<void> {
  await rolling.change(cluster, "released", ["leader"]);
  await expectSameStates(cluster);
}
