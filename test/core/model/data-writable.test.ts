/** What an agent's claim proves about clients' writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import type { DataClaim } from "../../../src/core/model/database/data.js";
import { writesOf } from "../../../src/core/model/database/writable.js";
import { done, failed } from "../../../src/io/outcome.js";
import { B } from "./fixture.js";

const HELD = epoch(3);
const OBSERVED = epoch(0);
const PRIMARY = { role: "primary", timeline: "1", position: 1 } as const;
const VERIFIED = { epoch: HELD, outcome: done("committed") };

/** Without arguments, the claim has only what a healthy agent of 0.3.0 sends. */
function stateOf(facts: Partial<DataClaim["facts"]> = {}, rest: Partial<DataClaim> = {}): string {
  return writesOf({ facts: { ...PRIMARY, ...facts }, verified: VERIFIED, ...rest }, HELD).state;
}

test("a primary is writable only after a test write under this epoch, unless it is observed", () => {
  assert.equal(stateOf(), "writable");
  assert.equal(
    stateOf({ member: "leader", waitsFor: [B], followers: [{ site: B, position: 1 }] }),
    "writable",
  );
  assert.equal(stateOf({}, { verified: { ...VERIFIED, epoch: epoch(2) } }), "unknown");
  assert.equal(stateOf({}, { verified: { epoch: HELD, outcome: failed("refused", "no", true) } }), "unknown");
  assert.equal(writesOf({ facts: PRIMARY }, HELD).state, "unknown");
  assert.equal(writesOf({ facts: PRIMARY }, OBSERVED).state, "writable");
  assert.equal(writesOf({ facts: { ...PRIMARY, role: "stopped" } }, OBSERVED).state, "unwritable");
});

test("an earlier test write does not outweigh what the server says now", () => {
  for (const role of ["standby", "stopped", "empty"] as const) assert.equal(stateOf({ role }), "unwritable");
  assert.equal(stateOf({ role: "standby", member: "leader" }), "unwritable");
  assert.equal(stateOf({ holdsCommits: true }), "unwritable");
  assert.equal(stateOf({ awaitsStandby: true }), "unwritable");
  const unwritable = { why: "the disk is full", isStorage: true, forMs: 0 };
  for (const role of ["primary", "unknown"] as const)
    assert.equal(stateOf({ role }, { unwritable }), "unwritable");
});

test("missing evidence is neither service nor an outage", () => {
  assert.equal(stateOf({ role: "unknown", problem: "password authentication failed" }), "unknown");
  assert.equal(stateOf({ problem: "its agent cannot check its writes" }), "unknown");
  assert.equal(stateOf({ waitsFor: [B] }), "unknown");
  for (const member of ["spare", "leaderless"] as const)
    assert.equal(stateOf({ role: "standby", member }), "unknown");
});
