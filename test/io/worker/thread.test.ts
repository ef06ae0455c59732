/**
 * Work that never ends, or takes all memory, costs its own thread and nothing else.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { tasks } from "../../../src/io/worker/tasks.js";
import { TaskThread } from "../../../src/io/worker/thread.js";

const BUDGET = { timeMs: 60_000, waitMs: 60_000 };
const SHORT = { ...BUDGET, timeMs: 200 };
/** Takes more steps than anybody has time for. */
const ENDLESS: [string, string] = ["(\\w+\\s?)+ready", "x".repeat(60)];
const limits = { memoryMb: 32, idleMs: 1000 };

test("a task that does not end is ended, while this thread goes on, and the next one is done", async () => {
  const thread = new TaskThread(limits);
  const endless = assert.rejects(thread.run("matches", ENDLESS, SHORT), { why: "late" });
  assert.equal(await Promise.race([endless, setImmediate("this thread")]), "this thread");
  await endless;
  assert.equal(await thread.run("matches", ["^a+$", "aaa"], BUDGET), true);
});

test("those that are likely to be slow go last, and nobody waits longer than allowed", async () => {
  const thread = new TaskThread(limits);
  const order: string[] = [];
  const ended = (name: string) => () => void order.push(name);
  const slow = { ...BUDGET, isSlow: true };
  const first = thread.run("matches", ENDLESS, SHORT).catch(ended("first"));
  const hasty = thread.run("matches", ["a", "a"], { timeMs: 200, waitMs: 1 }).catch((error: unknown) => {
    assert.match(String(error), /other checks used up the available time/);
    order.push("hasty");
  });
  const last = thread.run("matches", ["a", "a"], slow).then(ended("slow"));
  const next = thread.run("matches", ["a", "a"], BUDGET).then(ended("quick"));
  await Promise.all([first, hasty, last, next]);
  assert.deepEqual(order.toSorted(), ["first", "hasty", "quick", "slow"]);
  assert.ok(order.indexOf("quick") < order.indexOf("slow"), order.join());
});

test("a task that takes too much memory is ended, and the process lives", async () => {
  const thread = new TaskThread({ ...limits, memoryMb: 10 });
  const text = `[${"[],".repeat(1_000_000)}0]`;
  await assert.rejects(thread.run("valueAt", [text, []], BUDGET), { why: "memory" });
  assert.deepEqual(await thread.run("valueAt", ["[7]", [0]], BUDGET), { is: "a value", value: 7 });
});

test("what a task throws is its answer, and the thread stays", async () => {
  const thread = new TaskThread(limits);
  await assert.rejects(thread.run("matches", ["(", ""], BUDGET), { why: "error", message: /Unterminated/ });
  assert.equal(await thread.run("contains", ["b", "abc"], BUDGET), true);
});

test("a thread without work keeps no process alive", () => {
  const file = new URL("../../../src/io/worker/thread.js", import.meta.url);
  const program = `
    const { TaskThread } = await import(${JSON.stringify(file.href)});
    const thread = new TaskThread({ memoryMb: 32, idleMs: 600000 });
    console.log(await thread.run("contains", ["b", "abc"], ${JSON.stringify(BUDGET)}));`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", program], { timeout: 60_000 });
  assert.equal(output.toString(), "true\n");
});

test("of a long list the named items are kept, and what is said of the whole", () => {
  const zone = {
    kind: "Master",
    serial: 7,
    masters: [],
    info: { count: 2, more: {} },
    rrsets: [{ name: "WWW.example.com." }, { name: "b." }],
  };
  const found = tasks.itemsNamed(Buffer.from(JSON.stringify(zone)), "rrsets", ["www.example.com"]);
  assert.deepEqual(JSON.parse(found ?? ""), {
    kind: "Master",
    serial: 7,
    info: { count: 2 },
    rrsets: [zone.rrsets[0]],
  });
  assert.equal(tasks.itemsNamed(Buffer.from("null"), "rrsets", []), null);
});
