/** The mark of an unfinished `join`. host/systemd/services.slow.ts boots with it. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { EpochFile } from "../../src/agent/epoch-file.js";
import { joiningPath } from "../../src/agent/host/systemd/service-deadline.js";
import { markJoining } from "../../src/agent/joining.js";
import { epoch } from "../../src/core/base/ids.js";
import { scratchDirectory } from "../support/directories.js";

test("only an observed group that the agent has never recorded is marked", async (t) => {
  const dataDir = join(scratchDirectory(t, "joining"), "data");
  const config = { cluster: "c", agent: "a", dataDir, groups: [{ group: "shop" }] };
  const isMarked = (): boolean => existsSync(joiningPath(dataDir, "shop"));
  for (const isObserved of [true, false, true])
    assert.deepEqual([await markJoining(config, "shop", isObserved), isMarked()], [isObserved, isObserved]);
  const { file } = await EpochFile.open(dataDir, config);
  assert.ok(isMarked(), "an agent that has heard from nobody keeps it");
  await file.write({ shop: { seen: epoch(1), own: epoch(0), ungated: false } });
  assert.ok(!isMarked());
  assert.deepEqual([await markJoining(config, "shop", true), isMarked()], [false, false]);
});
