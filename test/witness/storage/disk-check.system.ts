/** The check of an idle witness's disk, on small file systems of its own. Needs root. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, statfsSync } from "node:fs";
import { type FileHandle, open as openFile } from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { logIndex } from "../../../src/core/base/ids.js";
import type { Storage } from "../../../src/witness/storage/storage.js";
import { mountSmallDisk, type SmallDisk } from "../../support/small-disk.js";
import { entry, hardState, open, snapshotAt } from "./disk.js";

const MIB = 1 << 20;

interface Scene {
  readonly t: TestContext;
  readonly disk: SmallDisk;
  readonly directory: string;
  readonly storage: Storage;
}

function onDisk(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, async (t) => {
    const disk = mountSmallDisk(t, "64m,nr_inodes=200");
    if (disk === null) return;
    const directory = join(disk.path, "data");
    const { storage } = await open(directory);
    try {
      const names = readdirSync(directory, { recursive: true });
      assert.equal(await storage.check(), null);
      assert.deepEqual(readdirSync(directory, { recursive: true }), names, "it leaves no file behind");
      await body({ t, disk, directory, storage });
    } finally {
      await storage.close();
    }
  });
}

async function writeLogAndSnapshot(storage: Storage): Promise<void> {
  await storage.append({ hardState: hardState(1, 1, 1), entries: [entry(1, 1, "x".repeat(MIB))] });
  await storage.compact(snapshotAt(1, 1), logIndex(2));
}

function usedBytes({ path }: SmallDisk): number {
  const { blocks, bfree, bsize } = statfsSync(path);
  return (blocks - bfree) * bsize;
}

onDisk("a full disk is reported, and still takes the report", async ({ disk, directory, storage }) => {
  disk.fill(0);
  const fault = `is almost full: free space in ${directory}`;
  assert.equal(await storage.check(), fault);
  await writeLogAndSnapshot(storage);
  assert.equal(await storage.check(), fault);
  disk.free();
  const before = usedBytes(disk);
  assert.equal(await storage.check(), null);
  assert.equal(usedBytes(disk) - before, 4 * MIB, "the reserve is back");
  await storage.close();
  assert.ok(usedBytes(disk) < before + MIB, "and is released at the end");
});

onDisk("free space that hovers at a threshold does not flap", async ({ disk, storage }) => {
  const isFine: boolean[] = [];
  for (const free of [17, 15, 17, 31, 33, 31]) {
    disk.free();
    disk.fill(free * MIB);
    const first = await storage.check();
    assert.equal(await storage.check(), first);
    isFine.push(first === null);
  }
  assert.deepEqual(isFine, [true, false, false, false, true, true]);
});

onDisk("a large state needs room for its next snapshot", async ({ disk, storage }) => {
  await storage.append({
    hardState: hardState(1, 1, 1),
    entries: [],
    snapshot: snapshotAt(1, 1, 800, 10_000),
  });
  disk.fill(20 * MIB);
  assert.match(String(await storage.check()), /^is almost full/);
});

onDisk("a disk without inodes is reported, and still takes a snapshot", async ({ disk, storage }) => {
  const many = join(disk.path, "many");
  mkdirSync(many);
  spawnSync("sh", ["-c", "touch $(seq 200)"], { cwd: many });
  assert.match(String(await storage.check()), /^is almost out of inodes/);
  await writeLogAndSnapshot(storage);
  assert.match(String(await storage.check()), /^is almost out of inodes/);
  rmSync(many, { recursive: true });
  assert.equal(await storage.check(), null);
});

onDisk("an exhausted quota is reported until the reserve fits again", async ({ t, disk, storage }) => {
  // Many kernels are built without quotas, so Node's write is made to fail as it would under one.
  const handle = await openFile(disk.path);
  await handle.close();
  const { writeFile } = handle;
  let quota = usedBytes(disk);
  t.mock.method(Object.getPrototypeOf(handle), "writeFile", function (this: FileHandle, bytes: Buffer) {
    return usedBytes(disk) + bytes.length > quota
      ? Promise.reject(Object.assign(new Error("quota"), { errno: -constants.errno.EDQUOT }))
      : writeFile.call(this, bytes);
  });
  for (let round = 0; round < 3; round++, quota += MIB) {
    assert.match(String(await storage.check()), /^is full or over quota/);
    assert.ok(quota - usedBytes(disk) >= 4 * MIB);
  }
  quota += 2 * MIB;
  assert.equal(await storage.check(), null);
});

onDisk("a read-only directory is reported", async ({ directory, storage }) => {
  execFileSync("mount", ["--bind", "-o", "ro", directory, directory]);
  assert.match(String(await storage.check()), /^is read-only/);
  execFileSync("umount", [directory]);
  assert.equal(await storage.check(), null);
});

for (const part of [".", "log", "snapshots", "identity.json"])
  onDisk(`the removal of data/${part} is reported`, async ({ directory, storage }) => {
    rmSync(join(directory, part), { recursive: true });
    assert.match(String(await storage.check()), /^has lost /);
  });
