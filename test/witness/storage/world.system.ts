/** Opening and appending on disks that are full, read-only, forbidden or fail to sync. Needs root and libfiu. */
import assert from "node:assert/strict";
import { execFileSync, fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { StorageError } from "../../../src/format/storage-error.js";
import { mountSmallDisk } from "../../support/small-disk.js";
import { entries, entry, hardState, open, privateDirectory, readBack, skipUnless } from "./disk.js";
import { startWorker } from "./start-worker.js";
import { operationAfter, type Report, stateAfter, WORKER } from "./worker.js";

const isRoot = process.getuid?.() === 0;
const hasFiu = spawnSync("fiu-run", ["--help"]).error === undefined;

test("a full disk stops the witness and loses nothing that was acknowledged", async (t) => {
  const point = mountSmallDisk(t, "6m")?.path;
  if (point === undefined) return;
  const directory = join(point, "data");
  const { storage } = await open(directory);
  writeFileSync(join(point, "filler"), new Uint8Array(3 << 20));
  let acked = 0;
  let refusal: unknown = null;
  const payload = "x".repeat(64 << 10);
  while (refusal === null && acked < 100) {
    const write = { hardState: hardState(1, 1, acked), entries: [entry(acked + 1, 1, payload)] };
    await storage.append(write).then(
      () => acked++,
      (thrown: unknown) => {
        refusal = thrown;
      },
    );
  }
  assert.ok(refusal instanceof StorageError && refusal.code === "STORAGE_FULL", String(refusal));
  assert.match(refusal.message, /disk is full; free/);
  rmSync(join(point, "filler"));
  // There is room again (LevelDB needs as much as its log to open), but after a failed write nobody knows
  // what is on the disk: refused until a new start.
  await assert.rejects(storage.append({ hardState: hardState(2, 1, 0), entries: [] }), {
    code: "STORAGE_FULL",
  });
  await storage.close();
  const restored = await readBack(directory);
  assert.ok(
    acked > 5 && restored.entries.length >= acked,
    `${acked} acknowledged, ${restored.entries.length} there`,
  );
  assert.deepEqual([restored.recovering, restored.hardState.term], [null, 1]);
});

test("opening on a full disk is refused as such, and not taken for damage", async (t) => {
  const point = mountSmallDisk(t, "2m")?.path;
  if (point === undefined) return;
  const directory = join(point, "data");
  const { storage } = await open(directory);
  await storage.append({ hardState: hardState(1, 1, 0), entries: entries(1, 50, 1) });
  await storage.close();
  spawnSync("dd", ["if=/dev/zero", `of=${join(point, "filler")}`, "bs=4096"]);
  await assert.rejects(readBack(directory), { code: "STORAGE_FULL" });
  rmSync(join(point, "filler"));
  const restored = await readBack(directory);
  assert.deepEqual([restored.recovering, restored.entries], [null, entries(1, 50, 1)]);
});

test("a read-only file system is refused as such, and not taken for damage", async (t) => {
  const point = mountSmallDisk(t, "4m")?.path;
  if (point === undefined) return;
  const directory = join(point, "data");
  await readBack(directory);
  mkdirSync(join(point, "empty"));
  execFileSync("mount", ["-o", "remount,ro", point]);
  const expected = { code: "STORAGE_READ_ONLY", message: /mounted read-only; mount it read-write/ };
  await assert.rejects(readBack(directory), expected);
  await assert.rejects(readBack(join(point, "new")), expected);
  await assert.rejects(readBack(join(point, "empty")), expected);
  execFileSync("mount", ["-o", "remount,rw", point]);
  assert.equal((await readBack(directory)).recovering, null);
});

test("a directory without permission is refused as such", {
  skip: skipUnless(isRoot, "root, to become another user"),
}, async (t) => {
  const directory = privateDirectory(t);
  await readBack(directory);
  chmodSync(directory, 0o755);
  const child = fork(WORKER, ["open", directory], {
    uid: 65534,
    gid: 65534,
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const [message] = (await once(child, "message")) as [Report];
  assert.ok(message.kind === "failed" && message.code === "STORAGE_PERMISSION", JSON.stringify(message));
  assert.match(message.message, /permission denied; give the user/);
});

test("a failing sync is fatal, and what was acknowledged before it is there", {
  skip: skipUnless(hasFiu, "fiu-run (fiu-utils)"),
}, async (t) => {
  const directory = join(privateDirectory(t), "data");
  const control = join(privateDirectory(t), "fiu");
  const worker = startWorker(t, "append", directory, ["fiu-run", "-x", "-f", control]);
  const { pid } = await worker.report("open");
  await worker.waitFor("acknowledgements", () => (worker.acked() > 20 ? true : undefined));
  const exited = once(worker.child, "exit");
  execFileSync("fiu-ctrl", [
    "-c",
    "enable name=posix/io/sync/fdatasync,failinfo=5",
    "-f",
    control,
    String(pid),
  ]);
  const failed = await worker.report("failed");
  await exited;
  assert.deepEqual([failed.code, failed.laterCode], ["STORAGE_IO", "STORAGE_IO"], failed.message);
  assert.match(failed.message, /kernel log/);
  const restored = await readBack(directory);
  assert.equal(restored.recovering, null);
  assert.ok(restored.hardState.term >= worker.acked(), `${worker.acked()} acknowledged`);
  assert.deepEqual(restored.entries, stateAfter(restored.hardState.term).entries);
});

// The order of the two syncs is what the proof in verify-storage.ts rests on, and no crash of a process can show it:
// the kernel keeps what was written. So each of the two is made to fail alone, and the append must fail with
// it.
for (const [point, errno, code, what] of [
  ["posix/io/sync/fdatasync", 5, "STORAGE_IO", /cannot write the log/],
  ["posix/io/rw/pwrite", 28, "STORAGE_FULL", /cannot write the mirror of the hard state/],
] as const) {
  test(`no append is acknowledged when ${point} fails`, {
    skip: skipUnless(hasFiu, "fiu-run (fiu-utils)"),
  }, async (t) => {
    const directory = join(privateDirectory(t), "data");
    const control = join(privateDirectory(t), "fiu");
    // Written beforehand, so that the fault hits the next append and not a background write of the mirror.
    const { storage } = await open(directory);
    await storage.append(operationAfter(stateAfter(0), 1));
    await storage.close();
    const worker = startWorker(t, "step", directory, ["fiu-run", "-x", "-f", control]);
    const { pid } = await worker.report("open");
    execFileSync("fiu-ctrl", ["-c", `enable name=${point},failinfo=${errno}`, "-f", control, String(pid)]);
    const exited = once(worker.child, "exit");
    worker.child.send("go");
    await worker.waitFor("an answer", () => (worker.acked() > 0 || worker.failed() ? true : undefined));
    assert.equal(worker.acked(), 0, "acknowledged though it is not durable");
    const failed = await worker.report("failed");
    await exited;
    assert.deepEqual([failed.code, failed.laterCode, worker.acked()], [code, code, 0], failed.message);
    assert.match(failed.message, what);
    const restored = await readBack(directory);
    assert.equal(restored.recovering, null);
    assert.deepEqual(restored.entries, stateAfter(restored.hardState.term).entries);
  });
}
