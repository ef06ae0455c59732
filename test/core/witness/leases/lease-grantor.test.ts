/**
 * The grantor of leases: whom it answers, and when it says that a lease is over.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, nodeId, term, type WitnessId, witnessId } from "../../../../src/core/base/ids.js";
import type { AgentGroupReport, AgentReply } from "../../../../src/core/model/agents/agent.js";
import type { GroupConfig } from "../../../../src/core/model/config.js";
import type { StepKey } from "../../../../src/core/model/state.js";
import { indexAfterRestore, restoredState } from "../../../../src/core/state-machine/restore.js";
import { LeaseGrantor } from "../../../../src/core/witness/leases/lease-grantor.js";
import { A, B, config, DONE, decideCommand, group, LEADER, type Log, started } from "../../model/fixture.js";

const TICK_MS = 50;
const FENCED: GroupConfig = group({ fence: { kind: "agent", drainMs: null, promoteMs: null } });
const DOCUMENT = config([FENCED]);
/** 3 s, and what the clocks may be wrong by. */
const WAIT_MS = 3030;

function key(at: number, step: StepKey["step"]): StepKey {
  return { group: "shop", epoch: epoch(at), step, attempt: 1 };
}

/** A leader since `0` over a log in which agent `a` of site a holds epoch 1. */
class Bench {
  readonly log: Log = started(DOCUMENT);
  readonly sent: { readonly relay: WitnessId | null; readonly reply: AgentReply }[] = [];
  rounds: string[] = [];
  nowMs = 0;
  seq = 0;
  readonly grantor: LeaseGrantor;

  constructor() {
    const { log } = this;
    const nowMs = (): number => this.nowMs;
    this.grantor = new LeaseGrantor({
      timings: { ...DOCUMENT.timings, tickMs: TICK_MS },
      get state() {
        return log.state;
      },
      get awakeMs() {
        return nowMs();
      },
      emit: (effect) => {
        if (effect?.kind === "agent_reply") this.sent.push({ relay: null, reply: effect.reply });
      },
      send: (relay, message) => {
        if (message.kind === "agent_reply") this.sent.push({ relay, reply: message.reply });
      },
      readIndex: (name) => void this.rounds.push(name),
    });
    log.must(decideCommand({ steps: ["precheck", "route"] }));
    log.must({ kind: "begin", key: key(1, "precheck"), leader: LEADER });
    log.must({ kind: "finish", key: key(1, "precheck"), outcome: DONE, next: true });
    log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
    log.must({ kind: "begin", key: key(1, "route"), leader: LEADER });
    log.must({ kind: "finish", key: key(1, "route"), outcome: DONE, next: true });
    log.must({ kind: "close", group: "shop", epoch: epoch(1), status: "done", reason: "", hold: null });
    this.grantor.begin();
    this.report();
    this.sent.splice(0);
  }

  report(
    claim: Partial<AgentGroupReport> = {},
    more: { agent?: string; incarnation?: number; relay?: WitnessId | null } = {},
  ): void {
    const { agent = "a", incarnation = 1, relay = null } = more;
    const none = { group: "shop", seen: epoch(1), renew: null, serving: null, released: epoch(0) };
    const groups = [{ ...none, trouble: null, outcomes: [], ...claim }];
    this.grantor.onReport({ agent, incarnation, seq: ++this.seq, groups }, relay);
    this.grantor.update();
  }

  ask(
    ask: number,
    more: { leaseMs?: number; epoch?: number; incarnation?: number; agent?: string } = {},
  ): void {
    this.report({ renew: { ask, epoch: epoch(more.epoch ?? 1), leaseMs: more.leaseMs ?? 3000 } }, more);
  }

  confirm(): void {
    const [round] = this.rounds.splice(0);
    if (round !== undefined) this.grantor.onReadIndex(round, this.log.state.appliedIndex);
    this.grantor.update();
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.grantor.update();
  }

  renewed(): (number | null | undefined)[] {
    return this.sent.splice(0).map(({ reply }) => reply.groups[0]?.renewed);
  }

