/**
 * When a leader at which a step fails lets another one try.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { needsAnotherLeader } from "../../../../src/core/witness/members/leadership-transfer.js";
import { FAILED } from "../../model/fixture.js";

/** After which of six attempts at `promote` that ended with `code` another leader has its turn. */
function turns(code: string): number[] {
  const record = { step: "promote", status: "failed", by: null, begunAtMs: 0, finishedAtMs: 1 } as const;
  const attempts = Array.from({ length: 6 }, (_, i) => i + 1);
  return attempts.filter((attempt) =>
    needsAnotherLeader({ ...record, attempt, outcome: { ...FAILED, code, retriable: true } }),
  );
}

test("another leader has its turn after every second attempt, and at once where this one lacks what it takes", () => {
  assert.deepEqual(turns("hook_failed"), [2, 4, 6]);
  assert.deepEqual(turns("hook_missing"), [1, 2, 3, 4, 5, 6]);
});
