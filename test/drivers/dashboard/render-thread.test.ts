/** The dashboard's thread renders its copy of the state exactly as the state itself would be rendered. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { LOG_VERSION } from "../../../src/core/model/log-version.js";
import { RenderThread } from "../../../src/drivers/dashboard/render-thread.js";
import { type Reading, Renderer } from "../../../src/drivers/dashboard/renderer.js";
import {
  A,
  B,
  config,
  decideCommand,
  group,
  type Log,
  runToEnd,
  seen,
  started,
  W,
} from "../../core/model/fixture.js";
import { STATUS } from "../admin/samples.js";

const CLUSTER = { status: STATUS, config: config(), peers: [], version: "1.0.0" };

function readingOf({ state, nowMs }: Log): Reading {
  const now = { wallMs: 1.7e12 + nowMs, clusterMs: nowMs, recordIndex: state.appliedIndex, release: "r" };
  return { state, present: { nowMs, heard: [] }, cluster: CLUSTER, now };
}

function threadOf(t: TestContext): RenderThread {
  const thread = new RenderThread();
  // As the dashboard's port does in a witness: the thread alone keeps no process alive.
  const timer = setInterval(() => {}, 1000);
  t.after(() => thread.close().finally(() => clearInterval(timer)));
  return thread;
}

function frameOf(thread: RenderThread, reading: Reading) {
  Array.from(thread.send(reading));
  return thread.ask({ kind: "frame" });
}

const parsed = (bytes: Uint8Array): Record<string, unknown> => JSON.parse(`{${Buffer.from(bytes)}}`);

test("through a failover and a change of the configuration, the thread shows the present state", async (t) => {
  const thread = threadOf(t);
  const log = started(config([group(), group({ id: "mail" })]));
  const observe = (a: "up" | "down"): void => {
    const observations = Object.entries({ a, b: "up", c: "up" } as const).flatMap(([site, opinion]) =>
      ["web", "db"].map((target) => seen(`shop/${site}/${target}`, opinion)),
    );
    for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
  };
  const events = [
    () =>
      log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) }),
    () => observe("up"),
    () => log.must(decideCommand()),
    () => runToEnd(log),
    () => observe("down"),
    () => log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B })),
    () => runToEnd(log),
    () => log.must({ kind: "configure", config: config([group()], { version: 2 }), hash: "h2" }),
  ];
  let page: Record<string, unknown> = {};
  for (const event of events) {
    event();
    log.nowMs += 1000;
    const direct = new Renderer(() => readingOf(log));
    const { whole, changes } = await frameOf(thread, readingOf(log));
    assert.deepEqual(parsed(whole), parsed(direct.frame().whole));
    const members = Object.entries({ ...page, ...parsed(changes) });
    page = Object.fromEntries(members.filter(([, value]) => value !== null));
    assert.deepEqual(page, parsed(whole), "a page that gets only the changes shows the same");
    const topic = { group: "shop", epoch: null };
    assert.equal(await thread.ask({ kind: "detail", topic }), direct.detail(topic));
  }
  assert.deepEqual(Object.keys(page).sort(), ["cluster", "now", "overview", "row/shop"]);
  const move = await thread.ask({ kind: "move", topic: { group: "shop", epoch: 2 } });
  assert.match("markdown" in move ? move.markdown : move.refusal, /from a to b/);
});

test("a task that throws is refused, and the next one is answered", async (t) => {
  const thread = threadOf(t);
  const topic = { group: "constructor", epoch: null };
  await assert.rejects(thread.ask({ kind: "detail", topic }), TypeError, "there is no reading yet");
  await frameOf(thread, readingOf(started()));
  assert.match(await thread.ask({ kind: "detail", topic }), /^".*constructor.*shop/);
  assert.equal(thread.hasEnded, false);
});

test("when the thread ends, waiting and later tasks are refused", async (t) => {
  const thread = threadOf(t);
  const waiting = assert.rejects(thread.ask({ kind: "frame" }), /thread has ended/);
  await thread.close();
  await waiting;
  assert.equal(thread.hasEnded, true);
  await assert.rejects(thread.ask({ kind: "frame" }), /thread has ended/);
});
