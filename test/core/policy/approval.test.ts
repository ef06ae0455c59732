/**
 * Mode `approve`: from the finding to a person's word, through the real `apply`. Nothing moves without the word, and
 * the word counts only for what the witnesses bear out when it comes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { A, B, C, config, DONE, decideCommand, group, type Log, withPrimary } from "../model/fixture.js";
import { SmallWorld } from "../plan/small-world.js";

const DOCUMENT = config([group({ mode: "approve", approveWithinMs: 60_000, holdDownMs: 0 })]);

/** Site a is primary and down, and what follows from that has been done. */
function proposed(): SmallWorld {
  const world = new SmallWorld(withPrimary(DOCUMENT));
  world.opinions["a"] = "down";
  rest(world);
  return world;
}

/** Lets the leader do what is due; nothing fails. */
function rest(world: SmallWorld): void {
  for (let i = 0; world.step(() => DONE); i++) assert.ok(i < 100, "it comes to rest");
}

const kinds = (log: Log): string[] => log.state.history.map(({ kind }) => kind);
const proposals = (log: Log): string[] =>
  log.state.history.filter(({ kind }) => kind === "proposal").map(({ message }) => message);

test("a dead primary is proposed for a failover once, with its evidence, and nothing is taken away yet", () => {
  const { log, standing } = proposed();
  const { ticket, proposal, lastEpoch } = log.group;
  assert.deepEqual([ticket.status, ticket.site, lastEpoch], ["held", A, 1]);
  assert.deepEqual([proposal?.plan, proposal?.from, proposal?.to], ["failover", A, B]);
  assert.match(proposals(log).join("\n"), /^failover of shop to b waits for approval: site a is down/);
  assert.equal(kinds(log).at(-1), "proposal", "said once: no note beside it");
  assert.equal(standing.code, "awaits_approval");
  assert.match(
    standing.message,
    /^failover to b waits for approval, and is proposed again .* within (1 min 0 s|59)/,
  );
});

test("an approval begins the switch, and the record names who gave it", () => {
  const world = proposed();
  world.approve();
  rest(world);
  const { ticket, proposal, plan } = world.log.group;
  assert.deepEqual([ticket.site, proposal, plan?.by, plan?.kind], [B, null, "ann", "failover"]);
});

test("a proposal goes when its cause is gone, and stays while the majority only does not know", () => {
  const world = proposed();
  const { log } = world;
  world.opinions["a"] = "unknown";
  rest(world);
  assert.notEqual(log.group.proposal, null);
  assert.match(
    world.judge(),
    /^outdated: the failover of shop to b is no longer needed: .*no majority agrees/,
  );
  world.opinions["a"] = "up";
  rest(world);
  assert.equal(log.group.proposal, null);
  assert.match(proposals(log).at(-1) ?? "", /to b is withdrawn: site a is primary and up/);
  assert.match(world.judge(), /^not_proposed: nothing of shop waits for approval: site a is primary and up/);
});

test("a person who has read of one site does not approve another", () => {
  const world = proposed();
  world.opinions["b"] = "down";
  assert.match(
    world.judge(),
    /^outdated: .* to b is no longer needed, and a failover to c is/,
    "before the leader said so",
  );
  rest(world);
  assert.equal(world.log.group.proposal?.to, C);
  assert.match(world.judge(B), /^outdated: what is proposed is a failover to c, not to b/);
  assert.equal(world.judge(C), "ok");
  assert.equal(world.judge(), "ok");
});

test("what nobody answered in time is proposed anew, so that whoever watches is notified again", () => {
  const world = proposed();
  const { log } = world;
  const first = log.group.proposal?.index;
  log.nowMs += 59_000;
  rest(world);
  assert.equal(log.group.proposal?.index, first);
  log.nowMs += 1_000;
  assert.match(world.judge(), /^outdated: nobody answered/);
  rest(world);
  assert.notEqual(log.group.proposal?.index, first);
  assert.equal(proposals(log).length, 2);
});

test("a rejection stands while its cause does, and the next cause is another question", () => {
  const world = proposed();
  const { log } = world;
  world.reject();
  log.nowMs += 1e6;
  rest(world);
  assert.equal(world.standing.code, "rejected");
  assert.match(
    world.standing.message,
    /was rejected by bob \(not now\) 16 min 40 s ago, and its cause is still there/,
  );
  assert.equal(proposals(log).length, 2, "proposed, rejected");
  assert.equal(world.judge(), "ok", "a person may think better of it");
  log.must({ kind: "resume", group: "shop", by: "ann" });
  rest(world);
  assert.equal(log.group.proposal?.rejected, null, "resumed: asked again");
  world.reject();
  world.opinions["a"] = "up";
  rest(world);
  world.opinions["a"] = "down";
  rest(world);
  assert.equal(world.standing.code, "awaits_approval");
});

test("a hold, a switchover by hand and another document end a proposal; the document's mode is obeyed at once", () => {
  const held = proposed();
  held.log.must({ kind: "hold", group: "shop", by: "ann", reason: "works" });
  assert.equal(held.log.group.proposal, null);
  rest(held);
  assert.match(held.standing.message, /the hold prevents a failover to b/);
  held.log.must({ kind: "resume", group: "shop", by: "ann" });
  assert.equal(held.log.group.mode, "approve", "a resume gives back the document's mode");

  const moved = proposed();
  moved.switchover(C);
  assert.equal(moved.log.group.proposal, null);

  const { log } = proposed();
  const next = { ...config([group()]), version: 2 };
  log.must({ kind: "configure", config: next, hash: "2" });
  assert.deepEqual([log.group.mode, log.group.proposal], ["automatic", null]);
  log.must({ kind: "configure", config: { ...DOCUMENT, version: 3 }, hash: "3" });
  assert.equal(log.group.mode, "approve");
});

test("no late wish of a leader passes for an approval", () => {
  const { log } = proposed();
  const failover = decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B });
  assert.match(log.push(failover).reason, /a failover of shop has to be approved/);
  const index = log.group.proposal?.index;
  assert.ok(index !== undefined);
  const approves = index;
  assert.match(log.push({ ...failover, to: C, approves }).reason, /is a failover to b, not a failover to c/);
  log.must({ kind: "withdraw", group: "shop", proposal: index, reason: "r" });
  assert.match(log.push({ ...failover, approves }).reason, /does not stand any more/);
  assert.match(log.push({ kind: "withdraw", group: "shop", proposal: index, reason: "r" }).reason, /nothing/);
  log.must(decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B, by: "ann" }));
});