  /** The plan to site b stands at its fence. */
  revoke(): void {
    this.log.must(
      decideCommand({
        epoch: epoch(2),
        plan: "failover",
        from: A,
        to: B,
        steps: ["precheck", "fence", "route"],
      }),
    );
    this.log.must({ kind: "begin", key: key(2, "precheck"), leader: LEADER });
    this.log.must({ kind: "finish", key: key(2, "precheck"), outcome: DONE, next: true });
    this.log.must({ kind: "begin", key: key(2, "fence"), leader: LEADER });
  }

  fenced(): string | null {
    const { group: state, plan } = this.log;
    return this.grantor.evaluate(FENCED, state, plan, () => false).fenced()?.code ?? null;
  }
}

test("a renewal is answered only when a quorum has confirmed the leader after it came", () => {
  const bench = new Bench();
  bench.ask(1);
  assert.deepEqual(bench.renewed(), []);
  const [round] = bench.rounds;
  assert.ok(round !== undefined);
  // A second ask came after the round began: its own is the next one.
  bench.ask(2);
  bench.confirm();
  assert.deepEqual(bench.renewed(), [1]);
  bench.confirm();
  assert.deepEqual(bench.renewed(), [2]);
});

test("a round counts only when the log is applied up to what was committed when it began", () => {
  const bench = new Bench();
  bench.ask(1);
  bench.grantor.onReadIndex(bench.rounds[0] ?? "", logIndex(bench.log.state.appliedIndex + 1));
  bench.pass(10);
  assert.deepEqual(bench.renewed(), []);
});

test("no lease is given of another epoch, to an agent of another site, or longer than the ticket's", () => {
  const bench = new Bench();
  for (const wrong of [{ epoch: 2 }, { agent: "b" }, { leaseMs: 3001 }]) {
    bench.ask(1, wrong);
    bench.confirm();
    assert.equal(bench.renewed().at(-1), null, JSON.stringify(wrong));
    bench.pass(TICK_MS);
  }
});

test("a revoked ticket is not renewed, and is over one lease after the last renewal that was asked for", () => {
  const bench = new Bench();
  bench.pass(60_000);
  bench.ask(1);
  bench.confirm();
  bench.pass(1000);
  bench.revoke();
  bench.ask(2);
  bench.confirm();
  assert.equal(bench.renewed().at(-1), null);
  bench.pass(WAIT_MS + TICK_MS - 1001);
  assert.equal(bench.fenced(), null);
  bench.pass(1);
  assert.equal(bench.fenced(), "expired");
});

test("a new leader waits for one lease from its election: the last one may have renewed until then", () => {
  const bench = new Bench();
  bench.pass(60_000);
  bench.grantor.end();
  bench.grantor.begin();
  bench.revoke();
  bench.pass(WAIT_MS + TICK_MS - 1);
  assert.equal(bench.fenced(), null);
  bench.pass(1);
  assert.equal(bench.fenced(), "expired");
});

test("a release ends the wait at once: of that epoch, and of the incarnation that has the lease", () => {
  const bench = new Bench();
  bench.pass(60_000);
  bench.ask(1);
  bench.confirm();
  bench.revoke();
  bench.report({ released: epoch(0) });
  assert.equal(bench.fenced(), null);
  bench.report({ released: epoch(1) }, { incarnation: 2 });
  assert.equal(bench.fenced(), null, "another process under the same name speaks for itself alone");
  bench.report({ released: epoch(1) });
  assert.equal(bench.fenced(), "released");
});

