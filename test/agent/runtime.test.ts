/** The loop around the holder: nothing is asked before its epoch is on disk, a failing disk costs no held ticket. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AgentRuntime, type AgentWorld } from "../../src/agent/runtime.js";
import { Agent } from "../../src/core/agent/agent.js";
import { epoch, logIndex, siteId } from "../../src/core/base/ids.js";
import type { AgentGroupReply, AgentReport } from "../../src/core/model/agents/agent.js";
import { done as succeeded } from "../../src/io/outcome.js";
import { until } from "../support/until.js";

/** An agent whose host obeys at once, with a leader that grants whatever is asked. */
function stage(
  persist: AgentWorld["persist"],
  hook: AgentWorld["host"]["hook"] = () => Promise.reject(new Error("no hook was ordered")),
) {
  const log: string[] = [];
  const done = (word: string): Promise<string | null> => {
    log.push(word);
    return Promise.resolve(null);
  };
  const reports: AgentReport[] = [];
  const runtime: AgentRuntime = new AgentRuntime(
    new Agent({ agent: "a", site: siteId("a"), incarnation: 1, groups: ["shop"] }),
    {
      host: {
        runServices: async () => null,
        arm: () => done("arm"),
        open: ({ epoch: at }) => done(`open ${at}`),
        close: () => done("close"),
        bypass: async () => null,
        holdBack: () => {},
        awaitRequests: () => new Promise(() => log.push("await requests")),
        hook,
      },
      persist: async (memory) => {
        await persist(memory);
        log.push(`disk ${memory["shop"]?.own}`);
      },
      onDiskFailed: () => log.push("disk failed"),
      report: (report) => void reports.push(report),
      send: () => undefined,
      publish: () => undefined,
      halt: (code, reason) => log.push(`halt ${code}: ${reason}`),
    },
  );
  const answer = (held: number, isHeld = true, more: Partial<AgentGroupReply> = {}): void => {
    const { agent, incarnation, seq, groups } = reports.at(-1) as AgentReport;
    const terms = { leaseMs: 60_000, renewEveryMs: 50, maxClockDrift: 0.01 };
    const word = {
      over: epoch(held - 1),
      serve: true,
      coming: null,
      primary: siteId(isHeld ? "a" : "b"),
      orders: [],
    };
    const renewed = groups[0]?.renew?.ask ?? null;
    const one = { group: "shop", held: isHeld ? epoch(held) : null, renewed, ...word, ...more };
    runtime.post({
      kind: "reply",
      reply: { agent, incarnation, seq, index: logIndex(held), terms, groups: [one] },
    });
  };
  runtime.post({ kind: "restored", monoMs: 0, memory: {} });
  const stop = runtime.startClock(10, { monoMs: () => performance.now(), asleepMs: () => 0 });
  return { log, reports, runtime, answer, stop };
}

test("an epoch is on disk before its lease is asked for, and a disk that failed is tried again", async () => {
  let failures = 1;
  const { log, reports, runtime, answer, stop } = stage(() =>
    failures-- > 0 ? Promise.reject(new Error("full")) : Promise.resolve(),
  );
  try {
    await until("the first report", () => reports.length > 0);
    const timer = setInterval(() => answer(3), 20);
    await until("the gate opens", () => log.includes("open 3"));
    clearInterval(timer);
    const [failed, disk, arm] = ["disk failed", "disk 3", "arm"].map((word) => log.indexOf(word));
    assert.ok(failed !== undefined && disk !== undefined && arm !== undefined);
    assert.ok(failed >= 0 && failed < disk && disk < arm, log.join(", "));
    runtime.post({ kind: "stop" });
    await until("the end", () => log.some((word) => word.startsWith("halt")));
    assert.match(log.at(-1) ?? "", /^halt 0: stopped; all gates are shut/);
    assert.equal(reports.at(-1)?.groups[0]?.serving, null, "the last word says that nothing is open");
  } finally {
    stop();
  }
});

test("a handover waits for a hook that is running", async (t) => {
  const hooks: (() => void)[] = [];
  const { log, reports, runtime, answer, stop } = stage(
    () => Promise.resolve(),
    () => new Promise((resolve) => hooks.push(() => resolve(succeeded("demoted")))),
  );
  t.after(stop);
  await until("the first report", () => reports.length > 0);
  await until("the gate opens", () => {
    answer(3);
    return log.includes("open 3");
  });
  answer(4, false);
  await until("demote runs", () => hooks.length === 1);
  assert.equal(runtime.handOver(), false);
  assert.doesNotMatch(log.join(), /halt/);
  hooks[0]?.();
  await until("the handover", () => log.some((word) => word.startsWith("halt 0: handed over")));
});

test("a handover leaves the wait for requests to the successor", async (t) => {
  const { log, reports, runtime, answer, stop } = stage(() => Promise.resolve());
  t.after(stop);
  await until("the first report", () => reports.length > 0);
  const key = { group: "shop", epoch: epoch(4), step: "drain", attempt: 1 } as const;
  const order = {
    key,
    plan: "switchover",
    from: siteId("a"),
    to: siteId("b"),
    reason: "",
    deadlineMs: 0,
  } as const;
  await until("the wait begins", () => {
    answer(3, true, { requestsMs: 60_000, orders: [order] });
    return log.includes("await requests");
  });
  assert.equal(runtime.handOver(), true);
  await until("the handover", () => log.some((word) => word.startsWith("halt 0: handed over")));
});
