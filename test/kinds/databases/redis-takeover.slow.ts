/** What could keep a current replica of Redis or Valkey from taking over, each on real servers. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { COPY_STALL_MS_MAX, DATABASE_REPLY_BYTES_MAX } from "../../../src/io/limits/databases.js";
import { readSeal } from "../../../src/kinds/databases/redis/seal.js";
import { Server } from "../../../src/kinds/databases/redis/server.js";
import { Session } from "../../../src/kinds/databases/redis/session.js";
import { compareWith } from "../../../src/kinds/databases/redis/setup/differences.js";
import { PASSWORD } from "../../e2e/harness/data/redis-client.js";
import { makeCertificates } from "../../support/database-certificates.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { exec } from "./postgresql.fixture.js";
import { BINS, PROMOTE, RESUME, rejoin, type Site, STOP, SYNC, startPair, VERIFY } from "./redis.fixture.js";

const UPKEEP = { kind: "upkeep" } as const;

async function told(site: Site): Promise<string> {
  return (await site.database.check(false)).map(({ message }) => message).join("\n");
}

async function cautions(site: Site): Promise<string> {
  const faults = await site.database.check(false);
  for (const { code, message } of faults)
    assert.ok(code === "database_caution" && message.length <= 400, message);
  return faults.map(({ message }) => message).join("\n");
}

async function missingLogins(site: Site): Promise<string> {
  const faults = (await site.database.check(false)).filter(({ code }) => code === "login_missing");
  for (const { message, blocks } of faults) {
    assert.ok(!blocks && message.length <= 400, message);
    assert.doesNotMatch(message, /[0-9a-f]{16}|sesame/);
  }
  return faults.map(({ message }) => message).join("\n");
}

const APP = "on >sesame ~shop:* &news +@read +set +publish";
/** The application's user as a standby may have it, and what the agent must say. Null: no such user; no fault. */
const STANDBY_USERS: readonly (readonly [rules: string | null, why: RegExp | null])[] = [
  [null, /^only site a admits `app`: /],
  [`${APP} off`, /`app` \(it is off here\)/],
  [`${APP} >other <sesame`, /`app` \(it lacks a password here\)/],
  [`${APP} -@write`, /it lacks \+set here/],
  [`${APP} resetkeys %R~shop:*`, /it lacks ~shop:\* here/],
  [`${APP} resetkeys ~shop:2*`, /it lacks ~shop:\* here/],
  [`${APP} resetchannels`, /it lacks &news here/],
  [`${APP} nopass`, null],
  [`${APP} -set (~shop:* +set)`, null],
  ["off >old reset ON >sesame >other allkeys allchannels allcommands -flushall", null],
  [APP, null],
];

/** Why the server refuses the application; null: it does not, or only because it is a replica. */
async function refusal(site: Site): Promise<string | null> {
  try {
    await site.call("AUTH app sesame", "GET shop:1", "PUBLISH news 1", "SET shop:1 1");
    return null;
  } catch (error) {
    const { message } = error as Error;
    assert.match(message, /^(READONLY|WRONGPASS|NOPERM)/);
    return message.startsWith("READONLY") ? null : message;
  }
}

/** Compares the agent's verdict with what the application then meets. */
async function judge(site: Site, why: RegExp | null, tryIt: () => Promise<string | null>): Promise<void> {
  const verdict = await missingLogins(site);
  assert.match(verdict, why ?? /^$/);
  assert.equal((await tryIt()) !== null, why !== null, verdict);
}

