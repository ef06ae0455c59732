/**
 * The holder of tickets: what it asks for, what it opens, and above all what it does not.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Agent } from "../../../src/core/agent/agent.js";
import type { AgentEffect, AgentInput } from "../../../src/core/agent/contract.js";
import { epoch, logIndex, siteId } from "../../../src/core/base/ids.js";
import type { AgentGroupReply, AgentReport } from "../../../src/core/model/agents/agent.js";

const TERMS = { leaseMs: 1000, renewEveryMs: 200, maxClockDrift: 0.01 };
const FOR_MS = 920;

/** A host whose kernel and disk do at once what they are told, unless a test holds them back. */
class Bench {
  readonly holder = new Agent({ agent: "a-1", site: siteId("a"), incarnation: 7, groups: ["shop"] });
  readonly done: AgentEffect[] = [];
  report: AgentReport | null = null;
  /** Kinds of effects that are not carried out. */
  withheld: readonly string[] = [];
  nowMs = 0;
  index = 10;

  constructor(seen: Readonly<Record<string, number>> = {}, own = 0) {
    const known = Object.entries(seen).map(([group, at]) => [group, { seen: epoch(at), own: epoch(own) }]);
    this.give({ kind: "restored", monoMs: 0, memory: Object.fromEntries(known) });
  }

  give(input: AgentInput): void {
    const answers: AgentInput[] = [];
    for (const effect of this.holder.step(input)) {
      this.done.push(effect);
      if (effect.kind === "report") this.report = effect.report;
      if (this.withheld.includes(effect.kind)) continue;
      if (effect.kind === "arm" || effect.kind === "open" || effect.kind === "close")
        answers.push({ kind: "performed", op: effect.op, failure: null });
      if (effect.kind === "persist") answers.push({ kind: "persisted", write: effect.write });
    }
    for (const answer of answers) this.give(answer);
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.give({ kind: "tick", monoMs: this.nowMs, asleepMs: 0 });
  }

  say(word: Partial<AgentGroupReply>): void {
    const none = {
      held: null,
      over: epoch(0),
      renewed: null,
      serve: true,
      coming: null,
      primary: word.held == null ? null : siteId("a"),
      orders: [],
    };
    const groups = [{ group: "shop", ...none, ...word }];
    this.give({
      kind: "reply",
      reply: { agent: "a-1", incarnation: 7, seq: 1, index: logIndex(this.index), terms: TERMS, groups },
    });
  }

  get claim() {
    const claim = this.report?.groups[0];
    assert.ok(claim !== undefined);
    return claim;
  }

  /** Kinds of what was done since the last call, without reports. */
  kinds(): string {
    const kinds = this.done
      .splice(0)
      .flatMap(({ kind }) => (kind === "report" || kind === "publish" ? [] : [kind]));
    return kinds.join(" ");
  }

  /** Holds epoch 5 and serves. */
  serve(): void {
    this.say({ held: epoch(5), over: epoch(4) });
    this.say({ held: epoch(5), over: epoch(4), renewed: this.claim.renew?.ask ?? -1 });
    assert.equal(this.claim.serving, 5);
    this.kinds();
  }
}

test("the timer runs, and the epoch is on disk, before the lease is asked for; the gate opens on the answer alone", () => {
  const bench = new Bench();
  assert.equal(bench.kinds(), "close", "what a former incarnation left");
  bench.withheld = ["persist"];
  bench.say({ held: epoch(5) });
  assert.equal(bench.kinds(), "persist");
  bench.withheld = ["arm"];
  bench.give({ kind: "persisted", write: 1 });
  const arm = bench.done.find((effect) => effect.kind === "arm");
  assert.ok(arm?.kind === "arm");
  assert.equal(arm.forMs, FOR_MS);
  assert.equal(bench.claim.renew, null, "asked before the timer runs");
  bench.give({ kind: "performed", op: arm.op, failure: null });
  assert.deepEqual(bench.claim.renew, { ask: 1, epoch: 5, leaseMs: 1000 });
  bench.kinds();
  bench.say({ held: epoch(5), renewed: 99 });
  assert.equal(bench.kinds(), "", "another ask was answered");
  bench.say({ held: epoch(5), renewed: 1 });
  assert.equal(bench.kinds(), "open");
  assert.equal(bench.claim.serving, 5);
});

