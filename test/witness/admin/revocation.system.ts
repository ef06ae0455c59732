/** A real witness refuses revocations that would take a site down. */
import assert from "node:assert/strict";
import { appendFile } from "node:fs/promises";
import { beforeEach, test } from "node:test";
import { AdminClient } from "../../../src/client/admin-client.js";
import { askerOf, document, startWitness } from "../../cli/run-fixture.js";
import { until } from "../../support/until.js";

const JOBS = `  jobs:
    fence: agent
    sites:
      a: { targets: { cron: { heartbeat: { name: jobs-a, every: 1m } } } }
      b: { targets: { cron: { heartbeat: { name: jobs-b, every: 1m } } } }
`;

let count = 0;
let client: AdminClient;
let ask: ReturnType<typeof askerOf>;
const grant = (name: string) => client.grantAccess({ name, role: "heartbeat", expiresWallMs: 1000 });

beforeEach(async () => {
  const { file, data, admin } = await document(`revocation-${++count}`);
  await appendFile(file, JOBS);
  startWitness(file, data);
  client = new AdminClient({ address: `127.0.0.1:${admin}`, timeoutMs: 60_000 });
  ask = askerOf(admin);
  await until("it leads", () => grant("unexpected"));
});

test("an expired heartbeat token is listed as accepted, and the last one needs --force", async () => {
  await grant("jobs-a");
  assert.match((await ask("access", "list")).output, /jobs-a .* expired .*, but still accepted$/m);
  assert.match((await ask("access", "revoke", "jobs-a")).output, /group jobs at site a.*--force/);
  assert.equal((await ask("access", "revoke", "jobs-a", "--force")).exit, 0);
  assert.equal((await ask("access", "revoke", "unexpected")).exit, 0);
});

test("of two tokens that are revoked at once, one stays", async () => {
  const names = ["jobs-b", "jobs-b.2"];
  for (const name of names) await grant(name);
  const results = await Promise.allSettled(names.map((name) => client.revokeAccess({ name })));
  assert.deepEqual(results.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
});

test("a program cannot revoke a witness or an agent by mistake", async () => {
  await assert.rejects(client.revokeAccess({ name: "witness/w1" }), /could not vote/);
  await assert.rejects(client.revokeAccess({ name: "agent/b" }), /group jobs at site b/);
  assert.match((await ask("access", "revoke", "agent/b")).output, /group jobs at site b/);
  await client.revokeAccess({ name: "agent/retired" });
});

test("a released client, which cannot send `force`, is not refused", async () => {
  await client.write({ kind: "access_revoke", name: "agent/a", untilWallMs: 0, by: "old" });
  assert.ok((await client.listAccess()).revocations.some(({ name }) => name === "agent/a"));
});
