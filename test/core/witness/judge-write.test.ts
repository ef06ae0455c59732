/** A write that says what its sender saw does nothing once that is out of date. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { type GroupWrite, judgeGroupWrite } from "../../../src/core/witness/judge-write.js";
import { A, B, config, group, type Log, withPrimary } from "../model/fixture.js";

const common = { group: "shop", by: "ann", reason: "why" } as const;

function judged({ state, nowMs }: Log, write: GroupWrite): string {
  const result = judgeGroupWrite(state, { witnesses: state.witnesses, heard: [] }, nowMs, write);
  return result.kind === "refused" ? result.code : result.kind;
}

test("every write on a group is outdated with another epoch, and judged as usual with the group's own", () => {
  const log = withPrimary();
  for (const kind of ["switchover", "approve", "reject", "hold", "resume", "abort"] as const) {
    const write = { ...common, kind, to: B };
    for (const other of [0, 2])
      assert.equal(judged(log, { ...write, ifEpoch: epoch(other) }), "outdated", kind);
    assert.equal(judged(log, { ...write, ifEpoch: epoch(1) }), judged(log, write), kind);
    assert.notEqual(judged(log, write), "outdated", kind);
  }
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