test("a late answer is good for what its lease has left, counted from before the request, and for no longer", () => {
  const bench = new Bench();
  bench.say({ held: epoch(5) });
  const first = bench.claim.renew?.ask ?? null;
  bench.pass(FOR_MS - 100);
  assert.equal(bench.claim.renew?.ask, first, "a new ask would be as late");
  bench.kinds();
  bench.say({ held: epoch(5), renewed: first });
  assert.equal(bench.kinds(), "open arm", "the next lease is asked for at once");
  assert.equal(bench.claim.serving, 5);
  bench.pass(100);
  assert.equal(bench.claim.serving, null);
});

test("a request whose lease has run out is given up, and its answer opens nothing any more", () => {
  const bench = new Bench();
  bench.say({ held: epoch(5) });
  const first = bench.claim.renew?.ask ?? null;
  bench.pass(FOR_MS);
  assert.notEqual(bench.claim.renew?.ask, first);
  bench.kinds();
  bench.say({ held: epoch(5), renewed: first });
  assert.equal(bench.kinds(), "");
});

test("the next lease is got in the other slot, and the gate is never shut in between", () => {
  const bench = new Bench();
  bench.serve();
  bench.pass(200);
  bench.say({ held: epoch(5), renewed: bench.claim.renew?.ask ?? null });
  const slots = bench.done.flatMap((effect) => (effect.kind === "open" ? [effect] : []));
  assert.deepEqual([slots[0]?.slot, slots[0]?.fresh], [1, false]);
  assert.equal(bench.kinds(), "arm open");
});

test("a lost ticket is shut at once, and released only when the kernel has said that it is", () => {
  const bench = new Bench();
  bench.serve();
  bench.withheld = ["close"];
  bench.say({ held: null, over: epoch(5) });
  const close = bench.done.find((effect) => effect.kind === "close");
  assert.ok(close?.kind === "close");
  bench.pass(10);
  assert.deepEqual([bench.claim.serving, bench.claim.released], [null, 0]);
  assert.ok(!bench.kinds().includes("hook"), "the service is demoted while the gate may be open");
  bench.give({ kind: "performed", op: close.op, failure: null });
  assert.equal(bench.claim.released, 5);
  assert.equal(bench.kinds(), "hook");
});

test("a lease that nobody renews is taken for lost when it runs out, and is got again when a leader answers", () => {
  const bench = new Bench();
  bench.serve();
  for (let i = 0; i < 10; i++) bench.pass(100);
  assert.equal(bench.claim.serving, null);
  assert.equal(bench.claim.released, 4, "the ticket of epoch 5 is still held here");
  bench.kinds();
  bench.say({ held: epoch(5), renewed: bench.claim.renew?.ask ?? null });
  assert.ok(bench.kinds().includes("open"));
});

test("an epoch below one that any incarnation has seen is refused, and people are notified", () => {
  const bench = new Bench({ shop: 7 });
  bench.kinds();
  bench.say({ held: epoch(5) });
  assert.equal(bench.kinds(), "");
  assert.match(bench.claim.trouble ?? "", /has seen a later switch/);
  bench.say({ held: epoch(8), over: epoch(7) });
  assert.equal(bench.claim.trouble, null);
  assert.equal(bench.claim.renew?.epoch, 8);
});

test("a reply that was made from an older state, or for another incarnation, is not obeyed", () => {
  const bench = new Bench();
  bench.serve();
  bench.index = 9;
  bench.say({ held: null, over: epoch(5) });
  assert.equal(bench.kinds(), "");
});

test("a machine that slept shuts its gates before anything else", () => {
  const bench = new Bench();
  bench.serve();
  bench.give({ kind: "tick", monoMs: bench.nowMs + 1, asleepMs: 0 });
  bench.give({ kind: "tick", monoMs: bench.nowMs + 2, asleepMs: 60_000 });
  assert.ok(bench.kinds().startsWith("close"));
});

