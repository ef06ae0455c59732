/**
 * The storage against the world: processes that are killed, and a directory that belongs to somebody else. Each
 * refusal has a code, names what it found, and says what to do. Failing disks are in world.system.ts.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeId, witnessId } from "../../../src/core/base/ids.js";
import { openStorage } from "../../../src/witness/storage/storage.js";
import { scaled } from "../../support/scale.js";
import { hardState, IDENTITY, open, privateDirectory, readBack } from "./disk.js";
import { startWorker } from "./start-worker.js";
import { stateAfter } from "./worker.js";

test("what a process acknowledged before kill -9 is there afterwards, every time", async (t) => {
  const directory = privateDirectory(t);
  let total = 0;
  for (let round = 0; round < scaled(10, 2); round++) {
    const worker = startWorker(t, "append", directory);
    await worker.waitFor("acknowledgements", () =>
      worker.acked() > total + 5 + round * 7 ? true : undefined,
    );
    const exited = once(worker.child, "exit");
    worker.child.kill("SIGKILL");
    await exited;
    const restored = await readBack(directory);
    assert.equal(restored.recovering, null, `round ${round}: a crash was called a loss`);
    assert.ok(restored.hardState.term >= worker.acked(), `round ${round}: ${worker.acked()} acknowledged`);
    const expected = stateAfter(restored.hardState.term);
    assert.deepEqual(restored.hardState, expected.hardState);
    assert.deepEqual(restored.entries, expected.entries);
    total = restored.hardState.term;
  }
  t.diagnostic(`${total} operations`);
});

test("a directory that another process uses is refused, until that process dies", async (t) => {
  const directory = privateDirectory(t);
  const worker = startWorker(t, "hold", directory);
  await worker.report("open");
  await assert.rejects(readBack(directory), {
    code: "STORAGE_IN_USE",
    message: /in use by another process; stop/,
  });
  // Also when LevelDB's own lock has gone with the log, as it does when a recovery replaces the log.
  renameSync(join(directory, "log"), join(directory, "log.moved"));
  cpSync(join(directory, "log.moved"), join(directory, "log"), { recursive: true });
  await assert.rejects(readBack(directory), { code: "STORAGE_IN_USE" });
  const exited = once(worker.child, "exit");
  worker.child.kill("SIGKILL");
  await exited;
  assert.equal((await readBack(directory)).recovering, null);
});

test("a directory that this process has open already is refused", async (t) => {
  const directory = privateDirectory(t);
  const { storage } = await open(directory);
  await assert.rejects(readBack(directory), { code: "STORAGE_IN_USE" });
  await storage.close();
  await readBack(directory);
});

test("a directory of another cluster or witness that took part is refused, naming both", async (t) => {
  const directory = privateDirectory(t);
  const { storage } = await open(directory);
  // Who it is to Raft is the first that a disk ever writes.
  await storage.adopt({ node: nodeId(1), bootstrap: [witnessId("w1")], founders: null });
  await storage.close();
  await assert.rejects(openStorage({ directory, identity: { ...IDENTITY, cluster: "other" } }), {
    code: "STORAGE_OTHER_CLUSTER",
    message: /cluster "acme".*"other".*;/,
  });
  await assert.rejects(openStorage({ directory, identity: { ...IDENTITY, witness: "w2" } }), {
    code: "STORAGE_OTHER_WITNESS",
    message: /witness "w1".*"w2".*;/,
  });
  // The refused openings gave the lock back and changed nothing.
  assert.equal((await readBack(directory)).fresh, false);
});

test("a directory that another witness or cluster never used is anybody's, as a new disk", async (t) => {
  const directory = privateDirectory(t);
  const first = await openStorage({ directory, identity: { ...IDENTITY, witness: "w2" } });
  await first.storage.close();
  const second = await openStorage({ directory, identity: { ...IDENTITY, cluster: "other" } });
  await second.storage.close();
  const restored = await readBack(directory);
  assert.equal(restored.fresh, true);
  assert.equal(new Set([first, second].map((each) => each.restored.diskId).concat(restored.diskId)).size, 3);
  assert.match(
    restored.notices.join(),
    /made for witness "w1" of cluster "other".*belongs to "w1" of "acme"/,
  );
  assert.deepEqual((await readBack(directory)).notices, []);
});

test("a directory without an adoption is refused to others when anything in it was written, or may have been", async (t) => {
  const other = { ...IDENTITY, witness: "w2" };
  // As former releases left it: a log, and no adoption.
  const used = privateDirectory(t);
  const { storage } = await open(used);
  await storage.append({ hardState: hardState(1, 1, 0), entries: [] });
  await storage.close();
  await assert.rejects(openStorage({ directory: used, identity: other }), { code: "STORAGE_OTHER_WITNESS" });
  const damaged = privateDirectory(t);
  await readBack(damaged);
  rmSync(join(damaged, "mirror.b"));
  await assert.rejects(openStorage({ directory: damaged, identity: other }), {
    code: "STORAGE_OTHER_WITNESS",
  });
});

test("a directory of a newer format is refused, not converted back", async (t) => {
  const directory = privateDirectory(t);
  await readBack(directory);
  const file = join(directory, "identity.json");
  writeFileSync(file, readFileSync(file, "utf8").replace('"format": 2', '"format": 3'));
  await assert.rejects(readBack(directory), {
    code: "STORAGE_NEWER_FORMAT",
    message: /format 3.*up to format 2: run/,
  });
});

test("a missing parent and a file in the place of the directory are told apart", async (t) => {
  const root = privateDirectory(t);
  await assert.rejects(readBack(join(root, "not-mounted", "data")), {
    code: "STORAGE_NO_PARENT",
    message: /not-mounted does not exist: create/,
  });
  writeFileSync(join(root, "file"), "");
  await assert.rejects(readBack(join(root, "file")), { code: "STORAGE_NOT_A_DIRECTORY" });
  await assert.rejects(readBack(join(root, "file", "data")), { code: "STORAGE_NOT_A_DIRECTORY" });
});

test("a creation that was interrupted anywhere is done over", async (t) => {
  const root = privateDirectory(t, "fast");
  const { diskId } = await readBack(join(root, "data"));
  // The identity file comes last, so this is a directory whose creation was cut off before it.
  rmSync(join(root, "data", "identity.json"));
  for (const lost of ["", "mirror.b", "mirror.a", "log/CURRENT", "log"]) {
    rmSync(join(root, "data", lost || "nothing"), { recursive: true, force: true });
    const restored = await readBack(join(root, "data"));
    assert.ok(restored.fresh && restored.diskId !== diskId, `without ${lost}`);
    rmSync(join(root, "data", "identity.json"));
  }
});
