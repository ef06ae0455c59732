/** The admin server answers each client with values that it can read, and still reads requests strictly. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import { AdminClient } from "../../src/index.js";
import type { AdminMethodName } from "../../src/protocol/admin/methods.js";
import { adminMethod } from "../../src/protocol/admin/proto.js";
import { configAdoption } from "../../src/protocol/admin/wire-config.js";
import type { WireObject } from "../../src/protocol/protobuf/codec.js";
import { startNewerWitness } from "./newer-witness.js";

/** The first `count` messages of a call without metadata as JSON, or the code of its refusal. */
async function ask(client: Client, name: AdminMethodName, request: WireObject, count = 1): Promise<string> {
  const { path, requestSerialize, responseDeserialize } = adminMethod(name);
  const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
  const messages: unknown[] = [];
  call.on("data", (message) => {
    if (messages.push(message) === count) call.emit("enough");
  });
  call.on("error", () => undefined);
  return await once(call, "enough").then(
    () => JSON.stringify(messages),
    (error: ServiceError) => String(error.metadata.get("pointsman-code")),
  );
}

for (const at of ["port", "socket"] as const) {
  test(`a client that states no vocabulary gets released values at the ${at}`, async (t) => {
    const { port, socket } = await startNewerWitness(t);
    const client = new Client(at === "port" ? port : `unix:${socket}`, credentials.createInsecure());
    t.after(() => client.close());
    assert.match(await ask(client, "History", {}), /AUDIT_KIND_NOTE/);
    assert.match(await ask(client, "Explain", { group: "shop" }), /AUDIT_KIND_NOTE/);
    assert.match(await ask(client, "Watch", { sinceIndex: 0 }, 2), /AUDIT_KIND_NOTE/);
    assert.match(await ask(client, "ListAccess", {}), /"role":"operator"/);
    assert.match(
      await ask(client, "Exercise", { requests: [{ data: Buffer.of(1) }] }),
      /"code":"unknown_outcome"/,
    );
    assert.equal(await ask(client, "Members", {}), "unknown_outcome");
    const grant = { name: "ci", sha256: "0".repeat(64), expiresWallMs: 1, by: "ann" };
    assert.equal(await ask(client, "GrantAccess", { ...grant, role: "viewer" }), "unknown_outcome");
    assert.equal(await ask(client, "GrantAccess", { ...grant, role: "future_role" }), "invalid");
  });

  test(`AdminClient states its vocabulary at the ${at}, and passes a role and a code through`, async (t) => {
    const client = new AdminClient({
      address: (await startNewerWitness(t))[at],
      identity: "none",
      timeoutMs: 60_000,
    });
    assert.equal((await client.listAccess()).tokens[0]?.role, "future_role");
    await assert.rejects(client.members(), { code: "future_code", kind: "unknown" });
  });
}

test("a request with an unknown enum value is refused", () => {
  assert.throws(() => configAdoption.decode({ source: 99, by: "ann" }), /source is 99/);
});
