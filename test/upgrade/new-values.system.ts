/** During a rolling upgrade, the clients and witnesses of both releases pass each other's values on unchanged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as library from "../../src/index.js";
import type * as servers from "../../src/witness/admin/server.js";
import { startNewerWitness } from "../compat/newer-witness.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { GROUP, SampleBackend, STATUS } from "../witness/admin/samples.js";
import { moduleOf } from "./contract.js";
import { installReleased, LATEST, skipWithoutHistory } from "./released.js";

const skip = skipWithoutHistory(LATEST);
const OPTIONS = { identity: "none", timeoutMs: 60_000 };

test(`the AdminClient of ${LATEST.version} passes a new role and code through`, { skip }, async (t) => {
  const { AdminClient } = await moduleOf<typeof library>(installReleased(LATEST).root, "index.js");
  const client = new AdminClient({ ...OPTIONS, address: (await startNewerWitness(t)).port });
  assert.equal((await client.listAccess()).tokens[0]?.role, "future_role");
  await assert.rejects(client.members(), { code: "future_code", kind: "unknown" });
});

test(`a witness of ${LATEST.version} does not show this client an observed group as held`, {
  skip,
}, async (t) => {
  const { startAdminServer } = await moduleOf<typeof servers>(
    installReleased(LATEST).root,
    "witness/admin/server.js",
  );
  const backend = new SampleBackend();
  const observed = { ...GROUP, group: { ...GROUP.group, mode: "observe" } } as const;
  backend.answer = () => ({ kind: "status", status: { ...STATUS, groups: [observed] } });
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log: SILENT_LOG,
    version: LATEST.version,
  });
  t.after(() => server.close(0));
  const client = new library.AdminClient({ ...OPTIONS, address: `127.0.0.1:${server.port}` });
  assert.equal((await client.status()).groups[0]?.group.mode, "observe");
});
