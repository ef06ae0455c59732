/**
 * Leased tickets in the replicated state: when they are taken away, and what a document may not make anybody forget.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { grantorWaitMs, holderTimerMs, termsInForce } from "../../../src/core/model/agents/lease.js";
import type { ClusterConfig, GroupConfig } from "../../../src/core/model/config.js";
import type { Command } from "../../../src/core/model/log/command.js";
import type { StepKey } from "../../../src/core/model/state.js";
import { PROFILES } from "../../../src/schema/defaults.js";
import { A, B, config, DONE, decideCommand, group, LEADER, type Log, started } from "../model/fixture.js";

const FENCED: Partial<GroupConfig> = { fence: { kind: "agent", drainMs: null, promoteMs: null } };
const STEPS = ["precheck", "fence", "route"] as const;

function at(epochOf: number, step: StepKey["step"]): StepKey {
  return { group: "shop", epoch: epoch(epochOf), step, attempt: 1 };
}

function run(log: Log, epochOf: number, step: StepKey["step"]): void {
  log.must({ kind: "begin", key: at(epochOf, step), leader: LEADER });
  log.must({ kind: "finish", key: at(epochOf, step), outcome: DONE, next: true });
}

/** Site a holds the ticket of epoch 1, leased; every document after the first has a higher version. */
function leased(document: ClusterConfig = config([group(FENCED)])): Log {
  const log = started(document);
  log.must(
    decideCommand({ epoch: epoch(1), plan: "initial", from: null, to: A, steps: ["precheck", "route"] }),
  );
  run(log, 1, "precheck");
  log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
  run(log, 1, "route");
  log.must({ kind: "close", group: "shop", epoch: epoch(1), status: "done", reason: "", hold: null });
  return log;
}

const LEASE = { kind: "lease", group: "shop", epoch: epoch(1), agents: ["a"] } as const;

const failover: Command = decideCommand({
  epoch: epoch(2),
  plan: "failover",
  from: A,
  to: B,
  steps: [...STEPS],
});

test("the holder's time is shorter than the grantor's by both clocks' worst, and roundings go apart", () => {
  for (const maxClockDrift of [0.001, 0.01, 0.1])
    for (const leaseMs of [300, 1000, 1001, 3333]) {
      const terms = { leaseMs, maxClockDrift };
      const holderLongest = (holderTimerMs(terms) + 20) / (1 - maxClockDrift);
      const grantorShortest = grantorWaitMs(terms) / (1 + maxClockDrift);
      assert.ok(holderLongest <= leaseMs + 1e-9 && grantorShortest >= leaseMs - 1e-9);
    }
});

test("a leased ticket is held until the fence begins, and then by nobody", () => {
  const log = leased();
  log.must(failover);
  run(log, 2, "precheck");
  assert.equal(log.group.ticket.status, "held");
  log.must({ kind: "begin", key: at(2, "fence"), leader: LEADER });
  assert.equal(log.group.ticket.status, "revoked");
});

test("no plan takes a leased ticket without a fence, and no grant comes before its end", () => {
  const log = leased();
  const bare = decideCommand({
    epoch: epoch(2),
    plan: "failover",
    from: A,
    to: B,
    steps: ["precheck", "route"],
  });
  assert.match(log.push(bare).reason, /does not fence/);
  log.must(failover);
  run(log, 2, "precheck");
  const grant: Command = { kind: "grant", group: "shop", epoch: epoch(2), site: B };
  assert.equal(log.push(grant).accepted, false);
  log.must({ kind: "begin", key: at(2, "fence"), leader: LEADER });
  assert.equal(log.push(grant).accepted, false);
  log.must({ kind: "finish", key: at(2, "fence"), outcome: DONE, next: true });
  log.must(grant);
  assert.deepEqual(log.group.ticket.lease?.agents, ["b"]);
});