test("a new holder waits for its promotion; a site that serves already is not interrupted by a new epoch", () => {
  const bench = new Bench();
  const order = {
    key: { group: "shop", epoch: epoch(5), step: "promote", attempt: 1 },
    plan: "failover",
    from: siteId("b"),
    to: siteId("a"),
    reason: "",
    deadlineMs: 1000,
  } as const;
  const promoting = { held: epoch(5), over: epoch(4), serve: false, orders: [order] };
  bench.say(promoting);
  bench.say({ ...promoting, renewed: bench.claim.renew?.ask ?? null });
  const hooks = bench.done.filter((effect) => effect.kind === "hook");
  assert.equal(hooks.length, 1, "the hook runs once, however often it is ordered");
  assert.equal(bench.claim.serving, null);
  const outcome = { kind: "done", code: "ok", message: "", retriable: false, detail: "" } as const;
  bench.give({ kind: "hooked", run: 1, outcome });
  assert.deepEqual(bench.claim.outcomes, [{ key: order.key, outcome }]);
  bench.kinds();
  bench.say({ held: epoch(5), over: epoch(4) });
  assert.equal(bench.kinds(), "open", "the lease was got meanwhile");
  bench.say({ held: epoch(7), over: epoch(6), serve: false });
  assert.equal(bench.claim.serving, 5);
  bench.say({ held: epoch(7), over: epoch(6), serve: false, renewed: bench.claim.renew?.ask ?? null });
  assert.equal(bench.claim.serving, 7);
  assert.ok(!bench.kinds().includes("close"));
});

test("a host whose tools failed for a while and work again has no trouble any more", () => {
  const bench = new Bench();
  bench.serve();
  bench.withheld = ["close"];
  bench.say({ held: null, over: epoch(5) });
  for (const failure of ["nft: busy", "nft: busy", null]) {
    bench.pass(250);
    const close = bench.done.findLast((effect) => effect.kind === "close");
    assert.ok(close?.kind === "close");
    bench.give({ kind: "performed", op: close.op, failure });
    if (failure !== null) continue;
    assert.equal(bench.claim.trouble, null);
  }
});

test("a gate that cannot be shut is tried again, is reported, and holds up a stop only for a while", () => {
  const bench = new Bench();
  bench.serve();
  bench.withheld = ["close"];
  bench.say({ held: null, over: epoch(5) });
  const fail = (): void => {
    const close = bench.done.findLast((effect) => effect.kind === "close");
    assert.ok(close?.kind === "close");
    bench.give({ kind: "performed", op: close.op, failure: "nft: not found" });
  };
  fail();
  assert.equal(bench.claim.trouble, null, "once is bad luck, and no reason to move a site");
  bench.kinds();
  bench.pass(250);
  fail();
  assert.equal(bench.claim.trouble, "nft: not found");
  assert.equal(bench.kinds(), "close");
  bench.give({ kind: "stop" });
  assert.ok(!bench.kinds().includes("halt"));
  bench.pass(3000);
  assert.ok(bench.kinds().includes("halt"));
});

test("what was released once is never opened again, though the witnesses are set back to when it was held", () => {
  const bench = new Bench();
  bench.serve();
  bench.say({ over: epoch(5) });
  assert.equal(bench.claim.released, 5);
  bench.say({ held: epoch(5), over: epoch(4) });
  assert.equal(bench.claim.renew, null);
  assert.match(bench.claim.trouble ?? "", /has seen a later switch/);
});

const DONE = { kind: "done", code: "ok", message: "", retriable: false, detail: "" } as const;
const PROMOTE = {
  key: { group: "shop", epoch: epoch(6), step: "promote", attempt: 1 },
  plan: "switchover",
  from: siteId("b"),
  to: siteId("a"),
  reason: "",
  deadlineMs: 1000,
} as const;

test("a standby that was started anew undoes no promotion of its own when another site's epoch ends", () => {
  const bench = new Bench({ shop: 5 }, 2);
  bench.say({ over: epoch(4) });
  const undone = (): unknown[] =>
    bench.done.flatMap((effect) => (effect.kind === "hook" ? [[effect.hook.name, effect.hook.epoch]] : []));
  assert.deepEqual(undone(), [["demote", 2]], "what a former incarnation may have left");
  bench.give({ kind: "hooked", run: 1, outcome: DONE });
  bench.done.splice(0);
  bench.say({ over: epoch(5), coming: epoch(6) });
  assert.deepEqual(undone(), []);
});

