/** The deadline and the order of jobs, for a kind of database that is only a file. The guard is real. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DatabaseGuard } from "../../src/agent/database-guard.js";
import { forgetRemovedDatabases, HostedDatabase } from "../../src/agent/databases.js";
import { AgentRuntime } from "../../src/agent/runtime.js";
import type { AgentConfig } from "../../src/config/agent-file.js";
import { Agent } from "../../src/core/agent/agent.js";
import { epoch, logIndex, siteId } from "../../src/core/base/ids.js";
import { LEASE_DEFAULTS } from "../../src/core/model/agents/lease.js";
import type { DataFacts } from "../../src/core/model/database/data.js";
import { done, failed } from "../../src/io/outcome.js";
import type { Database } from "../../src/kinds/databases/contract.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { skipWithoutNetns } from "../support/netns.js";
import { until } from "../support/until.js";

const options = { skip: skipWithoutNetns() };
const NEVER = new AbortController().signal;
const PROMOTE = { kind: "promote", holdCommits: false } as const;
const STOP = { kind: "stop", graceMs: 0 } as const;
const FACTS: DataFacts = { role: "stopped", timeline: "", position: 0 };
const LONG_MS = 600_000;

function stage(t: TestContext, overrides: Partial<Database> = {}) {
  const dataDir = temporaryDirectory("database");
  const config: AgentConfig = {
    cluster: randomUUID(),
    agent: "a",
    site: siteId("a"),
    dataDir,
    witnesses: [],
    groups: [],
    watchdog: null,
  };
  const file = join(dataDir, "it's $100% running");
  writeFileSync(file, "");
  const database: Database = {
    read: async () => FACTS,
    run: async () => done("fine"),
    check: async () => [],
    whyNoWrites: async () => null,
    directories: async () => [],
    describeLeave: async () => ({}),
    leave: async () => {},
    close: async () => {},
    stopCommand: ["rm", "-f", file],
    writablePaths: [],
    whyAsynchronous: null,
    ...overrides,
  };
  const guard = new DatabaseGuard(config, "shop");
  t.after(() => {
    guard.dismiss();
    removeDirectory(dataDir);
  });
  const lines: string[] = [];
  const log = (_: unknown, line?: string): void => void lines.push(line ?? "");
  const open = (): HostedDatabase => new HostedDatabase(config, "shop", database, { info: log, warn: log });
  const lease = async (hosted: HostedDatabase): Promise<number> => {
    hosted.setDeadline(performance.now() + LONG_MS);
    assert.equal((await hosted.run(PROMOTE, NEVER)).outcome.kind, "done");
    return Number(readFileSync(`${guard.deadline.file}.pid`, "utf8"));
  };
  return { config, database, guard, lines, open, lease, isRunning: () => existsSync(file) };
}

function ended(pid: number): Promise<boolean> {
  return until("the guard ends", () => !existsSync(`/proc/${pid}`));
}

test("the database is stopped after the agent's process group was killed", options, async (t) => {
  const { config, database, isRunning } = stage(t);
  const script = `const { DatabaseGuard } = await import("${import.meta.resolve("../../src/agent/database-guard.js")}");
    await new DatabaseGuard(${JSON.stringify(config)}, "shop").set(performance.now() + 1000, ${JSON.stringify(database.stopCommand)});
    process.kill(-process.pid, "SIGKILL");`;
  assert.equal(
    spawnSync("setsid", [process.execPath, "--input-type=module", "-e", script]).signal,
    "SIGKILL",
  );
  await until("it is stopped", () => !isRunning());
});

test("a successor keeps the deadline and the guard, and replaces a dead guard", options, async (t) => {
  const { open, lease, isRunning } = stage(t);
  assert.equal(open().adopt(), Number.POSITIVE_INFINITY);
  const pid = await lease(open());
  const next = open();
  const leftMs = next.adopt() - performance.now();
  assert.ok(leftMs > 0 && leftMs < 2 * LONG_MS);
  assert.equal(await lease(next), pid);
  process.kill(pid, "SIGKILL");
  await ended(pid);
  await lease(next);
  assert.ok(isRunning());
  next.setDeadline(0);
  await until("it is stopped", () => !isRunning());
  assert.match((await next.run(PROMOTE, NEVER)).outcome.message, /lease has ended/);
});

function spareOf({ deadline }: DatabaseGuard): Promise<number> {
  return until("a spare guard waits", () => Number(readFileSync(`${deadline.file}.spare`, "utf8")) || false);
}

const FOLLOWING: Partial<Database> = {
  read: async () => ({ ...FACTS, role: "standby", following: siteId("b") }),
};

test(
  "a managed standby has a spare guard, which stops nothing until a deadline has passed",
  options,
  async (t) => {
    const { guard, open, lease, isRunning } = stage(t, FOLLOWING);
    const hosted = open();
    hosted.adopt();
    let readings = 0;
    void hosted.watch(() => readings++, t.signal);
    await until("it has been read twice", () => readings > 1);
    assert.ok(!existsSync(`${guard.deadline.file}.agent`));
    await hosted.run(STOP, NEVER);
    const spare = await spareOf(guard);
    assert.deepEqual([guard.deadline.read(), existsSync(`${guard.deadline.file}.pid`)], [null, false]);
    await lease(hosted);
    // On a busy machine, it may be too late at first, or even be replaced.
    const isGuard = (): boolean => Number(readFileSync(`${guard.deadline.file}.pid`, "utf8")) === spare;
    await until("the spare has woken", () => isGuard() || !existsSync(`/proc/${spare}`));
    assert.ok(isRunning());
    hosted.setDeadline(0);
    await until("it is stopped", () => !isRunning());
  },
);

for (const signal of ["SIGSTOP", "SIGKILL"] as const)
  test(`a spare guard that has got ${signal} is not relied on`, options, async (t) => {
    const { guard, open, lease, isRunning } = stage(t);
    guard.prepare();
    const spare = await spareOf(guard);
    process.kill(spare, signal);
    if (signal === "SIGSTOP") t.after(() => void process.kill(spare, "SIGKILL"));
    const hosted = open();
    assert.notEqual(await lease(hosted), spare);
    hosted.setDeadline(0);
    await until("it is stopped", () => !isRunning());
  });

test("a spare guard ends with its agent, but not once it guards a deadline", options, async (t) => {
  for (const hasDeadline of [false, true]) {
    const { config, database, guard, isRunning } = stage(t);
    const script = `const { DatabaseGuard } = await import("${import.meta.resolve("../../src/agent/database-guard.js")}");
      const guard = new DatabaseGuard(${JSON.stringify(config)}, "shop");
      guard.prepare();
      while (!(await import("node:fs")).existsSync(guard.deadline.file + ".spare"))
        await new Promise((resolve) => setTimeout(resolve, 10));
      if (${hasDeadline}) await guard.set(performance.now() + 2500, ${JSON.stringify(database.stopCommand)});
      process.kill(-process.pid, "SIGKILL");`;
    assert.equal(
      spawnSync("setsid", [process.execPath, "--input-type=module", "-e", script]).signal,
      "SIGKILL",
    );
    const spare = await spareOf(guard);
    await until("it ends", () => /^(Z|$)/.test(`${spawnSync("ps", ["-o", "stat=", `${spare}`]).stdout}`));
    await until("only a deadline stops the database", () => isRunning() !== hasDeadline);
  }
});

for (const [name, end, deadline] of [
  ["a stop job", (hosted) => hosted.run(STOP, NEVER), 0],
  ["a release", (hosted) => hosted.setDeadline(Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY],
  ["its removal from the file", (_, config) => forgetRemovedDatabases(config), Number.POSITIVE_INFINITY],
] satisfies [string, (hosted: HostedDatabase, config: AgentConfig) => unknown, number][])
  test(
    `after ${name} the guard stops nothing, and the disk says whether it is managed`,
    options,
    async (t) => {
      const { config, guard, open, lease, isRunning } = stage(t);
      const hosted = open();
      const pid = await lease(hosted);
      await end(hosted, config);
      await ended(pid);
      assert.deepEqual([isRunning(), guard.deadline.read(), open().adopt()], [true, null, deadline]);
    },
  );

test("a stop cancels a promotion, and runs after its end", options, async (t) => {
  const seen: string[] = [];
  const { open } = stage(t, {
    run: async ({ kind }, signal) => {
      seen.push(kind);
      if (kind === "promote") await once(signal, "abort").then(() => sleep(20));
      seen.push("end");
      return done("");
    },
  });
  const hosted = open();
  hosted.setDeadline(performance.now() + LONG_MS);
  void hosted.run(PROMOTE, NEVER);
  await until("it begins", () => seen.length > 0);
  await hosted.run(STOP, NEVER);
  assert.deepEqual(seen, ["promote", "end", "stop", "end"]);
});

test(
  "a reading from before a job's end is dropped, and a repeated failure is logged once",
  options,
  async (t) => {
    const late: ((facts: DataFacts) => void)[] = [];
    const { open, lines } = stage(t, {
      read: () => new Promise((resolve) => (late.length === 0 ? late.push(resolve) : resolve(FACTS))),
      run: async () => failed("data_job_failed", "no space", true),
    });
    const hosted = open();
    const roles: string[] = [];
    void hosted.watch(({ role }) => roles.push(role), t.signal);
    for (let count = 0; count < 3; count++) await hosted.run({ kind: "start" }, NEVER);
    late[0]?.({ ...FACTS, role: "primary" });
    assert.equal(await until("a reading", () => roles[0]), "stopped");
    assert.deepEqual(lines, ["shop: database: start begins", "shop: database: start failed: no space"]);
  },
);

test(
  "the stop after each failed promotion is logged, however soon it follows the last",
  options,
  async (t) => {
    const { open, lines } = stage(t, {
      run: async ({ kind }) => (kind === "stop" ? done("") : failed("data_job_failed", "no space", true)),
    });
    const hosted = open();
    for (const _ of [1, 2]) {
      await hosted.run({ kind: "promote", holdCommits: true }, NEVER);
      await hosted.run({ kind: "stop", graceMs: 0 }, NEVER);
    }
    assert.equal(lines.filter((line) => line.endsWith("stop begins")).length, 2);
  },
);

test("a handover cancels a long rejoin, and waits for its end", options, async (t) => {
  const seen: string[] = [];
  const { open } = stage(t, {
    run: async ({ kind }, signal) => {
      if (kind !== "rejoin") return done("");
      seen.push(kind);
      await once(signal, "abort").then(() => sleep(100));
      seen.push("end");
      return failed("data_job_failed", "cancelled", true);
    },
  });
  const source = { site: siteId("b"), epoch: epoch(1), synced: [], token: 1 };
  const data = { isSynchronous: false, isLeaving: false, isOnHold: false, source };
  const reading = { epoch: source.epoch, incarnation: 2, timeline: "1", position: 0, followers: [] };
  const groupsAt = (seq: number) => [
    {
      group: "shop",
      held: null,
      renewed: null,
      over: epoch(0),
      serve: true,
      coming: null,
      primary: source.site,
      orders: [],
      data: { ...data, reading: { ...reading, seq, ageMs: 0, unreadMs: 0 } },
    },
  ];
  const obey = async (): Promise<null> => null;
  const runtime: AgentRuntime = new AgentRuntime(
    new Agent({ agent: "a", site: siteId("a"), incarnation: 1, groups: ["shop"] }),
    {
      host: {
        arm: obey,
        open: obey,
        close: obey,
        bypass: async () => null,
        holdBack: () => {},
        awaitRequests: async () => done(""),
        runServices: obey,
        hook: async () => done(""),
      },
      databases: new Map([["shop", open()]]),
      persist: async () => {},
      onDiskFailed() {},
      send() {},
      publish() {},
      report: ({ agent, incarnation, seq }) =>
        runtime.post({
          kind: "reply",
          reply: {
            agent,
            incarnation,
            seq,
            index: logIndex(1),
            terms: LEASE_DEFAULTS.wan,
            groups: groupsAt(seq),
          },
        }),
      halt: (code) => seen.push(`halt ${code}`),
    },
  );
  runtime.post({ kind: "restored", monoMs: 0, memory: {}, databases: { shop: 0 } });
  t.after(runtime.startClock(10, { monoMs: () => performance.now(), asleepMs: () => 0 }));
  await until("the rejoin begins", () => seen.length > 0);
  assert.equal(runtime.handOver(), false);
  await until("the handover", () => seen.length > 2);
  assert.deepEqual(seen, ["rejoin", "end", "halt 0"]);
});