test("a document that shortens the lease, drops an agent or the whole fence does not shorten the wait", () => {
  const first = config([group(FENCED)]);
  const log = leased(first);
  const sites = group().sites.map((site) => (site.site === A ? { ...site, agents: ["a-new"] } : site));
  const next = (version: number, groups: readonly GroupConfig[], leaseMs: number): Command => ({
    kind: "configure",
    config: { ...first, version, groups, timings: { ...first.timings, leaseMs } },
    hash: `${version}`,
  });
  log.must(next(2, [group({ ...FENCED, sites })], 1000));
  assert.deepEqual(log.group.ticket.lease, { agents: ["a", "a-new"], leaseMs: 3000, waitMs: 3030 });
  log.must(next(3, [group({ fence: { kind: "none" } })], 1000));
  assert.equal(log.group.ticket.lease?.waitMs, 3030);
  assert.equal(
    log.push(decideCommand({ ...failover, steps: ["precheck", "route"] } as never)).accepted,
    false,
  );
});

test("a group that is removed and comes back finds its ticket, epoch and lease, and its agents show their gates anew", () => {
  const first = config([group(FENCED), group({ ...FENCED, id: "mail" })]);
  const log = leased(first);
  const { ticket, lastEpoch } = log.group;
  const versions = (version: number, groups: readonly GroupConfig[]): Command => ({
    kind: "configure",
    config: { ...first, version, groups },
    hash: `${version}`,
  });
  log.must(versions(2, [group({ ...FENCED, id: "mail" })]));
  assert.equal(log.state.groups["shop"], undefined);
  log.must(versions(3, first.groups));
  assert.deepEqual(
    [log.group.ticket, log.group.lastEpoch],
    [{ ...ticket, ungated: { agents: ["a"] } }, lastEpoch],
  );
});

test("a document that takes clocks for worse than before counts the leases that were given under better ones", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  const timings = { ...document.timings, maxClockDrift: 0.1 };
  log.must({ kind: "configure", config: { ...document, version: 2, timings }, hash: "2" });
  // The holder's timer was set for 1 % and runs on a clock that is slow by a tenth; the grantor's is fast by as much.
  const before = { leaseMs: 3000, maxClockDrift: 0.01 };
  const longestMs = (holderTimerMs(before) / 0.9) * 1.1;
  assert.ok((log.group.ticket.lease?.waitMs ?? 0) >= longestMs, JSON.stringify(log.group.ticket.lease));
});

function upgradeTo(log: Log, version: number): void {
  log.must({ kind: "upgrade", version, nodes: log.state.members.map(({ node }) => node) });
}

test("the default drift rises with log version 16, also for the leases that are running, and a stated one stays", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  const before = termsInForce(log.state, document);
  upgradeTo(log, 15);
  assert.deepEqual(
    [termsInForce(log.state, document).maxClockDrift, log.group.ticket.lease?.waitMs],
    [0.01, 3030],
  );
  upgradeTo(log, 16);
  assert.equal(termsInForce(log.state, document).maxClockDrift, 0.1);
  assert.ok((log.group.ticket.lease?.waitMs ?? 0) >= (holderTimerMs(before) / 0.9) * 1.1);

  const stated = { ...document, timings: { ...document.timings, maxClockDrift: 0.01 } };
  const other = leased(stated);
  upgradeTo(other, 16);
  assert.deepEqual([termsInForce(other.state, stated), other.group.ticket.lease?.waitMs], [before, 3030]);
});

test("a removed group's lease is waited for under the new default drift", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  log.must({ kind: "configure", config: { ...document, version: 2, groups: [] }, hash: "2" });
  upgradeTo(log, 16);
  assert.ok((log.state.retired?.["shop"]?.ticket.lease?.waitMs ?? 0) > 3600);
});