test("a release of an epoch from the past ends nothing", () => {
  const bench = new Bench();
  bench.pass(60_000);
  bench.revoke();
  bench.log.must({ kind: "finish", key: key(2, "fence"), outcome: DONE, next: true });
  bench.log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: B });
  bench.report({ renew: { ask: 1, epoch: epoch(2), leaseMs: 3000 } }, { agent: "b" });
  bench.confirm();
  bench.log.must({ kind: "begin", key: key(2, "route"), leader: LEADER });
  bench.log.must({ kind: "finish", key: key(2, "route"), outcome: DONE, next: true });
  bench.log.must({ kind: "close", group: "shop", epoch: epoch(2), status: "done", reason: "", hold: null });
  const back = { epoch: epoch(3), plan: "switchover", from: B, to: A, steps: ["precheck", "fence"] } as const;
  bench.log.must(decideCommand(back));
  bench.log.must({ kind: "begin", key: key(3, "precheck"), leader: LEADER });
  bench.log.must({ kind: "finish", key: key(3, "precheck"), outcome: DONE, next: true });
  bench.log.must({ kind: "begin", key: key(3, "fence"), leader: LEADER });
  bench.report({ released: epoch(1) }, { agent: "b" });
  assert.equal(bench.fenced(), null);
  bench.report({ released: epoch(2) }, { agent: "b" });
  assert.equal(bench.fenced(), "released");
});

test("an agent is answered over every way by which it was heard, and told unasked that its ticket is lost", () => {
  const bench = new Bench();
  bench.report({});
  bench.seq--;
  bench.report({}, { relay: witnessId("w-b") });
  bench.sent.splice(0);
  bench.revoke();
  bench.pass(1);
  assert.deepEqual(
    bench.sent.map(({ relay, reply }) => [relay, reply.groups[0]?.held, reply.groups[0]?.over]),
    [
      [null, null, 1],
      ["w-b", null, 1],
    ],
  );
});

test("an agent that the document has given to another site, or to none, gets no lease of the old site's ticket", () => {
  for (const sites of [
    { a: ["a-1"], b: ["a", "b"] },
    { a: ["a-1"], b: ["b"] },
  ]) {
    const bench = new Bench();
    const moved = FENCED.sites.map((at) => ({ ...at, agents: at.site === A ? sites.a : sites.b }));
    const next = { ...DOCUMENT, version: 2, groups: [{ ...FENCED, sites: moved }] };
    bench.log.must({ kind: "configure", config: next, hash: "2" });
    bench.ask(1);
    bench.confirm();
    assert.equal(bench.renewed().at(-1), null, "a");
    bench.ask(1, { agent: "a-1" });
    bench.confirm();
    assert.equal(bench.renewed().at(-1), 1, "a-1");
    assert.ok(bench.log.group.ticket.lease?.agents.includes("a"), "what it may still hold is waited for");
  }
});

test("no lease is given of a restored ticket until a person has resumed the group", () => {
  const bench = new Bench();
  bench.log.state = restoredState(bench.log.state, {
    config: DOCUMENT,
    nodes: [nodeId(1), nodeId(2), nodeId(3)],
    nextNode: nodeId(4),
    index: indexAfterRestore(bench.log.state),
    term: term(2),
    by: LEADER,
    wallMs: 0,
    skippedEpochs: 1000,
    what: "restored",
  });
  bench.log.must({ kind: "configure", config: { ...DOCUMENT, version: 2 }, hash: "2" });
  bench.ask(1);
  bench.confirm();
  assert.equal(bench.renewed().at(-1), null);
  bench.log.must({ kind: "resume", group: "shop", by: "ann" });
  // Under an epoch of its own: an agent may have heard that the saved one was taken away.
  const { ticket, lastEpoch } = bench.log.group;
  assert.ok(ticket.epoch === lastEpoch && ticket.epoch > 1000);
  bench.ask(2, { epoch: ticket.epoch });
  bench.confirm();
  assert.equal(bench.renewed().at(-1), null, "another site may be serving on the old cluster's failsafe");
  const numbers = bench.log.group.failsafe?.former.map(({ number }) => number) ?? [];
  bench.log.must({ kind: "panel_end", group: "shop", numbers });
  bench.ask(3, { epoch: ticket.epoch });
  bench.confirm();
  assert.equal(bench.renewed().at(-1), 3);
});

