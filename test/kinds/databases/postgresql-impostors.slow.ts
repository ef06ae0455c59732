/** Only the managed standby counts as a follower, wherever it connects from. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { DataFacts } from "../../../src/core/model/database/data.js";
import { until } from "../../support/until.js";
import { asPostgres, BINS, type Site, skipWithoutServer, startSites } from "./postgresql.fixture.js";

/** Writes and reads until the condition holds. */
function reads(primary: Site, holds: (facts: DataFacts) => boolean): Promise<DataFacts> {
  return until(
    `${holds}`,
    async () => {
      await primary.insert(1);
      const facts = await primary.database.read();
      return facts.role === "primary" && holds(facts) ? facts : undefined;
    },
    { timeoutMs: 30_000, everyMs: 100 },
  );
}

/** The last of ten readings, none of which names an impostor. */
async function accusesNobody(primary: Site): Promise<DataFacts> {
  for (let left = 9; ; left--) {
    const facts = await reads(primary, () => true);
    assert.equal(facts.impostors, undefined);
    if (left === 0) return facts;
  }
}

/** Without the rejoin's test login, which the gateway keeps open too. */
const STREAMS = "pg_stat_replication WHERE state <> 'startup'";

/** A NAT gateway to the primary, which does not tell it when a client is gone. Resolves with its address. */
async function startGateway(t: TestContext, primary: Site): Promise<string> {
  appendFileSync(
    `${primary.data}/pg_hba.conf`,
    "host postgres,replication pointsman 127.0.0.9/32 scram-sha-256\n",
  );
  await primary.pgCtl("reload");
  const sockets: Socket[] = [];
  const gateway = createServer((inner) => {
    const outer = connect({ host: "127.0.0.1", port: Number(primary.port), localAddress: "127.0.0.9" });
    for (const socket of [inner, outer]) sockets.push(socket.on("error", () => {}));
    inner.pipe(outer, { end: false }).pipe(inner);
  }).listen(0, "127.0.0.1");
  t.after(() => {
    gateway.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(gateway, "listening");
  return `127.0.0.1:${(gateway.address() as AddressInfo).port}`;
}

for (const [version, bin] of Object.entries(BINS)) {
  const options = { skip: skipWithoutServer(bin) };

  test(`a clone of the standby is an impostor (${version})`, options, async (t) => {
    const { a, b, c: clone } = await startSites(t, bin);
    await a.lead();
    await b.join(a);
    await asPostgres(
      `${bin}/pg_basebackup`,
      "-h",
      dirname(b.data),
      "-p",
      b.port,
      "-D",
      clone.data,
      "-Ncfast",
    );
    const startClone = (more = ""): Promise<string> =>
      clone.pgCtl("restart", "-o", `-p ${clone.port} ${more}`);
    const hasOnlyImpostor = ({ followers, impostors }: DataFacts): boolean =>
      followers?.length === 0 && impostors?.length === 1;

    await t.test("beside the standby, without its slot", async () => {
      await startClone("-c primary_slot_name=");
      await reads(a, ({ followers, impostors }) => followers?.length === 1 && impostors?.[0]?.site === b.id);
    });

    await t.test("in place of a stopped standby", async () => {
      await clone.pgCtl("stop");
      await a.must({ kind: "sync", sites: [b.id] });
      await b.pgCtl("stop");
      await startClone();
      const before = (await a.database.read()).position;
      await a.insert(1);
      const { followers = [], impostors = [] } = await a.database.read();
      assert.ok(
        [...followers, ...impostors].some((one) => one.position > before),
        "no confirmation goes unreported",
      );
      const { position } = await reads(a, hasOnlyImpostor);
      await reads(a, ({ impostors }) => (impostors?.[0]?.position ?? 0) > position);
      assert.match(
        (await a.attempt({ kind: "sync", sites: [b.id] })).message,
        /another server would confirm/,
      );
    });

    await a.must({ kind: "sync", sites: [] });

    await t.test("while the standby is unreachable", async (t) => {
      await b.pgCtl("start");
      await until("its receiver has given up", () =>
        readFileSync(`${b.data}/server.log`, "utf8").includes("is active for PID"),
      );
      process.kill(b.pid, "SIGSTOP");
      t.after(() => process.kill(b.pid, "SIGCONT"));
      // A receiver that is just connecting would take the slot while the clone restarts.
      await sleep(2000);
      await startClone();
      await reads(a, hasOnlyImpostor);
      await clone.equals(a);
    });

    await t.test("while the standby waits for its slot, also for a restarted agent", async () => {
      await a.reopen();
      await reads(a, hasOnlyImpostor);
      assert.match((await a.attempt({ kind: "drain", to: b.id })).message, /is not streaming/);
    });

    await clone.pgCtl("stop");
    await b.join(a);
    await accusesNobody(a);
  });

  test(`the standby is no impostor (${version})`, options, async (t) => {
    const { a, b } = await startSites(t, bin);
    await a.lead();

    await t.test("while it is copied", async () => {
      await Promise.all([b.join(a), accusesNobody(a).then(() => accusesNobody(a))]);
    });

    const gateway = await startGateway(t, a);
    await t.test("from a second address, behind NAT", async () => {
      await b.reopen({ hosts: { ...b.config.hosts, a: gateway } });
      await b.join(a);
      assert.equal(await a.sql(`SELECT client_addr FROM ${STREAMS}`), "127.0.0.9");
      assert.equal((await accusesNobody(a)).followers?.length, 1);
    });

    await t.test("when it also refuses logins", async () => {
      await asPostgres("sed", "-i", "s/scram-sha-256/reject/", `${b.data}/pg_hba.conf`);
      await b.pgCtl("reload");
      await a.reopen();
      await reads(a, ({ followers }) => followers?.length === 1);
      assert.equal((await accusesNobody(a)).followers?.length, 1);
    });

    await t.test("when its connection outlives it", async () => {
      await b.pgCtl("stop", "-m", "immediate");
      await a.reopen();
      await reads(a, ({ followers }) => followers?.length === 0);
      await accusesNobody(a);
      assert.equal(await a.sql(`SELECT state FROM ${STREAMS}`), "streaming");
    });
  });
}
