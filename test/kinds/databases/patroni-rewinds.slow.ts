/** Who may rewind a member: its agent at a standby site, and Patroni at the primary site. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { skipWithout } from "../../support/programs.js";
import { BIN, type Node, rejoinJob, startNodes } from "./patroni.fixture.js";
import { BINS, skipWithoutServer } from "./postgresql.fixture.js";

const options = {
  skip: skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`, "etcd"),
  timeout: 400_000,
};
const RESUME = { kind: "promote", holdCommits: false } as const;
const OWN = {
  use_pg_rewind: true,
  remove_data_directory_on_diverged_timelines: true,
  remove_data_directory_on_rewind_failure: true,
};
const DCS = { ttl: 20, loop_wait: 2, retry_timeout: 5, postgresql: OWN };

async function rewindsAt(node: Node): Promise<object> {
  const { postgresql, pointsman_suspended: suspended = {} } = parse(await node.control("show-config"));
  const set = Object.fromEntries(Object.entries(postgresql).filter(([name]) => name in OWN));
  return { set, suspended };
}

async function upkeep(node: Node): Promise<string> {
  await node.eventually("needs upkeep", async () => (await node.database.read()).needsUpkeep === true);
  return node.must({ kind: "upkeep" });
}

test("Patroni rewinds only at the primary site", options, async (t) => {
  const { a1, a2, b } = await startNodes(t, ["a1", "a2", "b"], DCS);
  await a2.boot();
  await a1.lead();
  await b.join(a1);
  await a2.equals(a1);

  await t.test("an old primary that boots after its site has rejoined is counted", async () => {
    await a2.kill();
    await b.lead();
    await a1.insert(18);
    await a1.must({ kind: "stop", graceMs: 0 });
    await a1.exited();
    await b.insert(1);
    await a2.join(b);
    assert.deepEqual(await rewindsAt(a2), { set: {}, suspended: OWN });
    const logged = (): string => readFileSync(`${a1.data}.log`, "utf8");
    const before = logged().length;
    await a1.boot();
    await a1.eventually("has been started or rewound", async () =>
      /starting as a secondary|running pg_rewind/.test(logged().slice(before)),
    );
    assert.equal((await a1.attempt(rejoinJob(b))).code, "database_diverged", logged().slice(before));
    const { diverged } = await a1.database.read();
    assert.equal(diverged?.transactions, 18);
    await a1.join(b, diverged.id);
  });

  await t.test("a spare that cannot stream asks for another rejoin", async () => {
    await a1.reads({ member: "spare" });
    await a1.sql("ALTER SYSTEM SET wal_retrieve_retry_interval = '1h'", "SELECT pg_reload_conf()");
    await a1.eventually("has lost its stream", async () => {
      await a2.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
      return (await a1.database.read()).member === "leaderless";
    });
    await a1.sql("ALTER SYSTEM RESET wal_retrieve_retry_interval", "SELECT pg_reload_conf()");
    await a1.join(b);
  });

  await t.test("after a promotion, Patroni brings back a former leader by itself", async () => {
    await b.must({ kind: "drain", to: a2.site });
    await a2.lead();
    assert.deepEqual(await rewindsAt(a2), { set: OWN, suspended: {} });
    await a2.insert(1);
    await a1.equals(a2);
    await a1.kill();
    await a2.insert(2);
    await a2.must({ kind: "stop", graceMs: 0 });
    await a2.exited();
    await a1.lead();
    await a1.insert(1);
    await a2.reads({ member: "spare" });
    await a2.must(RESUME);
    await a2.equals(a1);
    assert.match(readFileSync(`${a2.data}.log`, "utf8"), /running pg_rewind from a1/);
  });
});

test("the operator's rewind settings are suspended, and given back", options, async (t) => {
  const { a, b } = await startNodes(t, ["a", "b"], DCS);
  const edit = (node: Node, ...settings: string[]): Promise<string> =>
    node.control("edit-config", "--force", ...settings.flatMap((one) => ["-s", one]));
  await a.lead();
  await b.join(a);

  await t.test("a standby cluster that an older agent has made is corrected without a rejoin", async () => {
    await edit(b, "pointsman_suspended=null", ...Object.keys(OWN).map((name) => `postgresql.${name}=true`));
    assert.match(await upkeep(b), /leaves rewinds to the agent/);
    assert.deepEqual(await rewindsAt(b), { set: {}, suspended: OWN });
  });

  await t.test("so is a cluster that an older agent has promoted", async () => {
    await edit(a, "pointsman_suspended.use_pg_rewind=true", "postgresql.use_pg_rewind=null");
    await a.eventually("has loaded that", async () =>
      readFileSync(`${a.data}/patroni.dynamic.json`).includes("pointsman_suspended"),
    );
    assert.match(await upkeep(a), /may rewind again/);
    assert.deepEqual(await rewindsAt(a), { set: OWN, suspended: {} });
  });

  await t.test("a standby that leaves without a release gets them back", async () => {
    await b.database.leave(false, AbortSignal.timeout(60_000));
    assert.deepEqual(await rewindsAt(b), { set: OWN, suspended: {} });
  });

  await t.test(
    "a release gives them back, except where the operator has since set another value",
    async () => {
      await b.join(a);
      assert.deepEqual(await rewindsAt(b), { set: {}, suspended: OWN });
      await edit(b, "postgresql.use_pg_rewind=false");
      await b.must({ kind: "release" });
      assert.deepEqual(await rewindsAt(b), { set: { ...OWN, use_pg_rewind: false }, suspended: {} });
    },
  );
});
