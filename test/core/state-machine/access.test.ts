/** Grants and revocations in the replicated state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AccessCommand } from "../../../src/core/model/access.js";
import { EMPTY_STATE } from "../../../src/core/model/state.js";
import { changeAccess } from "../../../src/core/state-machine/apply-access.js";

test("of two grants with one name only the first is applied", () => {
  const grant = { kind: "access_grant", name: "ci", role: "viewer", expiresWallMs: 1, by: "anna" } as const;
  const first = changeAccess(EMPTY_STATE, { ...grant, sha256: "a" });
  assert.ok(first.kind === "changed");
  assert.equal(changeAccess(first.state, { ...grant, sha256: "b" }).kind, "refused");
});

function accessAfter(...commands: readonly AccessCommand[]) {
  return commands.reduce((state, command) => {
    const change = changeAccess(state, command);
    assert.ok(change.kind === "changed");
    return change.state;
  }, EMPTY_STATE).access;
}

test("a revoked token leaves the list, and the others stay", () => {
  const grant = { kind: "access_grant", role: "viewer", expiresWallMs: 1, by: "anna" } as const;
  const access = accessAfter(
    { ...grant, name: "ci", sha256: "a" },
    { ...grant, name: "grafana", sha256: "b" },
    { kind: "access_revoke", name: "ci", untilWallMs: 1, by: "anna" },
  );
  assert.deepEqual(
    access?.tokens.map(({ name }) => name),
    ["grafana"],
  );
});

test("a second revocation from a clock that is behind does not shorten the first", () => {
  const revoke = { kind: "access_revoke", name: "operator/ben", by: "anna" } as const;
  const access = accessAfter({ ...revoke, untilWallMs: 2000 }, { ...revoke, untilWallMs: 1000 });
  assert.deepEqual(access?.revocations, [{ name: "operator/ben", untilWallMs: 2000 }]);
});

test("a revocation leaves those of other names in force", () => {
  const revoke = { kind: "access_revoke", untilWallMs: 1000, by: "anna" } as const;
  const access = accessAfter({ ...revoke, name: "agent/a" }, { ...revoke, name: "agent/b" });
  assert.deepEqual(
    access?.revocations.map(({ name }) => name),
    ["agent/a", "agent/b"],
  );
});

test("an invitation serves one key, stays ended, and outlives a revocation", () => {
  const open = {
    kind: "access_invite",
    id: "1",
    name: "agent/a",
    stage: "open",
    key: null,
    host: "",
    by: "anna",
  } as const;
  const used = { ...open, stage: "used", key: "k1" } as const;
  const outcome = (next: AccessCommand, ...before: AccessCommand[]): string =>
    changeAccess({ ...EMPTY_STATE, access: accessAfter(...before) ?? assert.fail() }, next).kind;
  assert.equal(
    outcome(used, open, used, { kind: "access_revoke", name: "agent/b", untilWallMs: 1, by: "anna" }),
    "changed",
  );
  assert.equal(outcome({ ...used, key: "k2" }, open, used), "refused");
  assert.equal(outcome(used, open, used, { ...used, stage: "joined" }), "refused");
  assert.equal(outcome(used, open, { ...open, id: "2" }), "refused");
  const many = Array.from({ length: 150 }, (_, id) => ({ ...open, id: String(id) }));
  assert.equal(accessAfter(...many)?.invitations?.length, 100);
});