test("the new default drift leaves every holder the time for an election that it had", () => {
  const document = config([group(FENCED)]);
  for (const profile of ["wan", "fast"] as const)
    for (const leaseMs of [undefined, 700, 830, 1200, 2600, 2800, 10_000]) {
      const timings = { ...PROFILES[profile].timings, ...(leaseMs && { leaseMs }) };
      const log = leased({ ...document, timings });
      const before = termsInForce(log.state, { ...document, timings });
      upgradeTo(log, 16);
      const after = termsInForce(log.state, { ...document, timings });
      // With four round trips of 30 ms.
      const neededMs = timings.electionMaxMs + before.renewEveryMs + 120;
      const what = `${profile} ${leaseMs}: ${JSON.stringify(after)}`;
      assert.equal(after.maxClockDrift, 0.1, what);
      assert.ok(holderTimerMs(after) >= Math.min(neededMs, holderTimerMs(before)), what);
      assert.ok(after.leaseMs === before.leaseMs || holderTimerMs(after) <= neededMs, what);
      // The leader refuses a request for more than the ticket records.
      assert.equal(log.group.ticket.lease?.leaseMs, after.leaseMs, what);
    }
});

test("what a site served before its group had agents becomes a lease only when it is said that its gates stand", () => {
  const document = config([group()]);
  const log = started(document);
  log.must(decideCommand({ steps: ["precheck", "route"] }));
  run(log, 1, "precheck");
  log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
  run(log, 1, "route");
  log.must({ kind: "close", group: "shop", epoch: epoch(1), status: "done", reason: "", hold: null });
  log.must({ kind: "configure", config: { ...document, version: 2, groups: [group(FENCED)] }, hash: "2" });
  assert.equal(log.group.ticket.lease, undefined);
  assert.equal(log.push({ ...LEASE, epoch: epoch(2) }).accepted, false);
  log.must(LEASE);
  assert.deepEqual(log.group.ticket.lease, { agents: ["a"], leaseMs: 3000, waitMs: 3030 });
  assert.equal(log.push(LEASE).accepted, false);
});

test("one agent more at the site that serves keeps the ticket there until its gate stands; elsewhere nothing changes", () => {
  const document = config([group(FENCED)]);
  const with2 = (site: string): ClusterConfig => {
    const sites = group(FENCED).sites.map((each) =>
      each.site === site ? { ...each, agents: [each.site, `${site}-2`] } : each,
    );
    return { ...document, version: 2, groups: [group({ ...FENCED, sites })] };
  };
  const elsewhere = leased(document);
  elsewhere.must({ kind: "configure", config: with2(B), hash: "2" });
  elsewhere.must(failover);
  const log = leased(document);
  log.must({ kind: "configure", config: with2(A), hash: "2" });
  assert.equal(log.push(failover).accepted, false, "its host may serve through no gate");
  assert.match(log.push({ ...LEASE, agents: ["a"] }).reason ?? "", /a-2 of a did not run yet/);
  const misspelt = log.state;
  log.must({ ...LEASE, agents: ["a-2"] });
  assert.deepEqual(log.group.ticket.lease?.agents, ["a", "a-2"]);
  log.must(failover);
  log.state = misspelt;
  log.must({ kind: "configure", config: { ...document, version: 3 }, hash: "3" });
  log.must(failover);
});

test("no agent is added to a site that is being left: its host might serve on, and nobody could tell", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  log.must(failover);
  const sites = group(FENCED).sites.map((each) => ({ ...each, agents: [each.site, `${each.site}-2`] }));
  const next = { ...document, version: 2, groups: [group({ ...FENCED, sites })] };
  assert.match(
    log.push({ kind: "configure", config: next, hash: "2" }).reason ?? "",
    /is changing its primary/,
  );
});

test("agents that were taken away and come back have to show their gates again: the site served without meanwhile", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  const next = (version: number, change: Partial<GroupConfig>): Command => ({
    kind: "configure",
    config: { ...document, version, groups: [group(change)] },
    hash: `${version}`,
  });
  log.must(next(2, { fence: { kind: "none" } }));
  log.must(next(3, FENCED));
  assert.match(log.push(failover).reason, /nothing ends what a serves before its agents run/);
  log.must(LEASE);
  log.must(failover);
});

test("agents do not begin while the ticket is on its way", () => {
  const document = config([group()]);
  const log = started(document);
  const next = { ...document, version: 2, groups: [group(FENCED)] };
  log.must(decideCommand({ steps: ["precheck", "route"] }));
  assert.match(log.push({ kind: "configure", config: next, hash: "2" }).reason, /is changing its primary/);
});

