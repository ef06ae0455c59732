/** What an agent keeps of the cluster's members between its runs. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { loadMembers, saveMembers } from "../../src/agent/members-file.js";
import { witnessId } from "../../src/core/base/ids.js";
import { scratchDirectory } from "../support/directories.js";

test("learned members outlast a restart, but not an edit of the agent's file, or damage", async (t) => {
  const dataDir = scratchDirectory(t, "members");
  const at = (address: string) => [{ witness: witnessId("w-c"), addresses: [address] }];
  const owner = { cluster: "shop", dataDir, witnesses: at("10.3.0.5:7400") };
  const members = { index: 7, witnesses: at("10.4.0.5:7400") };
  await saveMembers(owner, members);
  assert.deepEqual(await loadMembers(owner), members);
  assert.equal(await loadMembers({ ...owner, witnesses: at("10.5.0.5:7400") }), undefined);
  await writeFile(join(dataDir, "members.json"), "null");
  assert.equal(await loadMembers(owner), undefined);
});
