/** What the PostgreSQL driver takes for a crash or a freeze, on real servers. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import { dirname } from "node:path";
import type { DataFacts } from "../../../src/core/model/database/data.js";
import { always, until } from "../../support/until.js";
import { exec, type Site } from "./postgresql.fixture.js";
import { alone, RESUME } from "./postgresql-plays.fixture.js";

function reads(site: Site, holds: (facts: DataFacts) => unknown): Promise<unknown> {
  return until(`a reading has ${holds}`, async () => Boolean(holds(await site.database.read())));
}

/** Reads without a pause until `work` has ended, and once more. */
async function neverCrashesIn(site: Site, work: () => Promise<unknown>): Promise<void> {
  await reads(site, ({ role }) => role === "primary");
  let isOver = false;
  const working = work().finally(() => {
    isOver = true;
  });
  for (let isLast = false; !isLast;) {
    isLast = isOver;
    assert.equal((await site.database.read()).hasCrashed, undefined);
  }
  await working;
}

async function signalAll({ pid }: Site, signal: NodeJS.Signals): Promise<void> {
  process.kill(pid, signal);
  for (const child of (await exec("pgrep", "-P", `${pid}`)).split("\n")) process.kill(Number(child), signal);
}

/** A single reading may find silence, while the server is about to answer. But it keeps ending. */
async function answers(site: Site): Promise<void> {
  for (const endMs = performance.now() + 4000; performance.now() < endMs;)
    await reads(site, ({ role, isSilent }) => role === "unknown" && isSilent === undefined);
}

alone("only the death of the postmaster that has answered is a crash", async ({ a }) => {
  await a.lead();
  for (const mode of ["fast", "immediate"]) {
    await neverCrashesIn(a, () => a.pgCtl("stop", "-m", mode));
    await a.must(RESUME);
  }
  await neverCrashesIn(a, async () => {
    const writer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'";
    const pid = await a.sql(writer);
    process.kill(Number(pid), "SIGKILL");
    await until("it has recovered", async () => ![pid, ""].includes(await a.sql(writer)));
  });
  await a.must(RESUME);
  await reads(a, ({ role }) => role === "primary");
  process.kill(a.pid, "SIGKILL");
  await reads(a, ({ role, hasCrashed }) => role === "stopped" && hasCrashed);
  // The pid file may as well be left from before a reboot, or come from a backup.
  await a.reopen();
  assert.equal((await a.database.read()).hasCrashed, undefined);
});

alone("a crash is seen after the pid file was removed, as Debian's unit does", async ({ a }) => {
  await a.lead();
  await reads(a, ({ role }) => role === "primary");
  process.kill(a.pid, "SIGKILL");
  rmSync(`${a.data}/postmaster.pid`);
  await reads(a, ({ role, hasCrashed }) => role === "stopped" && hasCrashed);
});

alone(
  "a frozen server is silent, also with a full queue and for a new agent, until it thaws",
  async ({ a }, t) => {
    await a.lead();
    await reads(a, ({ role }) => role === "primary");
    await signalAll(a, "SIGSTOP");
    const staysSilent = async (): Promise<void> => {
      await reads(a, ({ isSilent }) => isSilent);
      await always("it is silent", 4000, async () => (await a.database.read()).isSilent === true);
    };
    await staysSilent();
    const path = `${dirname(a.data)}/.s.PGSQL.${a.port}`;
    const queued: Socket[] = [];
    t.after(() => queued.map((socket) => socket.destroy()));
    for (let isFull = false; !isFull;) {
      const socket = createConnection({ path });
      queued.push(socket);
      isFull = await new Promise((resolve) => {
        socket.on("connect", () => resolve(false)).on("error", () => resolve(true));
      });
    }
    await a.reopen();
    await staysSilent();
    for (const socket of queued) socket.destroy();
    await signalAll(a, "SIGCONT");
    await reads(a, ({ role, isSilent }) => role === "primary" && isSilent === undefined);
  },
);

alone("a server whose logins are locked, or whose socket is gone, is not silent", async ({ a }) => {
  await a.lead();
  void a.sql("BEGIN", "LOCK pg_authid, pg_database", "SELECT pg_sleep(600)").catch(() => {});
  await reads(a, ({ role }) => role === "unknown");
  await answers(a);
  rmSync(`${dirname(a.data)}/.s.PGSQL.${a.port}`);
  await a.reopen();
  await answers(a);
});

alone(
  "a recovery between two readings is noticed, and a lost session or a restart is none",
  async ({ a }) => {
    const recovery = async (): Promise<unknown> => {
      await reads(a, ({ role }) => role === "primary");
      return (await a.database.read()).recovery;
    };
    await a.lead();
    await recovery();
    await a.pgCtl("stop", "-m", "fast");
    await a.must(RESUME);
    assert.equal(await recovery(), undefined);
    const others = "backend_type = 'client backend' AND pid <> pg_backend_pid()";
    await a.sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE ${others}`);
    assert.equal(await recovery(), undefined);
    const writer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'";
    const pid = await a.sql(writer);
    process.kill(Number(pid), "SIGKILL");
    await until("it has recovered", async () => ![pid, ""].includes(await a.sql(writer)));
    assert.notEqual(await recovery(), undefined);
  },
);
