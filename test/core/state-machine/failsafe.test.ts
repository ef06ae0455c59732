/** Failsafe memberships in the log: which commands change them, and that none is forgotten while it may be in use. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, term } from "../../../src/core/base/ids.js";
import {
  compareVersions,
  type FailsafeMember,
  failsafeOf,
  hasUnknownFailsafe,
  NO_VERSION,
  unaidedHolders,
} from "../../../src/core/model/agents/failsafe.js";
import type { Command } from "../../../src/core/model/log/command.js";
import type { StepName } from "../../../src/core/model/state.js";
import { applyEntry } from "../../../src/core/state-machine/apply-entry.js";
import {
  A,
  B,
  config,
  DONE,
  decideCommand,
  group,
  LEADER,
  type Log,
  started,
  withPrimary,
} from "../model/fixture.js";

const DOCUMENT = config([group({ fence: { kind: "agent", drainMs: null, promoteMs: null } })]);
const MEMBER = { agent: "b", token: 7 };

function panel(log: Log, members: readonly FailsafeMember[] | null): Command {
  return {
    kind: "panel",
    group: "shop",
    epoch: log.group.ticket.epoch,
    after: failsafeOf(log.group).floor,
    members,
  };
}

function key(step: StepName) {
  return { group: "shop", epoch: epoch(2), step, attempt: 1 };
}

function revoke(log: Log): void {
  log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps: ["fence", "route"] }));
  log.must({ kind: "begin", key: key("fence"), leader: LEADER });
}

function formerMembers(log: Log) {
  return failsafeOf(log.group).former.map(({ members }) => members);
}

test("a replaced or revoked failsafe membership is kept below the group's version until the fence is finished", () => {
  const log = withPrimary(DOCUMENT);
  log.must(panel(log, [MEMBER]));
  log.must(panel(log, [MEMBER, { agent: "c", token: 8 }]));
  revoke(log);
  const { floor, former, panel: current } = failsafeOf(log.group);
  assert.equal(current, undefined);
  assert.deepEqual(formerMembers(log), [["b"], ["b", "c"]]);
  assert.ok(former.every(({ number }) => compareVersions(number, floor) < 0));
  log.must({ kind: "finish", key: key("fence"), outcome: DONE, next: true });
  assert.deepEqual(formerMembers(log), []);
});

test("a deposed leader's failsafe membership is refused after another one, and after a revocation that kept the version", () => {
  const log = withPrimary(DOCUMENT);
  const late = panel(log, [MEMBER]);
  log.must(panel(log, null));
  assert.equal(log.push(late).accepted, false);
  const later = panel(log, [MEMBER]);
  revoke(log);
  assert.equal(log.push(later).accepted, false);
});

test("hosts that are off are struck from the failsafe memberships so far, and not from a later one", () => {
  const log = withPrimary(DOCUMENT);
  log.must(panel(log, []));
  assert.deepEqual(unaidedHolders(log.group), ["a"]);
  log.must({ kind: "hosts_off", agents: ["b"], by: "ann" });
  assert.deepEqual(unaidedHolders(log.group), ["a"], "another site's host says nothing about the holder");
  const { records } = log.must({ kind: "hosts_off", agents: ["a"], by: "ann" });
  assert.match(records[0]?.message ?? "", /^ann confirms .*: a$/);
  assert.deepEqual(unaidedHolders(log.group), []);
  log.must(panel(log, []));
  revoke(log);
  assert.deepEqual(unaidedHolders(log.group), ["a"]);
});

test("a removed group keeps its failsafe membership until that ends, also if the group comes back", () => {
  const log = withPrimary(DOCUMENT);
  log.must(panel(log, [MEMBER]));
  const number = failsafeOf(log.group).floor;
  log.must({ kind: "configure", config: { ...DOCUMENT, version: 2, groups: [] }, hash: "2" });
  log.must({ kind: "configure", config: { ...DOCUMENT, version: 3 }, hash: "3" });
  assert.deepEqual(formerMembers(log), [["b"]]);
  assert.ok(compareVersions(failsafeOf(log.group).floor, number) > 0);
  log.must({ kind: "panel_end", group: "shop", numbers: [number] });
  assert.deepEqual(formerMembers(log), []);
});

test("after an upgrade only a group without a ticket waits for unknown failsafe memberships, and their end raises the version", () => {
  const upgrade = (log: Log): Log => {
    log.must({ kind: "upgrade", version: 10, nodes: log.state.members.map(({ node }) => node) });
    return log;
  };
  assert.equal(hasUnknownFailsafe(upgrade(withPrimary(DOCUMENT)).group), false);
  const log = upgrade(started(DOCUMENT));
  assert.equal(hasUnknownFailsafe(log.group), true);
  log.must({ kind: "panel_end", group: "shop", numbers: [NO_VERSION] });
  assert.equal(hasUnknownFailsafe(log.group), false);
  assert.ok(compareVersions(failsafeOf(log.group).floor, NO_VERSION) > 0);
});

test("a decision with hosts that are off counts for all of their groups, also as one command of an entry", () => {
  const log = withPrimary(DOCUMENT);
  log.must(panel(log, []));
  const before = { ...log.state, groups: { ...log.state.groups, mail: { ...log.group, id: "mail" } } };
  const command = {
    ...decideCommand({ epoch: epoch(2), from: A, to: B, steps: ["fence"] }),
    hostsOff: ["a"],
  };
  const at = { index: logIndex(before.appliedIndex + 1), term: term(1) };
  const { state } = applyEntry(before, at, [{ atMs: 1, wallMs: 1, leader: LEADER, request: null, command }]);
  assert.deepEqual(Object.values(state.groups).map(unaidedHolders), [[], []]);
});
