/** The client library keeps up with the API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { adminService } from "../../src/drivers/admin/proto.js";
import { AdminClient } from "../../src/index.js";

test("each RPC of admin.proto has a method of its name in AdminClient", () => {
  const wanted = Object.keys(adminService()).map((rpc) => rpc.replace(/^./, (first) => first.toLowerCase()));
  assert.ok(wanted.includes("transferLeader"), "the RPCs were found");
  const missing = wanted.filter((name) => typeof Reflect.get(AdminClient.prototype, name) !== "function");
  assert.deepEqual(missing, [], "add these to src/client/admin-client.ts");
});
