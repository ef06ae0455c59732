/** The helper that ExaBGP runs: whatever becomes of it or of an agent, a route does not outlive its lease. */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { readOrder } from "../../../../src/agent/host/bgp/exabgp-order.js";
import { hostMs } from "../../../../src/agent/host/route.js";
import { EXABGP_ORDER_BYTES_MAX } from "../../../../src/io/limits/host.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { until } from "../../../support/until.js";

const HELPER = fileURLToPath(new URL("../../../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const FAKE_CLOCK = new URL("./fake-clock.js", import.meta.url).href;
const LONG_MS = 600_000;

let folder = "";
let count = 0;
before(() => {
  folder = temporaryDirectory("helper");
});
after(() => removeDirectory(folder));

/** What ExaBGP sees of a helper. */
class Helper {
  readonly path: string;
  readonly process: ChildProcess;
  told = "";
  errors = "";
  readonly ended: Promise<number | NodeJS.Signals | null>;

  constructor(t: TestContext, path = join(folder, `${++count}.sock`), flags: readonly string[] = []) {
    this.path = path;
    this.process = spawn(process.execPath, [...flags, HELPER, path], {
      stdio: ["pipe", "pipe", "pipe", "ipc"],
    });
    this.process.stdout?.on("data", (text) => {
      this.told += String(text);
    });
    this.process.stderr?.on("data", (text) => {
      this.errors += String(text);
    });
    this.ended = new Promise((resolve) =>
      this.process.once("close", (code, signal) => resolve(code ?? signal)),
    );
    t.after(() => this.process.kill("SIGKILL"));
  }

  /** An agent's connection. */
  async agent(t: TestContext): Promise<Socket> {
    return await until("the helper takes a connection", async () => {
      const socket = connect(this.path);
      socket.on("error", () => {});
      t.after(() => socket.destroy());
      const isOpen = await new Promise<boolean>((resolve) =>
        socket.once("connect", () => resolve(true)).once("close", () => resolve(false)),
      );
      return isOpen && socket;
    });
  }

  /** The routes that ExaBGP announces after all that it was told. */
  get standing(): string[] {
    const routes = new Set<string>();
    for (const line of this.told.split("\n")) {
      const [verb, , prefix = ""] = line.split(" ");
      if (verb === "announce") routes.add(prefix);
      if (verb === "withdraw") routes.delete(prefix);
    }
    return [...routes];
  }

  /** Only for a helper that was started with `FAKE_CLOCK`. */
  async advance(ms: number): Promise<void> {
    this.process.send(ms);
    await once(this.process, "message");
  }

  async hasOnly(...routes: string[]): Promise<void> {
    await until(`ExaBGP announces ${routes.join(" and ") || "nothing"}`, () => isSame(this.standing, routes));
  }
}

function isSame(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((route) => other.includes(route));
}

function order(prefix: string, more: object = {}): string {
  return `${JSON.stringify({ prefix, nextHop: "self", epoch: 4, untilMs: hostMs() + LONG_MS, ...more })}\n`;
}

const MINE = "192.0.2.1/32";
const OTHERS = "198.51.100.1/32";

const unreadable: readonly (readonly [string, string])[] = [
  ["null", "null\n"],
  ["no JSON", "{\n"],
  ["a line break in an address", order("192.0.2.2/32\nshutdown")],
  ["a next hop that is a command", order("192.0.2.2/32", { nextHop: "self med 1" })],
  ["a line without end", "x".repeat(EXABGP_ORDER_BYTES_MAX + 1)],
];

for (const [what, line] of unreadable) {
  test(`${what} costs an agent its connection, and nobody a route`, async (t) => {
    const helper = new Helper(t);
    const [agent, other] = [await helper.agent(t), await helper.agent(t)];
    agent.write(order(MINE));
    other.write(order(OTHERS));
    await helper.hasOnly(MINE, OTHERS);
    agent.write(line);
    await new Promise((resolve) => agent.resume().once("close", resolve));
    assert.equal(helper.process.exitCode, null);
    assert.doesNotMatch(helper.told, /shutdown|med 1 |withdraw/);
    (await helper.agent(t)).write(order(MINE, { untilMs: null }));
    await helper.hasOnly(OTHERS);
  });
}

test("the signals of log rotation cost no route, and open no debugger", async (t) => {
  const helper = new Helper(t);
  const agent = await helper.agent(t);
  agent.write(order(MINE));
  await helper.hasOnly(MINE);
  for (const signal of ["SIGUSR1", "SIGUSR2", "SIGHUP"] as const) helper.process.kill(signal);
  (await helper.agent(t)).write(order(OTHERS));
  await helper.hasOnly(MINE, OTHERS);
  assert.equal(helper.errors, "");
});

test("the route of an agent that disconnects, even in the midst of a line, stays until its lease ends", async (t) => {
  const helper = new Helper(t, undefined, ["--import", FAKE_CLOCK]);
  const agent = await helper.agent(t);
  agent.write(order(MINE));
  await helper.hasOnly(MINE);
  agent.end('{"prefix":"192.0');
  await once(agent.resume(), "close");
  await helper.advance(0.9 * LONG_MS);
  // A withdrawal that came too early would be printed before this announcement.
  (await helper.agent(t)).write(order(OTHERS, { untilMs: hostMs() + 2 * LONG_MS }));
  await helper.hasOnly(MINE, OTHERS);
  await helper.advance(0.1 * LONG_MS);
  await helper.hasOnly(OTHERS);
});

for (const [how, end] of [
  ["told to end by SIGTERM", (helper: Helper) => void helper.process.kill("SIGTERM")],
  ["left by ExaBGP", (helper: Helper) => void helper.process.stdin?.end()],
] as const) {
  test(`a helper that is ${how} withdraws everything first`, async (t) => {
    const helper = new Helper(t);
    (await helper.agent(t)).write(order(MINE));
    await helper.hasOnly(MINE);
    end(helper);
    assert.equal(await helper.ended, 0);
    assert.deepEqual(helper.standing, []);
  });
}

/** Kills a helper that has announced a route for `LONG_MS`, and returns its successor, which has a fake clock. */
async function killedAndNext(t: TestContext): Promise<Helper> {
  const first = new Helper(t);
  (await first.agent(t)).write(order(MINE));
  await first.hasOnly(MINE);
  first.process.kill("SIGKILL");
  assert.equal(await first.ended, "SIGKILL");
  const next = new Helper(t, first.path, ["--import", FAKE_CLOCK]);
  next.told = first.told;
  return next;
}

test("what a killed helper announced is withdrawn at the lease's end by the next one", async (t) => {
  const next = await killedAndNext(t);
  const agent = await next.agent(t);
  await next.advance(0.9 * LONG_MS);
  // A withdrawal that came too early would be printed before this announcement.
  agent.write(order(OTHERS));
  await next.hasOnly(MINE, OTHERS);
  await next.advance(0.1 * LONG_MS);
  await next.hasOnly(OTHERS);
});

test("what a killed helper announced stays when the agent renews it in time", async (t) => {
  const next = await killedAndNext(t);
  const agent = await next.agent(t);
  agent.write(order(MINE, { untilMs: hostMs() + 2 * LONG_MS }));
  await until("the agent is heard", () => next.told.split("announce").length === 3);
  await next.advance(LONG_MS);
  agent.write(order(OTHERS));
  await next.hasOnly(MINE, OTHERS);
  assert.doesNotMatch(next.told, /withdraw/);
});

test("a file of an older helper, which wrote no end, is withdrawn at once", async (t) => {
  const path = join(folder, "older.sock");
  writeFileSync(`${path}.routes`, `${MINE} next-hop self\nshutdown\n`);
  const helper = new Helper(t, path);
  await until("it is withdrawn", () => helper.told === `withdraw route ${MINE} next-hop self\n`);
});

test("a file that somebody names in place of the socket is left alone", async (t) => {
  const path = join(folder, "exabgp.conf");
  writeFileSync(path, "precious");
  const helper = new Helper(t, path);
  assert.equal(await helper.ended, 1);
  assert.equal(readFileSync(path, "utf8"), "precious");
  assert.match(helper.errors, /EADDRINUSE/);
});

test("an order is read as it is written, and for IPv6 too", () => {
  const whole = { prefix: "2001:db8::1/128", nextHop: "2001:db8::2", epoch: 0, untilMs: null };
  assert.deepEqual(readOrder(JSON.stringify(whole)), whole);
  for (const wrong of [{ epoch: -1 }, { untilMs: "1" }, { prefix: "fe80::1%x/64" }, { nextHop: 1 }])
    assert.equal(readOrder(JSON.stringify({ ...whole, ...wrong })), null, JSON.stringify(wrong));
});