test("a lease is waited for by the clocks that the newest document believes in, also when it was given before", () => {
  const bench = new Bench();
  bench.pass(10_000);
  bench.ask(1);
  bench.confirm();
  const timings = { ...DOCUMENT.timings, maxClockDrift: 0.1 };
  bench.log.must({ kind: "configure", config: { ...DOCUMENT, version: 2, timings }, hash: "2" });
  bench.revoke();
  bench.pass(WAIT_MS + TICK_MS);
  assert.equal(bench.fenced(), null);
  bench.pass(700);
  assert.equal(bench.fenced(), "expired");
});

test("a quorum round whose answers were lost is asked again, and does not end all renewals", () => {
  const bench = new Bench();
  bench.ask(1);
  const [lost] = bench.rounds.splice(0);
  bench.pass(1000);
  assert.deepEqual(bench.rounds, [lost]);
  bench.confirm();
  assert.equal(bench.renewed().at(-1), 1);
});

test("a site's gates stand when each of its agents asks for the ticket that the site has", () => {
  const bench = new Bench();
  const asking = (): readonly string[] => bench.grantor.asking(FENCED, bench.log.group);
  assert.deepEqual(asking(), [], "it reports, and may be about to lay its gate");
  bench.ask(1);
  assert.deepEqual(asking(), ["a"]);
  bench.pass(60_000);
  assert.deepEqual(asking(), [], "it was not heard for long");
});

test("agents are told at once of another pace, for witnesses expect it from now on", () => {
  const bench = new Bench();
  const timings = { ...DOCUMENT.timings, renewEveryMs: 100 };
  bench.log.must({ kind: "configure", config: { ...DOCUMENT, version: 2, timings }, hash: "2" });
  bench.pass(TICK_MS);
  assert.deepEqual(
    bench.sent.map(({ reply }) => reply.terms.renewEveryMs),
    [100],
  );
});

test("on a long line a new lease request does not wait for the round of another, and a copy of a request begins none", () => {
  const bench = new Bench();
  bench.ask(1);
  bench.pass(TICK_MS);
  bench.ask(1);
  assert.equal(bench.rounds.length, 1, "a copy");
  bench.ask(2);
  assert.equal(bench.rounds.length, 2);
  for (const round of bench.rounds.splice(0)) {
    bench.grantor.onReadIndex(round, bench.log.state.appliedIndex);
    bench.pass(0);
  }
  assert.deepEqual(bench.renewed(), [1, 2]);
  bench.ask(2);
  assert.deepEqual([bench.renewed(), bench.rounds], [[2], []], "the answer was lost");
});

test("a round that ends after a later one does not shorten the wait for the later lease", () => {
  const bench = new Bench();
  bench.pass(60_000);
  bench.ask(1);
  const [late = ""] = bench.rounds.splice(0);
  bench.pass(400);
  bench.ask(2);
  bench.confirm();
  bench.grantor.onReadIndex(late, bench.log.state.appliedIndex);
  bench.pass(1);
  assert.equal(bench.renewed().at(-1), 2);
  bench.revoke();
  bench.pass(WAIT_MS + TICK_MS - 2);
  assert.equal(bench.fenced(), null);
  bench.pass(1);
  assert.equal(bench.fenced(), "expired");
});

test("a standby is given the hardware addresses of the holder, and only while all of them are known", () => {
  const bench = new Bench();
  const told = (agent: string, hardware?: string): string | undefined => {
    const report = { agent, incarnation: 1, seq: ++bench.seq, groups: [] };
    bench.grantor.onReport({ ...report, ...(hardware === undefined ? {} : { hardware }) }, null);
    return bench.sent.at(-1)?.reply.holderHardware;
  };
  assert.equal(told("b", "02:00:00:00:00:0b"), undefined, "the holder runs an older release");
  assert.equal(told("a", "02:00:00:00:00:0a 02:00:00:00:01:0a"), undefined, "it holds the group itself");
  assert.equal(told("b", "02:00:00:00:00:0b"), "02:00:00:00:00:0a 02:00:00:00:01:0a");
  bench.revoke();
  assert.equal(told("b", "02:00:00:00:00:0b"), undefined, "nobody holds the ticket");
});
