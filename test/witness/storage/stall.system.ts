/**
 * A disk that stalls without failing: the process goes on, says what it waits for and since when,
 * acknowledges nothing, and takes up again where it was.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { logIndex } from "../../../src/core/base/ids.js";
import { mountFrozenDisk } from "../../support/frozen-disk.js";
import { entries, entry, hardState, open, readBack, snapshotAt } from "./disk.js";

test("on a frozen disk nothing is acknowledged, and what is outstanding is reported; thawed, all goes on", async (t) => {
  const disk = mountFrozenDisk(t);
  if (disk === null) return;
  const directory = join(disk.path, "data");
  const first = await open(directory);
  await first.storage.append({ hardState: hardState(1, 1, 4), entries: entries(1, 5, 1) });
  // Reopened, so that no background write of the mirror is under way when the disk freezes.
  await first.storage.close();
  const { storage } = await open(directory);
  disk.freeze();
  const before = performance.now();
  const done: string[] = [];
  const note = (what: string) => (): void => void done.push(what);
  const work = [
    storage.append({ hardState: hardState(2, 2, 5), entries: [] }).then(note("vote")),
    storage.append({ hardState: null, entries: [entry(6, 2)] }).then(note("append")),
    storage.compact(snapshotAt(3, 1), logIndex(3)).then(note("compaction")),
  ];
  const after = performance.now();
  // The write starts before the stall is timed.
  await setImmediate();
  await setTimeout(600);
  const { outstanding, compactingSinceMs } = storage.stats;
  disk.thaw();
  assert.deepEqual(done, [], "acknowledged while nothing could be written");
  assert.ok(outstanding !== null && compactingSinceMs !== null);
  assert.equal(outstanding.kind, "append");
  assert.ok(outstanding.sinceMs >= before && outstanding.sinceMs <= after);
  await Promise.all(work);
  assert.deepEqual(done, ["vote", "append", "compaction"]);
  assert.equal(storage.stats.outstanding, null);
  assert.ok(storage.stats.slowestWriteMs > 500);
  await storage.close();
  const restored = await readBack(directory);
  assert.deepEqual([restored.recovering, restored.hardState], [null, hardState(2, 2, 5)]);
  assert.deepEqual([restored.base.index, restored.entries.length], [2, 4]);
});