/** Gives both running servers a TLS port beside the plain one, and moves the agents to it. */
async function turnOnTls(a: Site, b: Site) {
  const directory = join(dirname(a.config.data), "tls");
  const name = "IP:127.0.0.1";
  const servers = {
    server: name,
    misnamed: "DNS:other.test",
    "no-client": `${name} -addext extendedKeyUsage=serverAuth`,
  };
  makeCertificates(directory, servers, "redis");
  const file = (name: string): string => join(directory, name);
  const present = (site: Site, name: string): Promise<string> =>
    site.call(`CONFIG SET tls-cert-file ${file(name)}.crt tls-key-file ${file(name)}.key`);
  const hosts: Record<string, string> = {};
  for (const site of [a, b]) {
    const port = await freePort();
    hosts[site.id] = `127.0.0.1:${port}`;
    await present(site, "server");
    await site.call(
      `CONFIG SET tls-ca-cert-file ${file("ca.crt")}`,
      `CONFIG SET tls-port ${port}`,
      "CONFIG REWRITE",
    );
  }
  const tls = {
    mode: "verify-full",
    caFile: file("ca.crt"),
    certFile: file("pointsman.crt"),
    keyFile: file("pointsman.key"),
  } as const;
  for (const site of [a, b]) await site.restartAgent({ hosts, tls });
  await a.does(RESUME);
  await b.does(rejoin(a));
  return { hosts, tls, file, present };
}

async function empty(site: Site): Promise<void> {
  await site.kill();
  await site.shell('rm -r "$0"/*');
}

