/** What a witness says about a failsafe that needs an upgrade, or agents that it does not hear. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex } from "../../../../src/core/base/ids.js";
import type { GroupReport } from "../../../../src/core/model/admin.js";
import { type Failsafe, NO_VERSION } from "../../../../src/core/model/agents/failsafe.js";
import type { AgentFailsafe } from "../../../../src/core/model/agents/failsafe-status.js";
import { allWatched } from "../../../../src/core/model/agents/lease.js";
import type { GroupConfig } from "../../../../src/core/model/config.js";
import { hasProblem } from "../../../../src/core/model/status/diagnose.js";
import { reportOf } from "../../../../src/core/witness/status/report.js";
import { groupFindings } from "../../../text/problem-lines.js";
import { config, decideCommand, group, runToEnd, started, W } from "../../model/fixture.js";

const FLOOR = { epoch: epoch(1), index: logIndex(9) };
const PROMISED: Failsafe = { floor: FLOOR, panel: [{ agent: "b", token: 1 }], former: [] };
const RESTORED: Failsafe = { floor: FLOOR, former: [{ number: FLOOR, members: null }] };
const CLAIM = { floor: FLOOR, isInUse: false, answers: [] };

function agent(name: string, change: Partial<AgentFailsafe> = {}): AgentFailsafe {
  return { agent: name, isServing: name === "a", isInWitness: false, claim: CLAIM, ...change };
}

/** Site a has long been primary. The witnesses see everything up but the `silent` agents. */
function reported(
  failsafe: Failsafe,
  heard: readonly AgentFailsafe[],
  { silent = [], change = {} }: { silent?: string[]; change?: Partial<GroupConfig> } = {},
): GroupReport {
  const document = config([group({ fence: { kind: "agent", drainMs: null, promoteMs: null }, ...change })]);
  const log = started(document);
  log.state = { ...log.state, logVersion: 5 };
  log.must(decideCommand());
  runToEnd(log);
  const evidence = {
    kind: "ambiguous",
    text: "",
    count: 1,
    falseAlarm: null,
    rttMs: null,
    loss: null,
  } as const;
  const observations = allWatched(document).map(({ key, name }) => {
    const opinion = silent.some((one) => name === `agent ${one}`) ? ("down" as const) : ("up" as const);
    return { target: key, opinion, evidence };
  });
  const preflights = [{ group: "shop", checked: true, epoch: epoch(0), faults: [] }];
  for (const witness of W)
    log.must({ kind: "observe", witness, abstaining: false, observations, preflights });
  const state = { ...log.state, groups: { shop: { ...log.group, failsafe } } };
  const liveStatus = { agents: { shop: heard } };
  return reportOf(state, "shop", { nowMs: log.nowMs + 3_600_000, liveStatus }) ?? assert.fail();
}

test("an agent that lacks the group or an address is named, with the remedy", () => {
  const none = { floor: NO_VERSION, former: [] };
  const heard = [agent("a"), agent("b", { claim: "missing" })];
  const { failsafe, readiness } = reported(none, heard);
  assert.equal(failsafe?.message, "add shop to the file of agent b");
  assert.deepEqual(
    [readiness?.state, readiness?.warnings.map(({ code }) => code)],
    ["ready", ["failsafe_unavailable"]],
  );
  const off = reported(none, heard, { change: { failsafe: "off" } });
  assert.deepEqual([off.failsafe?.state, hasProblem(off)], ["off", false]);
  const relayed = agent("a", { claim: { ...CLAIM, answers: [{ agent: "b", path: "relayed" }] } });
  assert.match(reported(PROMISED, [relayed]).failsafe?.message ?? "", /set `listen` for agent b$/);
});

test("an agent inside a witness gets a caution, which monitoring ignores", () => {
  const report = reported(PROMISED, [agent("a"), agent("b", { isInWitness: true })]);
  assert.match(report.readiness?.cautions?.[0]?.message ?? "", /run agent b separately/);
  assert.deepEqual([hasProblem(report), groupFindings(report, 0)], [false, []]);
});

test("a group is not ready if every agent that promised is silent, although another could take over", () => {
  const sites = group().sites.map((at, index) =>
    index === 1 ? { ...at, agents: ["b", "b2"], anyAgent: true as const } : at,
  );
  const obstacles = (silent: string[]) =>
    reported(PROMISED, [agent("a")], { silent, change: { sites } }).readiness?.obstacles.map(
      ({ code }) => code,
    );
  assert.deepEqual(obstacles(["b"]), ["promise_unheard"]);
  assert.deepEqual(obstacles(["b2"]), []);
});

test("after a restore, the agents that the group waits for are named with what to do", () => {
  const leftOver = agent("b", { claim: { ...CLAIM, floor: { ...FLOOR, epoch: epoch(7) } } });
  const waiting = reported(RESTORED, [leftOver]);
  const [worst] = groupFindings(waiting, 0);
  assert.equal(worst?.level, "critical");
  assert.match(
    worst.text,
    /stop and start agent b .*start agents a, c, or .*switchover shop --to a --primary-off/,
  );
  assert.equal(
    reported(RESTORED, [agent("a"), agent("c")]).failsafe?.state,
    "pending",
    "all sites but one are enough",
  );
  const always = reported(RESTORED, [agent("a"), agent("c")], { change: { failsafe: "always" } });
  assert.match(always.failsafe?.message ?? "", /start agent b,/);
});
