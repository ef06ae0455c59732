/** Grants that the leader checked at the same moment. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_STATE } from "../../../src/core/model/state.js";
import { changeAccess } from "../../../src/core/state-machine/apply-access.js";

test("of two grants with one name only the first is applied", () => {
  const grant = { kind: "access_grant", name: "ci", role: "viewer", expiresWallMs: 1, by: "anna" } as const;
  const first = changeAccess(EMPTY_STATE, { ...grant, sha256: "a" });
  assert.ok(first.kind === "changed");
  assert.equal(changeAccess(first.state, { ...grant, sha256: "b" }).kind, "refused");
});