test("a ticket that goes back to its site under a document without agents stays a lease", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  const groups = [group({ fence: { kind: "none" } })];
  log.must({ kind: "configure", config: { ...document, version: 2, groups }, hash: "2" });
  log.must(
    decideCommand({ epoch: epoch(2), plan: "failover", from: null, to: A, steps: ["precheck", "route"] }),
  );
  run(log, 2, "precheck");
  log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: A });
  assert.deepEqual(log.group.ticket.lease?.agents, ["a"]);
});

test("agents that the document does not list any more go on under its longer lease", () => {
  const document = config([group(FENCED)]);
  const log = leased(document);
  const timings = { ...document.timings, leaseMs: 5000 };
  const groups = [group({ fence: { kind: "none" } })];
  log.must({ kind: "configure", config: { ...document, version: 2, groups, timings }, hash: "2" });
  assert.deepEqual(log.group.ticket.lease, { agents: ["a"], leaseMs: 5000, waitMs: 5050 });
});

test("a site whose promotion failed is not taken for promoted when the next plan begins", () => {
  const log = leased();
  log.must(decideCommand({ ...failover, steps: ["precheck", "fence", "promote", "route"] } as never));
  run(log, 2, "precheck");
  run(log, 2, "fence");
  log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: B });
  log.must({ kind: "close", group: "shop", epoch: epoch(2), status: "failed", reason: "", hold: null });
  log.must(decideCommand({ epoch: epoch(3), plan: "failover", from: B, to: A, steps: [...STEPS] }));
  assert.equal(log.group.ticket.unpromoted, true);
});

test("a removed group does not come back without the site that has its ticket", () => {
  const first = config([group(FENCED), group({ ...FENCED, id: "mail" })]);
  const log = leased(first);
  const versions = (version: number, groups: readonly GroupConfig[]): Command => ({
    kind: "configure",
    config: { ...first, version, groups },
    hash: `${version}`,
  });
  log.must(versions(2, [group({ ...FENCED, id: "mail" })]));
  const without = group().sites.filter(({ site }) => site !== A);
  assert.match(log.push(versions(3, [group({ ...FENCED, sites: without })])).reason, /site a is the primary/);
  log.must(versions(3, [group(FENCED)]));
});

test("a group without agents that is removed and comes back with some is still served by its site, and knows its epoch", () => {
  const document = config([group(), group({ id: "mail" })]);
  const log = started(document);
  log.must(decideCommand({ steps: ["precheck", "route"] }));
  run(log, 1, "precheck");
  log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
  run(log, 1, "route");
  log.must({ kind: "close", group: "shop", epoch: epoch(1), status: "done", reason: "", hold: null });
  const next = (version: number, groups: readonly GroupConfig[]): Command => ({
    kind: "configure",
    config: { ...document, version, groups },
    hash: `${version}`,
  });
  log.must(next(2, [group({ id: "mail" })]));
  log.must(next(3, [group(FENCED), group({ id: "mail" })]));
  assert.deepEqual(
    [log.group.ticket.site, log.group.ticket.ungated?.agents, log.group.lastEpoch],
    [A, ["a"], 1],
  );
});

test("a group that was away while clocks were taken for worse counts the lease that it left with under worse ones", () => {
  const mail = group({ ...FENCED, id: "mail" });
  const first = config([group(FENCED), mail]);
  const next = (version: number, groups: readonly GroupConfig[]): Command => ({
    kind: "configure",
    config: { ...first, version, groups, timings: { ...first.timings, maxClockDrift: 0.05 } },
    hash: `${version}`,
  });
  const stayed = leased(first);
  stayed.must(next(2, [group(FENCED), mail]));
  const away = leased(first);
  away.must(next(2, [mail]));
  away.must(next(3, [group(FENCED), mail]));
  assert.equal(away.group.ticket.lease?.waitMs, stayed.group.ticket.lease?.waitMs);
});
