/** A write that says what its sender saw does nothing once that is out of date. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../../src/core/base/ids.js";
import { agentTarget } from "../../../../src/core/model/agents/lease.js";
import { HISTORY_MAX } from "../../../../src/core/model/state.js";
import { newConfigRefusal } from "../../../../src/core/state-machine/apply-config.js";
import {
  type GroupWrite,
  previewPlan,
  validateGroupWrite,
} from "../../../../src/core/witness/requests/validate-write.js";
import { A, B, config, group, type Log, seen, W, withPrimary } from "../../model/fixture.js";

const common = { group: "shop", by: "ann", reason: "why" } as const;

function judged({ state, nowMs }: Pick<Log, "state" | "nowMs">, write: GroupWrite): string {
  const result = validateGroupWrite(state, { witnesses: state.witnesses, heard: [] }, nowMs, write);
  return result.kind === "refused" ? result.code : result.kind;
}

test("every write on a group is outdated with another epoch, and validated as usual with the group's own", () => {
  const log = withPrimary();
  for (const kind of ["switchover", "approve", "reject", "hold", "resume", "abort"] as const) {
    const write = { ...common, kind, to: B };
    for (const other of [0, 2])
      assert.equal(judged(log, { ...write, ifEpoch: epoch(other) }), "outdated", kind);
    assert.equal(judged(log, { ...write, ifEpoch: epoch(1) }), judged(log, write), kind);
    assert.notEqual(judged(log, write), "outdated", kind);
  }
});

test("a resume is outdated by a hold that its sender has not seen, or that the history may have dropped", () => {
  const log = withPrimary();
  log.must({ kind: "hold", group: "shop", by: "ann", reason: "patching" });
  const ifIndex = log.state.appliedIndex;
  const resume = { ...common, kind: "resume", ifIndex } as const;
  assert.equal(judged(log, resume), "resume");
  log.must({ kind: "hold", group: "shop", by: "ben", reason: "restoring" });
  assert.equal(judged(log, resume), "outdated");
  assert.equal(judged(log, { ...resume, ifIndex: log.state.appliedIndex }), "resume");
  const other = { ...(log.state.history.at(-1) ?? assert.fail()), group: "mail" };
  const state = { ...log.state, history: Array.from({ length: HISTORY_MAX }, () => other) };
  assert.equal(judged({ state, nowMs: log.nowMs }, resume), "outdated");
});

test("a rejection that names a site is outdated when another one is proposed", () => {
  const log = withPrimary(config([group({ mode: "approve" })]));
  log.must({
    kind: "propose",
    group: "shop",
    after: epoch(1),
    plan: "failover",
    from: A,
    to: B,
    reason: "down",
    evidence: [],
  });
  assert.equal(judged(log, { ...common, kind: "reject", to: A }), "outdated");
  assert.equal(judged(log, { ...common, kind: "reject", to: B }), "reject");
});

test("a switchover says that it leaves a site that is down, and drops its drain only on request", () => {
  const decided = (a: "up" | "down", flags: { despiteChecks?: true; primaryDown?: true }): string => {
    const log = withPrimary();
    const observations = Object.entries({ a, b: "up" } as const).flatMap(([site, opinion]) =>
      ["web", "db"].map((target) => seen(`shop/${site}/${target}`, opinion)),
    );
    for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
    const { state, nowMs } = log;
    const warns = (to: typeof A) =>
      previewPlan(state, state.witnesses, nowMs, { group: "shop", to })?.drainsDownSite === true;
    assert.deepEqual([warns(A), warns(B)], [false, a === "down"]);
    const write = { ...common, kind: "switchover", to: B, ...flags } as const;
    const result = validateGroupWrite(state, { witnesses: state.witnesses, heard: [] }, nowMs + 1e6, write);
    if (result.kind === "refused") return result.message;
    assert.ok(result.kind === "decide", JSON.stringify(result));
    return `${result.leavesDownSite === true ? "down" : "planned"}, then ${result.steps[1]}`;
  };
  assert.equal(decided("up", { despiteChecks: true }), "planned, then drain");
  assert.equal(decided("down", {}), "down, then drain");
  assert.equal(decided("down", { despiteChecks: true }), "down, then fence");
  assert.equal(decided("down", { primaryDown: true }), "down, then fence");
  assert.match(decided("up", { primaryDown: true }), /do not see site a as down/);
});

test("a removed group that needed approval cannot come back with mode hold, which would make it automatic", () => {
  const log = withPrimary(config([group({ mode: "approve" })]));
  log.must({ kind: "configure", config: { ...config([group({ id: "mail" })]), version: 2 }, hash: "second" });
  const refusal = (mode: "hold" | "approve") =>
    newConfigRefusal(log.state, { ...config([group({ mode })]), version: 3 });
  assert.match(refusal("hold") ?? "", /shop would fail over without approval/);
  assert.equal(refusal("approve"), null);
});

test("a site that lacks only its agent is worth waiting for, and one whose service is down is not", () => {
  const remedy = (service: "up" | "down", agent: "down" | "unknown"): string | undefined => {
    const log = withPrimary(config([group({ fence: { kind: "agent", drainMs: null, promoteMs: null } })]));
    const observations = [
      seen("shop/b/web", service),
      seen("shop/b/db", service),
      seen(`shop/b/${agentTarget("b")}`, agent),
    ];
    for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
    const { state, nowMs } = log;
    const refusal = previewPlan(state, state.witnesses, nowMs, { group: "shop", to: B })?.refusal;
    assert.match(refusal?.message ?? "", /^site b is (down|not known)/);
    return refusal?.remedy;
  };
  assert.deepEqual(
    [remedy("up", "down"), remedy("up", "unknown"), remedy("down", "down")],
    ["wait", "wait", "repair"],
  );
});