const CASES: Record<string, (a: Site, b: Site, t: TestContext) => Promise<void>> = {
  "TLS is turned on without a copy, and servers that listen only with it are copied, moved and failed over":
    async (a, b) => {
      await turnOnTls(a, b);
      assert.match(await a.call("INFO"), /sync_full:1\b/);
      for (const site of [a, b]) await site.call("CONFIG SET port 0", "CONFIG REWRITE");
      await assert.rejects(a.call("PING"));
      await b.does(UPKEEP);
      await empty(b);
      await b.does(rejoin(a));
      assert.deepEqual([await told(a), await told(b)], ["", ""]);
      await a.does({ kind: "drain", to: b.id }, STOP);
      await b.does(PROMOTE, SYNC, VERIFY);
      await a.does(rejoin(b));
      await until("the replica is listed", async () => (await b.database.read()).followers?.length === 1);
      await b.kill();
      await a.does(PROMOTE, SYNC, VERIFY);
      await b.does(rejoin(a));
      assert.equal((await b.database.read()).following, a.id);
    },

  "a wrong certificate is refused, with its remedy": async (a, b) => {
    const { hosts, tls, file, present } = await turnOnTls(a, b);
    await present(a, "other-ca");
    await b.refuses(rejoin(a), /that server's CA/);
    await present(a, "misnamed");
    await b.refuses(rejoin(a), /must name its address/);
    assert.match(await told(b), /must name its address/);
    // The server itself does not mind the name.
    await b.restartAgent({ hosts, tls: { ...tls, mode: "verify-ca" } });
    await a.call("CLIENT KILL TYPE replica");
    await b.does(rejoin(a));
    await present(a, "no-client");
    assert.match(await cautions(a), /valid for a client too/);
    for (const [changes, remedy] of [
      [{ hosts }, /set `tls`/],
      [{}, /add `tls`/],
      [{ tls }, /its `tls-port`/],
      [{ hosts, tls: { mode: tls.mode, caFile: tls.caFile } }, /client certificate/],
      [{ hosts, tls: { ...tls, keyFile: file("stranger.key") } }, /must be a pair/],
      [{ hosts, tls: { ...tls, caFile: file("missing") } }, /cannot be read/],
    ] as const) {
      await b.restartAgent(changes);
      assert.match(await told(b), remedy);
    }
  },

  "a certificate is named before it expires, and can be renewed in place": async (a, b, t) => {
    const { file } = await turnOnTls(a, b);
    const laterMs = Date.now() + 360 * 86_400_000;
    const clock = t.mock.method(Date, "now", () => laterMs);
    assert.match(await cautions(b), /server.crt is valid only until/);
    clock.mock.restore();
    await b.shell(`cd ${file("")}; cp misnamed.crt server.crt; cp misnamed.key server.key`);
    await b.call(`CONFIG SET tls-cert-file ${file("server.crt")}`);
    assert.match(await told(b), /must name its address/);
  },

  "the standby names users and settings that differ, but no password": async (a, b) => {
    const changes = [
      "ACL SETUSER app reset on >first ~* +get +set",
      "ACL SETUSER __proto__ on",
      "CONFIG SET maxmemory-policy allkeys-lru notify-keyspace-events Ex",
    ];
    await a.call(...changes);
    await b.call("ACL SETUSER app on >first >second ~* +get +set +del");
    const text = await cautions(b);
    assert.match(
      text,
      /maxmemory-policy is noeviction here and allkeys-lru at a; notify-keyspace-events is empty/,
    );
    assert.match(text, /__proto__ exists only at a; app has other passwords at a; app is .*\+del.* here/);
    for (const password of ["first", "second"])
      assert.ok(!text.includes(createHash("sha256").update(password).digest("hex").slice(0, 8)), text);
    assert.equal(await told(a), "");
    await b.call(...changes);
    assert.equal(await told(b), "");
    await a.call("ACL SETUSER pointsman -acl|list");
    assert.match(await cautions(b), /users could not be checked/);
  },

  "the order of a user's commands is no difference, but their signs are": async (a, b) => {
    const rules = "-get +set +del -ttl +incr +config|get +client|id +ping".split(" ");
    await a.call(`ACL SETUSER app on +@read ${rules.join(" ")}`);
    await b.call(`ACL SETUSER app on +@read ${rules.reverse().join(" ")}`);
    assert.equal(await told(b), "");
    await b.call("ACL SETUSER app +get");
    assert.match(await cautions(b), /differ \(app has .*-get only at a\)/);
  },

  "a login is missing exactly if the application is refused at the standby": async (a, b) => {
    await a.call(`ACL SETUSER app ${APP}`);
    assert.equal(await refusal(a), null);
    for (const [rules, why] of STANDBY_USERS) {
      await b.call(rules === null ? "ACL DELUSER app" : `ACL SETUSER app reset ${rules}`);
      await judge(b, why, () => refusal(b));
    }
    await b.call("ACL DELUSER app");
    b.intended = ["app"];
    await b.restartAgent();
    assert.equal(await cautions(b), "as intended, only site a admits `app`");
    // A user that the primary does not admit either is no missing login.
    b.intended = [];
    await b.restartAgent();
    await a.call("ACL SETUSER app off");
    assert.match(await cautions(b), /app exists only at a/);
    await b.call("CONFIG SET requirepass other");
    assert.match(await missingLogins(b), /`default` \(it lacks a password here\)/);
    await assert.rejects(b.call("PING"));
  },

  "a stopped standby's files are judged as its next start would read them": async (a, b) => {
    await a.call(`ACL SETUSER app ${APP}`);
    await b.kill();
    assert.match(await told(b), /^only site a admits `app`: [^\n]*$/);
    await b.shell('mkdir "$0.d"; echo "include $0.d/*.conf" >> "$0.conf"');
    for (const [rules, why] of STANDBY_USERS) {
      writeFileSync(`${b.config.data}.d/app.conf`, rules === null ? "" : `USER "app" ${rules}\n`);
      await judge(b, why, () => b.start().then(() => refusal(b)));
      await b.kill();
    }
    await a.call("CONFIG SET maxmemory 1gb notify-keyspace-events KEA busy-reply-threshold 99");
    assert.match(await told(b), /maxmemory is 0 here and 1073741824 at a/);
    await b.shell(
      `printf '%s\\n' 'maxmemory 1GB' 'notify-keyspace-events "EKA"' 'lua-time-limit 99' >> "$0.conf"`,
    );
    assert.doesNotMatch(await told(b), /settings/);
  },

  "the users that join offers admit the application after a restart and a failover": async (a, b) => {
    const offer = async (isRunning: boolean): Promise<string> => {
      const { logins } = await compareWith(new Server(b.config, b.place), a.id, isRunning);
      return logins.join("\n");
    };
    const accept = async (isRunning: boolean): Promise<void> => {
      const script = await offer(isRunning);
      assert.match(script, /^# user app on .*#\(hidden\) ~shop:\*/m);
      assert.doesNotMatch(script, new RegExp(`[0-9a-f]{64}|sesame|${PASSWORD}`));
      await exec("sh", "-ec", script);
      assert.equal(await offer(isRunning), "");
    };
    await a.call(`ACL SETUSER app ${APP}`, "ACL SETUSER a.b/(c on >odd (~x +get)");
    await b.shell(`printf '%s\\n' 'user app off' 'user a.b/(c off' 'user apple on >own' >> "$0.conf"`);
    const before = readFileSync(b.config.config, "utf8");
    await accept(true);
    assert.equal(await refusal(b), null);
    assert.equal(readFileSync(`${b.config.config}.before-pointsman`, "utf8"), before);
    await b.kill();
    await b.start();
    assert.deepEqual([await refusal(b), await b.call("AUTH apple own")], [null, "OK"]);

    // With an `aclfile`, even the default user's password must be there.
    await b.kill();
    await b.shell(`grep '^user pointsman' "$0.conf" > "$0.acl"; sed -i '/^user/d' "$0.conf"
      echo "aclfile $0.acl" >> "$0.conf"`);
    assert.match(await missingLogins(b), /`app`; `default`/);
    await accept(false);
    await b.does(STOP, rejoin(a));
    assert.equal(await told(b), "");
    await a.kill();
    await b.does(PROMOTE, SYNC);
    assert.deepEqual([await refusal(b), await b.call("GET shop:1")], [null, "1"]);
  },

  "a replica whose append-only file cannot be examined stays fit, and says so": async (_, b) => {
    for (const damage of ['rm "$0"/*/*.base.*', 'rm "$0"/*/*.manifest']) {
      await b.rewrite();
      assert.equal(await told(b), "");
      await b.shell(damage);
      assert.match(await cautions(b), /^the append-only file could not be checked: .*appendonly\.aof/);
      const { role, following, problem } = await b.database.read();
      assert.deepEqual([role, following, problem], ["standby", "a", undefined]);
    }
  },

  "the standby names a module and databases that it lacks": async (a, b) => {
    const source = `int RedisModule_OnLoad(int (**context)(const char *, void *)) {
      void (*describe)(void *, const char *, int, int);
      context[0]("RedisModule_SetModuleAttribs", &describe);
      describe(context, "sample", 3, 1);
      return 0;
    }`;
    await a.kill();
    await a.shell(`echo '${source}' | cc -shared -fPIC -xc -o "$0.so" -
      printf 'databases 32\nloadmodule %s\n' "$0.so" >> "$0.conf"`);
    await a.does(RESUME);
    assert.match(
      await cautions(b),
      /loadmodule is empty here and sample 3 at a; databases is 16 here and 32/,
    );
  },

  "a seal that somebody has removed or overridden is repaired": async (a, b) => {
    for (const site of [a, b])
      for (const change of [
        () => site.shell('sed -i /^include/d "$0.conf"'),
        () => site.shell('rm "$0.conf.pointsman"'),
        () => site.shell('echo replicaof no one >> "$0.conf"'),
        () => site.call("CONFIG SET replica-read-only no"),
      ]) {
        await change();
        await until("it is noticed", async () => (await site.database.read()).needsUpkeep === true);
        await site.does(UPKEEP);
        assert.equal((await site.database.read()).needsUpkeep, undefined);
        assert.equal((await readSeal(site.config.config)).isStandby, site === b);
      }
    await assert.rejects(b.call("INCR n"), /READONLY/);
    assert.equal(await a.call("INCR n", "WAIT 1 9000"), "1");
    await a.kill();
    await a.start();
    await assert.rejects(a.call("INCR n"), /READONLY/);
  },

  "a file that was replaced gets its include back before a start, but not after a release": async (a, b) => {
    const replaceAndRestart = async (site: Site): Promise<void> => {
      await site.kill();
      await site.shell(`sed -i '/^include/d; /^replicaof/d' "$0.conf"`);
      await exec(...(site.database.beforeStart ?? assert.fail("there is no command")));
      await site.start();
    };
    for (const site of [a, b]) {
      await replaceAndRestart(site);
      await assert.rejects(site.call("INCR n"), /READONLY/);
    }
    await a.does(RESUME);
    await b.does(rejoin(a));
    for (const site of [b, a]) {
      await site.does({ kind: "release" });
      await replaceAndRestart(site);
      assert.doesNotMatch(await site.shell('cat "$0.conf"'), /^include/m);
    }
  },

  "a replica is unfit until its full sync is on disk, but not during a later rewrite": async (a, b) => {
    const problem = async (): Promise<string> => (await b.database.read()).problem ?? "none";
    const endRewrite = (): Promise<string> =>
      b.shell('kill -KILL $(cat /proc/$(cat "$0.pid")/task/*/children)');
    await b.kill();
    await b.start();
    // Valkey can make a copy that it has stored the base of its file, and then needs no rewrite.
    await b.call("CONFIG SET rdb-key-save-delay 30000000 repl-diskless-load swapdb");
    await b.does(rejoin(a));
    assert.match(await problem(), /still writing its full sync/);
    await b.shell('cp -p "$0"/*/temp-*.incr "$0.draft"');
    await b.call("CONFIG SET rdb-key-save-delay 0");
    // The server's next attempts cannot create their file.
    await b.shell('chmod 500 "$0"');
    await endRewrite();
    await until("the failure shows", async () => /could not write its full sync/.test(await problem()));
    await b.shell('chmod 700 "$0"');
    await until("a rewrite begins", () => b.call("BGREWRITEAOF"));
    await until("it is fit", async () => /bgrewrite_status:ok/.test(await b.call("INFO")));
    assert.equal(await problem(), "none");
    await b.shell('cp -p "$0.draft" "$0/appendonlydir/temp-appendonly.aof.incr"');
    await b.call("CONFIG SET rdb-key-save-delay 30000000", "BGREWRITEAOF");
    assert.equal(await problem(), "none");
    await a.kill();
    await b.does(PROMOTE, SYNC);
    await b.call("SET new 1");
    await b.kill();
    await b.start();
    assert.equal(await b.call("MGET old new"), "1,1");
  },

  "an append-only file that a full disk has damaged is rewritten, once there is room": async (a) => {
    const needsUpkeep = async (): Promise<boolean> => (await a.database.read()).needsUpkeep === true;
    const awaitWrites = (status: string): Promise<unknown> =>
      until(`writes are ${status}`, async () =>
        (await a.call("INFO")).includes(`aof_last_write_status:${status}`),
      );
    await a.kill();
    await a.shell('mv "$0" "$0.old"; mkdir "$0"; mount -t tmpfs -o size=80m none "$0"; cp -aT "$0.old" "$0"');
    try {
      await a.does(RESUME);
      // Only a file that the running process has created can get a gap.
      await a.rewrite();
      await a.call("INCR n");
      assert.equal(await needsUpkeep(), false);
      await a.shell('cat /dev/zero > "$0/filler" || :');
      await a.call(`SET big ${"x".repeat(20_000)}`);
      await awaitWrites("err");
      await a.shell('truncate -s 70m "$0/filler"');
      await awaitWrites("ok");
      assert.ok((await a.shell('cat "$0"/*/*.incr.aof')).includes("\0"), "the server has left no gap");
      // The damage shows in the files, so a new agent finds it too.
      await a.restartAgent();
      await a.does(RESUME);
      await until("it is noticed", needsUpkeep);
      await a.refuses(UPKEEP, /rewriting the damaged append-only file needs/);
      await a.shell('rm "$0/filler"');
      await a.does(UPKEEP);
      await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await a.call("INFO")));
      assert.equal(await needsUpkeep(), false);
      await a.kill();
      await a.does(RESUME);
      assert.equal(await a.call("STRLEN big"), "20000");
    } finally {
      await a.kill();
      await a.shell('umount -l "$0"');
    }
  },

  "neither a restart nor a full sync makes an append-only file look damaged": async (a, b) => {
    for (const isDiskless of ["yes", "no"]) {
      await empty(b);
      await a.kill();
      await a.does(RESUME);
      await a.call(`CONFIG SET repl-diskless-sync ${isDiskless}`, "INCR n");
      await b.does(rejoin(a));
      await until("the replica is fit", async () => (await b.database.read()).problem === undefined);
      await a.call("INCR n", "WAIT 1 9000");
      for (const site of [a, b]) assert.equal((await site.database.read()).needsUpkeep, undefined);
    }
  },

  "a changed login or address costs a rejoin, but no copy": async (a, b) => {
    for (const change of [
      () => b.call("CONFIG SET masteruser pointsman"),
      () => b.call("CONFIG SET replica-announce-port 1"),
      () => b.call("CONFIG SET masterauth other", "CLIENT KILL TYPE master"),
      () => a.call("ACL DELUSER pointsman-replica-b"),
    ]) {
      await change();
      await until("it is noticed", async () => (await b.database.read()).following === undefined);
      await b.does(rejoin(a));
      assert.equal((await b.database.read()).following, a.id);
    }
    assert.match(await a.call("INFO"), /sync_full:1\b/);
  },

  "the check names what a restart would lose": async (a) => {
    await a.shell(`sed -i '/^user/d; s/^appendonly.*/appendonly no/' "$0.conf"`);
    assert.match(await cautions(a), /would lose `appendonly yes` and the user pointsman/);
  },

  "each reply has a size limit, and each command a time limit": async (a, _b, t) => {
    const login = async (timeoutMs: number): Promise<Session> => {
      const session = await Session.open({ host: "127.0.0.1", port: a.port }, timeoutMs);
      t.after(() => session.end());
      await session.call("AUTH", PASSWORD);
      return session;
    };
    const session = await login(30_000);
    const reply = (share: number) =>
      ["EVAL", "return string.rep('x', ARGV[1])", 0, share * DATABASE_REPLY_BYTES_MAX] as const;
    await session.call(...reply(0.75));
    await session.atOnce(reply(0.75));
    await session.call(...reply(0.75));
    await assert.rejects(session.call(...reply(1.25)), /larger than 16 MB/);
    await assert.rejects((await login(1000)).atOnce(["BLPOP", "nothing", 0]), /timed out/);
  },

  "a full sync outlasts a silent server, and fails only without progress": async (a, b, t) => {
    await empty(b);
    await a.call("CONFIG SET rdb-key-save-delay 100000000");
    const refused = b.refuses(rejoin(a), /makes no progress/);
    await until("it copies", async () => /^copying: .+ of /.test((await b.database.read()).progress ?? ""));
    await b.shell('kill -STOP $(cat "$0.pid"); sleep 5.5; kill -CONT $(cat "$0.pid")');
    let nowMs = performance.now();
    t.mock.method(performance, "now", () => (nowMs += COPY_STALL_MS_MAX));
    await refused.finally(() => t.mock.restoreAll());
  },

  "the silence with which a busy script begins is no lasting failure": async (a) => {
    const why = (): Promise<string | null> => a.database.whyNoWrites(false);
    await a.call("CONFIG SET busy-reply-threshold 7000");
    const script = a.call("EVAL while(1)do\tend 0").catch(() => {});
    await until("it is silent", async () => (await why())?.includes("no answer"));
    await until("it says that it is busy", async () => (await why()) === null);
    await a.call("SCRIPT KILL");
    await script;
  },

  "a buffer that is too small is named beforehand, and when the full sync keeps starting over": async (
    a,
    b,
  ) => {
    await empty(b);
    await a.kill();
    await a.shell(
      `printf 'client-output-buffer-limit replica 64kb 0 0\nrepl-backlog-size 16kb\n' >> "$0.conf"`,
    );
    await a.does(RESUME);
    await a.call(`SET big ${"x".repeat(3 << 20)}`, "CONFIG SET rdb-key-save-delay 500000");
    assert.match(await cautions(a), /raise both sizes/);
    const load = setInterval(() => a.call(`PUBLISH nobody ${"x".repeat(200_000)}`).catch(() => {}), 50);
    await b.refuses(rejoin(a), /keeps starting over.*buffer-limit/).finally(() => clearInterval(load));
  },
};

const needsRoot = process.getuid?.() !== 0 && process.env["CI"] !== "true" && "needs root";

for (const kind of ["redis", "valkey"] as const) {
  const skip = skipWithout(`${BINS[kind]}/${kind}-server`) || needsRoot;
  for (const [name, play] of Object.entries(CASES))
    test(`${kind}: ${name}`, { skip }, async (t) => play(...(await startPair(t, kind)), t));
}
