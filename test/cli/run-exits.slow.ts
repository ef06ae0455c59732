/** The exit codes of `pointsman run` when something is in its way. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { it } from "node:test";
import { document, startWitness } from "./run-fixture.js";

it("exits 78 for a document with errors and for a witness that is not in it, and names both", async () => {
  const { file, data } = await document("errors");
  const stranger = startWitness(file, data, "w9");
  const missing = startWitness(`${file}.nope`, data);
  assert.equal(await stranger.exit, 78, stranger.output());
  assert.match(stranger.output(), /w9.*w1/);
  assert.equal(await missing.exit, 78, missing.output());
  assert.match(missing.output(), /does not exist/);
});

it("exits 69 when its admin port is taken, and names port and remedy", async () => {
  const { file, data, admin } = await document("port");
  const taken = createServer().unref();
  await new Promise<void>((resolve) => taken.listen(admin, "127.0.0.1", resolve));
  const run = startWitness(file, data);
  assert.equal(await run.exit, 69, run.output());
  taken.close();
  assert.match(run.output(), new RegExp(`admin_port_in_use.*127\\.0\\.0\\.1:${admin}`));
  for (const line of run.output().trim().split("\n")) assert.doesNotThrow(() => JSON.parse(line), line);
});

it("exits 74 when its data directory is a file", async () => {
  const { file } = await document("disk");
  const run = startWitness(file, file);
  assert.equal(await run.exit, 74, run.output());
  assert.match(run.output(), /STORAGE_NOT_A_DIRECTORY/);
});
