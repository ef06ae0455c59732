/** The ways in which Redis and Valkey lose data without a word, each on real servers. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { Diverged } from "../../../src/core/model/database/data.js";
import { shortfall } from "../../../src/core/model/database/history.js";
import { open, PASSWORD } from "../../e2e/harness/data/redis-client.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { exec } from "./postgresql.fixture.js";
import { BINS, PROMOTE, RESUME, rejoin, Site, STOP, SYNC, startPair, VERIFY } from "./redis.fixture.js";

const times = (count: number, command: string): string[] => Array.from({ length: count }, () => command);

const INCR_BYTES = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n".length;

async function divergedAt(site: Site): Promise<Diverged> {
  return (await site.database.read()).diverged ?? assert.fail("nothing was found");
}

/** Waits for the replica's next attempt to replicate, which must fail. */
async function isTurnedAway({ config }: Site): Promise<void> {
  const log = (): string => readFileSync(`${config.data}.log`, "utf8");
  const from = log().length;
  await until("the replica is turned away", () => /Unable to AUTH|NOMASTERLINK/.test(log().slice(from)));
}

const CASES: Record<string, (a: Site, b: Site) => Promise<void>> = {
  "writes count as on disk only after their fsync, so a power cut differs from a restore": async (a) => {
    const onDisk = async () => (await a.database.read()).history?.durable ?? assert.fail();
    await a.backUp();
    await a.call(...times(100, "INCR n"));
    const early = await a.marked();
    await until("the writes are on disk", async () => shortfall(await onDisk(), early) === 0);
    // Stands in for the disk at a power cut: it has what was synced, and none of the next writes.
    await a.shell('cp -a "$0" "$0.cut"');
    await a.call(...times(100, "INCR n"));
    const [late, durable] = [await a.marked(), await onDisk()];
    await a.restore();
    assert.ok((await a.lacks(durable)) > 0, "the restore passes for a crash");
    await a.shell('rm -rf "$0.backup"; mv "$0.cut" "$0.backup"');
    await a.restore();
    assert.deepEqual([await a.lacks(late), await a.lacks(durable)], [100 * INCR_BYTES, 0]);
  },
  "adoption and planned moves need no full sync, and keep the user's settings": async (a, b) => {
    assert.deepEqual([await a.database.check(false), await b.database.check(false)], [[], []]);
    await b.call("CONFIG SET min-replicas-to-write 1");
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      await from.call("INCR n");
      await from.does({ kind: "drain", to: to.id }, { kind: "drain", to: to.id }, STOP);
      await assert.rejects(from.call("INCR n"), /READONLY/);
      await to.does(PROMOTE);
      await to.restartAgent();
      await to.does(PROMOTE);
      assert.equal((await to.database.read()).holdsCommits, true);
      await assert.rejects(to.call("INCR n"), /NOREPLICAS/);
      await to.does(SYNC);
      await from.does(rejoin(to));
    }
    assert.equal(await a.call("GET n"), "2");
    assert.match(await a.call("INFO"), /sync_full:1\b/);
    assert.match(await b.call("INFO"), /sync_full:0\b/);
    assert.match(await b.call("CONFIG GET min-replicas-to-write"), /,1$/);
  },

  "a drain leaves the primary alone if the replica is away, and confirms nothing after a restart": async (
    a,
    b,
  ) => {
    await a.loseReplica();
    await a.refuses({ kind: "drain", to: b.id }, /not stopped/);
    await a.call("INCR n");
    await a.kill();
    await a.start();
    await a.refuses({ kind: "drain", to: b.id }, /has restarted/);
  },

  "unreplicated writes are counted exactly, and can be loaded again": async (a, b) => {
    await a.loseReplica();
    await a.call(
      "INCR n",
      "SELECT 3",
      "MULTI",
      "SET t 1 EX 999",
      `SET big ${"*\r\n".repeat(99_999)}`,
      "EXEC",
    );
    await a.does(VERIFY);
    await a.call("PUBLISH c x", "EVAL redis.call('incr','n');redis.call('incr','n') 0");
    await a.kill();
    await b.does(PROMOTE, SYNC);
    await a.does(STOP, rejoin(b));
    const { transactions, keptIn } = await divergedAt(a);
    assert.deepEqual([transactions, await a.call("GET n")], [3, "2"]);
    await b.shell(
      `REDISCLI_AUTH=${PASSWORD} ${b.config.bin}/redis-cli -p ${b.port} --pipe < ${keptIn}/commands.aof`,
    );
    assert.deepEqual([await b.call("GET n"), await b.call("SELECT 3", "STRLEN big")], ["5", "299997"]);
  },

  "writes that a rewrite has made uncountable wait for an operator, and are kept": async (a, b) => {
    await a.loseReplica();
    await a.call("SET unreplicated 1", "BGREWRITEAOF");
    await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await a.call("INFO")));
    await a.kill();
    await b.does(PROMOTE, SYNC);
    await a.refuses(rejoin(b), /--discard/);
    await a.does(rejoin(b, (await divergedAt(a)).id));
    const { transactions, keptIn } = await divergedAt(a);
    assert.equal(transactions, null);
    assert.ok(readFileSync(`${keptIn}/dump.rdb`).includes("unreplicated"));
  },

  "a damaged file is replaced only with consent": async (a, b) => {
    await a.kill();
    await a.shell('rm "$0"/*/*.incr.aof');
    await b.does(PROMOTE, SYNC);
    await a.refuses(rejoin(b), /--discard/);
    await a.does(rejoin(b, (await divergedAt(a)).id));
    assert.equal(await a.call("GET old"), "1");
  },

  "a server that cannot start for another reason is not taken for damaged": async (a, b) => {
    await a.call("BGREWRITEAOF");
    await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await a.call("INFO")));
    await a.kill();
    await a.shell('echo misspelt yes >> "$0.conf"');
    await b.does(PROMOTE, SYNC);
    await a.refuses(rejoin(b), /misspelt/);
  },

  "a restarted replica rejoins by itself, unless somebody had promoted it": async (a, b) => {
    await a.call(...times(30, "INCR n"), "WAIT 1 9000");
    await b.kill();
    await b.does(rejoin(a));
    assert.equal((await b.database.read()).diverged, undefined);
    await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await b.call("INFO")));
    await a.loseReplica();
    await b.call("REPLICAOF NO ONE", ...times(11, "INCR n"));
    await b.kill();
    await b.refuses(rejoin(a), /1[13] transactions/);
  },

  "a primary that restarts empty is neither copied nor resumed": async (a, b) => {
    for (const site of [a, b]) await site.call("CONFIG REWRITE");
    await a.kill();
    await a.shell('rm -r "$0"/*');
    await a.start();
    await isTurnedAway(b);
    await a.refuses(RESUME, /empty/);
    await b.does(PROMOTE, SYNC);
    await a.does(rejoin(b));
    assert.equal(await a.call("GET old"), "1");
    await b.kill();
    await b.start();
    assert.match(await b.call("ROLE"), /^slave,127.0.0.1,0,/);
  },

  "nor is one whose file has lost the include": async (a, b) => {
    const had = await a.marked();
    await a.shell('sed -i /^include/d "$0.conf"');
    assert.match((await a.database.check(false))[0]?.message ?? "", /would start writable/);
    await a.kill();
    await a.shell('rm -r "$0"/*');
    await a.start();
    await isTurnedAway(b);
    await b.refuses(rejoin(a), /not taken charge/);
    assert.equal(await a.lacks(had), Infinity);
    await a.does(STOP);
    await assert.rejects(a.call("INCR n"), /READONLY/);
    assert.equal(await b.call("GET old"), "1");
  },

  "an older primary falls short, and is not copied even when it is accepted and has grown": async (a, b) => {
    await a.call("CONFIG REWRITE");
    await a.does(VERIFY);
    await a.backUp();
    await a.call(...times(20, "INCR n"), "WAIT 1 9000");
    const abandons = await a.marked();
    await a.restore();
    assert.equal(await a.lacks(abandons), 20 * INCR_BYTES);
    await isTurnedAway(b);
    await a.kill();
    assert.equal(await a.lacks(abandons), 20 * INCR_BYTES);
    await assert.rejects(a.call("INCR n"), /READONLY/);
    await a.call("REPLICAOF NO ONE", ...times(30, "INCR m"));
    await isTurnedAway(b);
    assert.equal(await a.lacks(abandons), 20 * INCR_BYTES);
    await a.does(STOP, { ...RESUME, abandons }, { ...RESUME, abandons });
    await a.call(...times(200, "INCR m"));
    assert.equal((await a.marked()).length, 2);
    await isTurnedAway(b);
    await b.refuses(rejoin(a), /20 transactions/);
    assert.equal(await b.call("GET n"), "20");
  },

  "what was written to an older primary by hand is kept": async (a, b) => {
    await a.does(VERIFY);
    await a.backUp();
    await a.does(VERIFY);
    await a.call("INCR n", "WAIT 1 9000");
    await a.restore();
    await a.does({ kind: "start" });
    await a.call("REPLICAOF NO ONE", ...times(30, "INCR m"));
    await a.does(STOP);
    await b.does(RESUME);
    await a.refuses(rejoin(b), /30 transactions/);
  },

  "an empty directory has no history, and can be accepted": async (a, b) => {
    const abandons = await a.marked();
    await a.kill();
    await a.shell('rm -r "$0"/*');
    assert.equal(await a.lacks(abandons), Infinity);
    assert.equal(await a.shell('ls "$0"'), "");
    await a.does({ ...RESUME, abandons }, VERIFY);
    await b.refuses(rejoin(a), /--discard/);
    assert.equal(await b.call("GET old"), "1");
  },

  "an intact primary has all the history that either site has reported": async (a, b) => {
    for (const mishap of [
      () => a.restartAgent(),
      () => a.does(STOP),
      () => a.kill(),
      () => a.rewrite().then(() => a.kill()),
    ]) {
      await a.call("INCR n");
      const had = await a.marked();
      await a.call("INCR n", "WAIT 1 9000");
      assert.equal(await b.lacks(had), 0);
      const received = (await b.database.read()).history?.branches ?? assert.fail("it has no history");
      await mishap();
      assert.equal(await a.lacks([...had, ...received]), 0);
      await a.does(RESUME);
      assert.equal(await a.lacks([...had, ...received]), 0);
      await b.does(rejoin(a));
    }
    const had = await a.marked();
    await a.call("FUNCTION FLUSH");
    assert.equal(await a.lacks(had), 0);
  },

  "only clients' writes count as activity": async (a) => {
    const activity = (): Promise<unknown> => a.marked().then(async () => (await a.database.read()).activity);
    await a.call("CONFIG SET repl-ping-replica-period 1 aof-timestamp-enabled yes", "SELECT 3", "INCR n");
    const idle = await activity();
    await a.call("SAVE", "GET n");
    await a.rewrite();
    for (let beats = 0; beats < 2; beats++) {
      const marker = await a.call("FUNCTION LIST WITHCODE");
      await until("the next marker", async () => (await a.call("FUNCTION LIST WITHCODE")) !== marker);
    }
    await a.restartAgent();
    await a.does(RESUME);
    assert.equal(await activity(), idle);
    await a.restartAgent();
    await a.call("INCR n");
    await a.does(RESUME);
    assert.notEqual(await activity(), idle);
  },

  "writes lengthen the history without a replica, across a rewrite and at maxmemory": async (a) => {
    await a.kill();
    await a.does(RESUME);
    for (const write of [
      () => a.call("INCR n"),
      () => a.call("INCR n").then(() => a.rewrite()),
      () => a.call("CONFIG SET maxmemory 1", "DEL n"),
    ]) {
      await a.backUp();
      await write();
      const had = await a.marked();
      await a.restore();
      assert.ok((await a.lacks(had)) > 0, `${write}`);
      await a.shell('rm -r "$0.backup"');
      await a.does(RESUME);
      await a.call("INCR n");
      await a.does(VERIFY);
    }
    await a.call("CONFIG SET maxmemory 1", "DEL n");
    await a.does(VERIFY);
    assert.equal(await a.call("CONFIG GET maxmemory"), "maxmemory,1");
  },

  "a marker without lengths is continued, and a backup with it falls short": async (a) => {
    await a.does(VERIFY);
    await a.restartAgent();
    const code = (await a.call("FUNCTION LIST WITHCODE")).replace(/^.*?(?=#!)|,"(length|wallMs)":\d+/g, "");
    const client = await open("127.0.0.1", a.port);
    await client.call("FUNCTION", "LOAD", "REPLACE", code).finally(() => client.disconnect());
    await a.backUp();
    await a.does(RESUME);
    const had = await a.marked();
    assert.equal(had.length, 1);
    await a.restore();
    assert.ok((await a.lacks(had)) > 0);
  },

  "a clone of the replica is named, and confirms nothing": async (a, b) => {
    const [data, port] = [`${b.config.data}-clone`, await freePort()];
    const clone = new Site("b", {
      ...b.config,
      data,
      config: `${data}.conf`,
      hosts: { b: `127.0.0.1:${port}` },
    });
    await b.call("CONFIG REWRITE");
    await b.shell(`cp -a "$0" ${data}; sed "/^include/d; s|$0|${data}|" "$0.conf" > ${data}.conf
      printf 'port ${port}\\nbind-source-addr 127.0.0.2\\n' >> ${data}.conf`);
    try {
      await clone.start();
      await until("it is named", async () => (await a.database.read()).impostors !== undefined);
      assert.equal((await a.database.read()).followers?.length, 1);
      await b.shell('kill -STOP $(cat "$0.pid")');
      const frozenAt = (await a.database.read()).position;
      assert.equal(await a.call("INCR n", "WAIT 1 9000"), "1");
      assert.ok((await a.database.read()).followers?.every(({ position }) => position <= frozenAt));
      await b.kill();
      await b.start();
      await until("only the clone is left", async () => {
        const { followers, impostors } = await a.database.read();
        return followers?.length === 0 && /^127.0.0.2:\d+$/.test(impostors?.[0]?.address ?? "");
      });
      await a.refuses({ kind: "drain", to: b.id }, /not stopped/);
    } finally {
      await clone.kill();
    }
    await b.does(rejoin(a));
    await until("only the replica is left", async () => {
      const { followers, impostors } = await a.database.read();
      return followers?.length === 1 && impostors === undefined;
    });
  },

  "a full sync that fails leaves the old data": async (a, b) => {
    await a.loseReplica();
    await a.kill();
    await b.does(PROMOTE, SYNC);
    await b.call("SET old 2");
    // The copy arrives, but cannot be given its name.
    await a.shell('rm -f "$0/dump.rdb"; mkdir "$0/dump.rdb"');
    await a.refuses(rejoin(b), /has its old data again/);
    assert.equal(await a.call("GET old"), "1");
    // Now the server exits in the middle of loading it.
    await a.kill();
    await a.shell('rmdir "$0/dump.rdb"; echo databases 2 >> "$0.conf"');
    await b.call("SELECT 3", "SET far 1");
    await a.refuses(rejoin(b), /failed|old data/);
    await a.kill();
    await a.shell('sed -i /^databases/d "$0.conf"');
    await a.does({ kind: "start" });
    assert.equal(await a.call("GET old"), "1");
    await a.does(rejoin(b));
    assert.equal(await a.call("GET old"), "2");
  },

  "a slow full sync is not taken for a failed one, however it is loaded": async (a, b) => {
    const settings = ["disabled", "swapdb"].map((value) => `repl-diskless-load ${value}`);
    if (a.config.kind === "valkey") settings.push("dual-channel-replication-enabled yes");
    await a.call(`SET big ${"x".repeat(3 << 20)}`, "CONFIG SET rdb-key-save-delay 200000 rdbcompression no");
    for (const setting of settings) {
      await b.kill();
      await b.shell('rm -r "$0"/*');
      await b.start();
      for (const site of [a, b]) await site.call(`CONFIG SET ${setting} key-load-delay 100000`);
      await b.does(rejoin(a));
      assert.equal(await b.call("GET old"), "1");
    }
  },

  "files from before a full sync do not pass for a count": async (a, b) => {
    await a.loseReplica();
    await a.backUp();
    await b.kill();
    await a.call(...times(20, "INCR n"));
    const abandons = await a.marked();
    await b.start();
    await b.call("CONFIG SET rdb-key-save-delay 30000000");
    await b.does(rejoin(a));
    await a.restore();
    await a.does({ ...RESUME, abandons });
    await b.refuses(rejoin(a), /--discard/);
    assert.equal(await b.call("GET n"), "22");
  },

  "a rotated log clears a restarted replica only if it goes back far enough": async (a, b) => {
    await b.shell(': > "$0.log"');
    await b.call("SAVE");
    await a.does(VERIFY);
    await a.call(...times(30, "INCR n"), "WAIT 1 9000");
    await b.kill();
    await b.does(rejoin(a));
    await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await b.call("INFO")));
    await a.loseReplica();
    await b.call("REPLICAOF NO ONE", ...times(11, "INCR n"));
    await b.kill();
    await b.shell(': > "$0.log"');
    await b.refuses(rejoin(a), /1[13] transactions/);
  },

  "the check finds what would fail a full sync, and does not pass a silent server": async (a, b) => {
    const told = async (site: Site): Promise<string> => JSON.stringify(await site.database.check(false));
    await b.shell('rm -f "$0/dump.rdb"; mkdir "$0/dump.rdb"');
    await b.call("BGSAVE", "ACL SETUSER pointsman -acl|setuser");
    await until("both are named", async () => /setuser.*at site b.*last snapshot/.test(await told(a)));
    await a.shell('mount -t tmpfs -o size=1m,uid=$(id -u redis) none "$0"');
    assert.match(await told(a).finally(() => a.shell('umount "$0"')), /full sync from site b needs/);
    await b.shell('kill -STOP $(cat "$0.pid")');
    for (const answer of await Promise.all([told(a), told(b)]))
      assert.match(answer, /site b could not be checked/);
    await b.refuses({ kind: "inspect" }, /timed out/);
  },

  "FLUSHALL is an ordinary write": async (a, b) => {
    await a.call("FLUSHALL", "WAIT 1 9000");
    await a.kill();
    await a.does(RESUME);
    await b.does(rejoin(a));
    assert.equal(await b.call("DBSIZE"), "0");
  },

  "a replica that is out of memory or paused can be promoted": async (a, b) => {
    await a.kill();
    await b.call("CONFIG SET maxmemory 1", "CLIENT PAUSE 60000 WRITE");
    await b.does(PROMOTE, SYNC, VERIFY);
    assert.equal(await b.call("CONFIG GET maxmemory"), "maxmemory,1");
  },

  "the stop command spares a replica, and ends a frozen primary in a user namespace": async (a, b) => {
    await a.kill();
    const keeper = spawn("unshare", ["--user", "cat"]);
    try {
      for (const map of ["uid_map", "gid_map"])
        await until(
          "the namespace exists",
          () => writeFileSync(`/proc/${keeper.pid}/${map}`, "0 0 65536") ?? true,
        );
      await a.start("nsenter", "--user", `--target=${keeper.pid}`);
    } finally {
      keeper.kill();
    }
    await a.does(RESUME);
    await a.shell('kill -STOP $(cat "$0.pid")');
    for (const site of [a, b])
      await exec("setpriv", "--bounding-set=-sys_ptrace", ...site.database.stopCommand);
    assert.deepEqual(
      [(await a.database.read()).role, (await b.database.read()).role],
      ["stopped", "standby"],
    );
  },

  "a primary that is stuck in a script is stopped": async (a) => {
    const ended = assert.rejects(a.call("EVAL while(1)do\tend 0"));
    await until("it is stuck", async () => (await a.database.read()).role === "unknown");
    await a.does(STOP);
    await ended;
  },

  "released servers keep their present roles through a restart": async (a, b) => {
    await a.does({ kind: "drain", to: b.id });
    await b.does(PROMOTE, SYNC);
    await a.does(rejoin(b));
    for (const site of [a, b]) await site.does({ kind: "release" });
    for (const site of [b, a]) {
      await site.kill();
      await site.start();
      assert.equal(await b.call("INCR n", "WAIT 1 9000"), "1");
    }
  },

  "a replica that refuses stale reads can be promoted": async (a, b) => {
    await b.call("CONFIG SET replica-serve-stale-data no");
    await a.kill();
    await b.does(PROMOTE, SYNC, VERIFY);
    assert.match(await b.call("CONFIG GET replica-serve-stale-data"), /,no$/);
  },

  "IPv6 addresses work, once the servers bind them": async (a, b) => {
    for (const site of [a, b]) {
      await site.restartAgent({ hosts: { a: `[::1]:${a.port}`, b: `[::1]:${b.port}` } });
      assert.match(JSON.stringify(await site.database.check(false)), /`bind`/);
      await site.kill();
      await site.shell(`sed -i 's/^bind.*/& ::1/' "$0.conf"`);
    }
    await a.does(RESUME, VERIFY);
    await b.does(rejoin(a));
    assert.equal((await b.database.read()).following, a.id);
    await until("the replica is listed", async () => (await a.database.read()).followers?.length === 1);
  },

  "the check names what is wrong": async (a, b) => {
    const told = async (site: Site): Promise<string> => JSON.stringify(await site.database.check(false));
    const sentinel = await open("127.0.0.1", b.port);
    await sentinel
      .client("SETNAME", "sentinel-1a2b3c4d-pubsub")
      .then(() => sentinel.subscribe("__sentinel__:hello"));
    assert.match(await told(b), /SENTINEL REMOVE/);
    await a.call("CONFIG SET appendonly no", "ACL SETUSER pointsman -replicaof");
    await a.restartAgent({ data: b.config.data });
    assert.match(await told(a), /`data` is.*appendonly yes.*replicaof/);
    await a.restartAgent({ secretFile: null });
    assert.match(await told(a), /WRONGPASS.*secretFile/);
    await a
      .call("ACL SETUSER default nopass")
      .then(() => a.restartAgent({ secretFile: null, user: "default" }));
    assert.equal((await a.database.read()).role, "primary");
    await a.kill();
    await b.kill();
    await a.shell(
      `rm -r "$0"/*; sed -i 's/^include.*/cluster-enabled yes\\ncluster-port ${b.port}/' "$0.conf"`,
    );
    await a.start();
    await a.restartAgent();
    assert.match(await told(a), /cluster mode/);
  },
};

const needsRoot = process.getuid?.() !== 0 && process.env["CI"] !== "true" && "needs root";
const needsBoth =
  skipWithout(`${BINS.redis}/redis-server`) || skipWithout(`${BINS.valkey}/valkey-server`) || needsRoot;

test("redis: the check warns of a newer version at the other site", { skip: needsBoth }, async (t) => {
  const [a, b] = await startPair(t, "redis");
  await b.kill();
  await new Site("b", { ...b.config, kind: "valkey", bin: BINS.valkey }).start();
  assert.match(JSON.stringify(await a.database.check(false)), /upgrade this server/);
  assert.deepEqual(await b.database.check(false), []);
});

for (const kind of ["redis", "valkey"] as const) {
  const skip = skipWithout(`${BINS[kind]}/${kind}-server`) || needsRoot;
  for (const [name, play] of Object.entries(CASES))
    test(`${kind}: ${name}`, { skip }, async (t) => play(...(await startPair(t, kind))));
}
