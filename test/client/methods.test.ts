/** The client library keeps up with the API. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { AdminClient } from "../../src/index.js";
import { adminService } from "../../src/protocol/admin/proto.js";

const wanted = Object.keys(adminService()).map((rpc) => rpc.replace(/^./, (first) => first.toLowerCase()));

test("each RPC of admin.proto has a method of its name in AdminClient", () => {
  assert.ok(wanted.includes("transferLeader"), "the RPCs were found");
  const missing = wanted.filter((name) => typeof Reflect.get(AdminClient.prototype, name) !== "function");
  assert.deepEqual(missing, [], "add these to src/client/admin-client.ts");
});

test("docs/reference/client.md lists each of these methods", () => {
  const page = readFileSync(new URL("../../../docs/reference/client.md", import.meta.url), "utf8");
  const listed = page.match(/^\| `[^|]*/gm)?.join() ?? "";
  assert.deepEqual(
    wanted.filter((name) => !listed.includes(`\`${name}\``)),
    [],
    "add these to the table of methods",
  );
});
