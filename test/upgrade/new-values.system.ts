/** Released commands and `AdminClient`s read answers that hold a new record kind, role and refusal code. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { AdminClient } from "../../src/index.js";
import { NEW_RECORD, startNewerWitness } from "../compat/newer-witness.js";
import { record } from "../witness/admin/samples.js";
import { installReleased, RECENT, RELEASES, skipWithoutHistory } from "./released.js";

/** The last release whose clients reject unknown values. */
const RELEASE = RELEASES["0.2.0"];
const skip = skipWithoutHistory(RELEASE);

test("the released command shows the nearest values", { skip }, async (t) => {
  const main = join(installReleased(RELEASE).root, "dist/src/cli/main.js");
  const { port } = await startNewerWitness(t);
  const run = (...words: string[]) =>
    promisify(execFile)(process.execPath, [main, ...words, "--address", port, "--identity", "none"], {
      timeout: 120_000,
    });
  const line = /note +something new happened/;
  assert.match((await run("history")).stdout, line);
  assert.match((await run("explain", "shop")).stdout, line);
  assert.match((await run("access", "list")).stdout, /token ci +operator/);
  const watch = run("watch", "--from", "0");
  watch.child.stdout?.once("data", () => watch.child.kill("SIGINT"));
  assert.match((await watch).stdout, line);
});

for (const at of ["port", "socket"] as const) {
  test(`the released AdminClient gets the nearest values at the ${at}`, { skip }, async (t) => {
    const entry = pathToFileURL(join(installReleased(RELEASE).root, "dist/src/index.js"));
    const released: { AdminClient: typeof AdminClient } = await import(entry.href);
    const witness = await startNewerWitness(t);
    // A note means that the client gave up on an answer and tries again.
    const client = new released.AdminClient({
      address: witness[at],
      identity: "none",
      timeoutMs: 60_000,
      onNote: assert.fail,
    });
    const records = [{ ...NEW_RECORD, kind: "note" }];
    assert.deepEqual((await client.history()).records, records);
    assert.deepEqual((await client.explain({ group: "shop" })).recent, records);
    assert.equal((await client.listAccess()).tokens[0]?.role, "operator");
    await assert.rejects(client.members(), { code: "unknown_outcome", message: /a new reason/ });
    const kinds: string[] = [];
    for await (const event of client.watch({ since: { index: 0 } })) {
      if (event.kind === "started")
        witness.backend.publish({ kind: "audit", record: { ...record(6, 0), kind: NEW_RECORD.kind } });
      if (event.kind === "audit" && kinds.push(event.record.kind) === 2) break;
    }
    assert.deepEqual(kinds, ["note", "note"]);
  });
}

for (const release of RECENT)
  test(`the AdminClient of ${release.version} passes a new role and code through`, {
    skip: skipWithoutHistory(release),
  }, async (t) => {
    const entry = pathToFileURL(join(installReleased(release).root, "dist/src/index.js"));
    const released: { AdminClient: typeof AdminClient } = await import(entry.href);
    const { port } = await startNewerWitness(t);
    const client = new released.AdminClient({ address: port, identity: "none", timeoutMs: 60_000 });
    assert.equal((await client.listAccess()).tokens[0]?.role, "future_role");
    await assert.rejects(client.members(), { code: "future_code", kind: "unknown" });
  });
