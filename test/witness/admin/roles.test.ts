/** The role that each admin method needs. The table is literal, so that no role changes by accident. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { CallerRole } from "../../../src/core/model/access.js";
import { ADMIN_SERVICE, adminService } from "../../../src/protocol/admin/proto.js";
import { roleFor } from "../../../src/witness/admin/roles.js";

const ROLES: Readonly<Record<string, CallerRole | null>> = {
  Status: "viewer",
  Explain: "viewer",
  History: "viewer",
  Moves: "viewer",
  Watch: "viewer",
  Plan: "viewer",
  Members: "viewer",
  Backup: "viewer",
  Switchover: "operator",
  Hold: "operator",
  HoldFor: "operator",
  Resume: "operator",
  Rejoin: "operator",
  SetMaintenance: "operator",
  Approve: "operator",
  Reject: "operator",
  Abort: "operator",
  TransferLeader: "operator",
  TestNotify: "operator",
  Beat: "heartbeat",
  Takeover: "admin",
  PlanLeave: "admin",
  Leave: "admin",
  AddMember: "admin",
  PromoteMember: "admin",
  RemoveMember: "admin",
  ReplaceMember: "admin",
  Exercise: "admin",
  GetConfig: "viewer",
  TryConfig: "admin",
  ApplyConfig: "admin",
  ListAccess: "admin",
  GrantAccess: "admin",
  RevokeAccess: "admin",
  RecordInvitation: "admin",
  RelayJoin: "admin",
  Join: null,
};

test("no method of admin.proto changes its role, or is added without one", () => {
  const roles = Object.entries(adminService()).map(([name, { path }]) => [name, roleFor(path)]);
  assert.deepEqual(Object.fromEntries(roles), ROLES);
});

test("an unknown method or service is open to admins only", () => {
  assert.equal(roleFor(`/${ADMIN_SERVICE}/Unknown`), "admin");
  assert.equal(roleFor("/other.Service/Join"), "admin");
});
