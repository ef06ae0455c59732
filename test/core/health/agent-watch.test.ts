/** What one witness thinks of an agent, by what it hears of it itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, siteId } from "../../../src/core/base/ids.js";
import { AgentWatch } from "../../../src/core/health/agent-watch.js";
import type { AgentGroupReply, AgentReport } from "../../../src/core/model/agents/agent.js";
import { config, group } from "../model/fixture.js";

const document = config([group({ fence: { kind: "agent", drainMs: null, promoteMs: null } })]);

function report(seq: number, trouble: string | null, incarnation = 1): AgentReport {
  const none = { seen: epoch(1), renew: null, serving: null, released: epoch(0), outcomes: [] };
  return { agent: "a", incarnation, seq, groups: [{ group: "shop", ...none, trouble }] };
}

test("a report that was overtaken on another connection does not take back what a newer one said", () => {
  const watch = new AgentWatch();
  const opinion = (): unknown => {
    watch.evaluate(document, 0);
    return watch.observations.find(({ target }) => target.endsWith("agent a"))?.opinion;
  };
  watch.onReport(report(1, null), 0);
  assert.equal(opinion(), "up");
  watch.onReport(report(3, "nft is gone"), 0);
  watch.onReport(report(2, null), 0);
  assert.equal(opinion(), "down");
  watch.onReport(report(1, null, 2), 0);
  assert.equal(opinion(), "up", "a new incarnation counts anew");
});

test("an agent no longer has a group that has left it, so that the group can be added there again", () => {
  const watch = new AgentWatch();
  const groupsAfter = (seq: number, isDone: boolean): unknown => {
    watch.onReport({ ...report(seq, null), left: [{ group: "shop", role: "primary", isDone }] }, 0);
    return watch.contacts(0)[0]?.groups.map(({ group }) => group);
  };
  assert.deepEqual(groupsAfter(1, false), ["shop"]);
  assert.deepEqual(groupsAfter(2, true), []);
});

test("the silence of an agent counts from when the document names it, and not from before", () => {
  const watch = new AgentWatch();
  watch.evaluate(document, 0);
  const [shop] = document.groups;
  const sites = shop?.sites.map((site) => ({ ...site, agents: [site.site, `${site.site}-2`] })) ?? [];
  const more = { ...document, groups: document.groups.map((each) => ({ ...each, sites })) };
  const opinion = (monoMs: number): unknown => {
    watch.onReport(report(monoMs, null), monoMs);
    watch.evaluate(more, monoMs);
    return watch.observations.find(({ target }) => target.endsWith("agent a-2"))?.opinion;
  };
  assert.equal(opinion(60_000), "unknown");
  assert.equal(opinion(63_000), "unknown");
  assert.equal(opinion(64_000), "down");
});

test("an agent is not taken for silent by a shorter lease of which it has not heard yet", () => {
  const slow = { ...document, timings: { ...document.timings, leaseMs: 15_000, renewEveryMs: 5000 } };
  const watch = new AgentWatch();
  watch.evaluate(slow, 0);
  watch.onReport(report(1, null), 0);
  watch.evaluate(document, 4500);
  assert.equal(watch.observations.find(({ target }) => target.endsWith("agent a"))?.opinion, "up");
});

/**
 * An agent that holds epoch 1, reports every 500 ms, and is granted each lease request; its gate is as `serving` says.
 */
class Holder {
  readonly watch = new AgentWatch();
  monoMs = 0;
  ask = 0;
  isMoving = false;
  hasLeader = true;

  pass(forMs: number, serving: boolean, word: Partial<AgentGroupReply> = {}): void {
    for (const endMs = this.monoMs + forMs; this.monoMs < endMs; this.monoMs += 500) {
      const { groups, ...rest } = report(++this.ask, null);
      const claims = groups.map((one) => ({ ...one, serving: serving ? epoch(1) : null }));
      this.watch.evaluate(document, this.monoMs);
      this.watch.onReport({ ...rest, groups: claims }, this.monoMs);
      if (!this.hasLeader) continue;
      const granted = { held: epoch(1), over: epoch(0), renewed: this.ask, serve: true, coming: null };
      const reply = { group: "shop", ...granted, primary: siteId("a"), orders: [], ...word };
      const terms = { leaseMs: 3000, renewEveryMs: 500, maxClockDrift: 0.01 };
      const to = { agent: "a", incarnation: 1, seq: this.ask, index: logIndex(1), terms };
      this.watch.onReply({ ...to, groups: [reply] }, () => this.isMoving, this.monoMs);
    }
  }

  get opinion(): string {
    this.watch.evaluate(document, this.monoMs);
    const seen = this.watch.observations.find(({ target }) => target.endsWith("agent a"));
    return `${seen?.opinion}: ${seen?.evidence.text}`;
  }
}

test("an agent that is renewed and lets nothing in for longer than a lease is down, until it serves", () => {
  const holder = new Holder();
  holder.pass(10_000, true);
  holder.pass(4500, false);
  assert.match(holder.opinion, /^up/);
  holder.pass(1000, false);
  assert.match(
    holder.opinion,
    /^down: agent a is reporting, but lets no traffic in although its site is primary/,
  );
  holder.pass(500, true);
  assert.match(holder.opinion, /^up/);
});

test("a late reply from a lost leader does not leave an agent down for its shut gate", () => {
  const holder = new Holder();
  holder.pass(10_000, true);
  holder.watch.onNewLeader();
  holder.pass(500, false);
  holder.hasLeader = false;
  for (let reports = 0; reports < 40; reports++) {
    holder.pass(500, false);
    assert.match(holder.opinion, /^up/);
  }
});

test("an agent that need not serve, or could not while nobody led, is not down for it", () => {
  const words: Partial<AgentGroupReply>[] = [{ held: null }, { serve: false }];
  for (const word of words) {
    const holder = new Holder();
    holder.pass(10_000, true);
    holder.pass(60_000, false, word);
    assert.match(holder.opinion, /^up/, JSON.stringify(word));
  }
  const moved = new Holder();
  moved.pass(10_000, true);
  moved.isMoving = true;
  moved.pass(60_000, false);
  assert.match(moved.opinion, /^up/, "a plan is under way");
  const led = new Holder();
  led.pass(10_000, true);
  led.pass(4000, false);
  led.watch.onNewLeader();
  led.pass(4000, false);
  assert.match(led.opinion, /^up/, "somebody else leads since");
});

test("a site that has served only for moments since it got the ticket is not left for one that may be no better", () => {
  const holder = new Holder();
  for (let turn = 0; turn < 5; turn++) {
    holder.pass(2500, true);
    holder.pass(6000, false);
    assert.match(holder.opinion, /^up/);
  }
});
