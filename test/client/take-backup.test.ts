/** A backup that arrives damaged leaves no file, and no open stream that would keep the caller's process alive. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Server, ServerCredentials, type ServerWritableStream } from "@grpc/grpc-js";
import { connectAdmin } from "../../src/client/connection.js";
import { takeBackup } from "../../src/client/take-backup.js";
import { crc32c } from "../../src/core/base/crc32c.js";
import { logIndex, term, witnessId } from "../../src/core/base/ids.js";
import { adminService } from "../../src/protocol/admin/proto.js";
import { type BackupChunk, backupChunk } from "../../src/protocol/admin/wire.js";
import { until } from "../support/until.js";

/** Longer than the test, so that only the client can have ended a stream. */
const SILENCE_MS = 3_600_000;

const data = Buffer.from("state");
const START: BackupChunk = {
  kind: "start",
  cluster: "shop",
  witness: witnessId("w-a"),
  index: logIndex(7),
  term: term(2),
  wallMs: 0,
};
const PART: BackupChunk = { kind: "part", data, crc: crc32c(data) };
const END: BackupChunk = { kind: "end", parts: 1, sha256: createHash("sha256").update(data).digest() };

/** Takes a backup from a server that sends these chunks, and ends the stream only if `ends`. */
async function takeFrom(t: TestContext, chunks: readonly BackupChunk[], ends: boolean) {
  let isCancelled = false;
  const server = new Server();
  server.addService(adminService(), {
    Backup(call: ServerWritableStream<unknown, unknown>) {
      call.on("cancelled", () => {
        isCancelled = true;
      });
      for (const chunk of chunks) call.write(backupChunk.encode(chunk));
      if (ends) call.end();
    },
  });
  const port = await promisify(server.bindAsync).call(
    server,
    "127.0.0.1:0",
    ServerCredentials.createInsecure(),
  );
  const connection = await connectAdmin(`127.0.0.1:${port}`, SILENCE_MS);
  const folder = mkdtempSync(join(tmpdir(), "pointsman-take-backup-"));
  t.after(() => {
    connection.close();
    server.forceShutdown();
    rmSync(folder, { recursive: true, force: true });
  });
  const out = join(folder, "state.pmbackup");
  const taken = takeBackup(connection, SILENCE_MS, { out, force: false }, () => undefined);
  return { taken, out, folder, isCancelled: () => isCancelled };
}

test("a whole backup is written", async (t) => {
  const { taken, out } = await takeFrom(t, [START, PART, END], true);
  await taken;
  assert.ok(existsSync(out));
});

for (const [problem, chunks] of [
  ["a part came before the start", [PART]],
  ["part 2 is damaged", [START, PART, { ...PART, crc: 1 }]],
  ["parts are missing or damaged", [START, PART, { ...END, parts: 2 }]],
] as const) {
  test(`the client ends the stream and leaves no file when ${problem}`, async (t) => {
    const { taken, folder, isCancelled } = await takeFrom(t, chunks, false);
    await assert.rejects(taken, { code: "backup_broken", message: new RegExp(problem) });
    await until("the server sees the stream cancelled", isCancelled);
    assert.deepEqual(readdirSync(folder), []);
  });
}

test("a stream that stops before its last chunk leaves no file", async (t) => {
  const { taken, folder } = await takeFrom(t, [START, PART], true);
  await assert.rejects(taken, { code: "backup_broken", message: /it has no end/ });
  assert.deepEqual(readdirSync(folder), []);
});