test("an agent that a document gives to another site holds nothing of that site's ticket, and says so", () => {
  const bench = new Bench();
  bench.kinds();
  const word = { held: epoch(5), over: epoch(4), primary: siteId("b"), orders: [PROMOTE] };
  bench.say(word);
  bench.say({ ...word, renewed: 1 });
  assert.equal(bench.claim.renew, null);
  assert.equal(bench.done.filter(({ kind }) => kind === "publish").length, 1);
  assert.doesNotMatch(bench.kinds(), /arm|open|hook/);
  bench.serve();
});

test("a demotion that fails is reported, for nobody waits for it", () => {
  const bench = new Bench();
  bench.serve();
  bench.say({ over: epoch(5) });
  const warnings = (): unknown[] =>
    bench.done
      .splice(0)
      .flatMap((effect) =>
        effect.kind === "publish" && effect.event.kind === "warning" ? [effect.event.code] : [],
      );
  const outcome = { ...DONE, kind: "failed", code: "hook_failed", message: "exit code 1" } as const;
  bench.give({ kind: "hooked", run: 1, outcome });
  assert.deepEqual(warnings(), ["demote_failed"]);
});

test("a host is promoted only when it has let go of its last epoch: the two hooks never run side by side", () => {
  const bench = new Bench();
  bench.serve();
  const running = (): string =>
    bench.done
      .splice(0)
      .flatMap((effect) => (effect.kind === "hook" ? [effect.hook.name] : []))
      .join();
  const promoting = { held: epoch(6), over: epoch(5), serve: false, orders: [PROMOTE] };
  bench.say({ over: epoch(5) });
  assert.equal(running(), "demote");
  bench.say(promoting);
  bench.say(promoting);
  const cancelled = bench.done.filter(({ kind }) => kind === "cancel");
  assert.deepEqual(
    cancelled,
    [{ kind: "cancel", run: 1 }],
    "a demotion that hangs must not keep the site out",
  );
  assert.equal(running(), "");
  bench.give({ kind: "hooked", run: 1, outcome: DONE });
  assert.equal(running(), "promote");
  // The other way round: what was called off is still ending.
  bench.say({ over: epoch(6) });
  assert.ok(bench.done.some(({ kind }) => kind === "cancel"));
  bench.say({
    ...promoting,
    held: epoch(8),
    over: epoch(7),
    orders: [{ ...PROMOTE, key: { ...PROMOTE.key, epoch: epoch(8) } }],
  });
  assert.equal(running(), "");
  bench.give({ kind: "hooked", run: 2, outcome: DONE });
  assert.equal(running(), "promote");
});

test("a host that was promoted and never opened undoes that when another one gets the ticket, and once", () => {
  const bench = new Bench();
  const hooks = (): unknown[] =>
    bench.done
      .splice(0)
      .flatMap((effect) => (effect.kind === "hook" ? [[effect.hook.name, effect.hook.epoch]] : []));
  bench.say({ held: epoch(6), over: epoch(5), serve: false, orders: [PROMOTE] });
  assert.deepEqual(hooks(), [["promote", 6]]);
  bench.give({ kind: "hooked", run: 1, outcome: DONE });
  bench.say({ over: epoch(6) });
  const writes = (): unknown[] =>
    bench.done.flatMap((one) => (one.kind === "persist" ? [one.memory["shop"]] : []));
  assert.equal(writes().length, 1, "what is to be undone is not forgotten before it is");
  assert.deepEqual(hooks(), [["demote", 6]]);
  bench.give({ kind: "hooked", run: 2, outcome: DONE });
  assert.deepEqual(writes(), [{ seen: 7, own: 0 }]);
  bench.say({ over: epoch(6) });
  assert.deepEqual(hooks(), []);
});

test("what served here before is reported until the first ticket, and never of what an agent has left itself", () => {
  const found = { shop: "has 10.0.0.1 on eth0" };
  const options = { agent: "a-1", site: siteId("a"), incarnation: 7, groups: ["shop"], found };
  for (const [memory, told] of [
    [{}, "has 10.0.0.1 on eth0"],
    [{ shop: { seen: epoch(3), own: epoch(0) } }, undefined],
  ] as const) {
    const holder = new Agent(options);
    const effects = holder.step({ kind: "restored", monoMs: 0, memory });
    const report = effects.find((effect) => effect.kind === "report")?.report;
    assert.equal(report?.groups[0]?.found, told);
  }
});
