/** Which saved handover states count for a new process. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { loadHandover, type SavedHandover, saveHandover } from "../../src/agent/handover-file.js";
import { logIndex } from "../../src/core/base/ids.js";
import { LEASE_DEFAULTS } from "../../src/core/model/agents/lease.js";
import { scratchDirectory } from "../support/directories.js";

const SAVED: SavedHandover = {
  host: { turn: 77, watchdog: null, bird: [{ socket: "/run/bird.ctl", protocol: "vip" }] },
  note: { heardIndex: logIndex(12), terms: LEASE_DEFAULTS.fast, groups: [] },
};

function saved(t: TestContext) {
  const dataDir = scratchDirectory(t, "note");
  const owner = { cluster: "acme", agent: "a-1", site: "a", dataDir };
  saveHandover(owner, SAVED);
  return { owner, path: join(dataDir, "handover.json") };
}

test("a handover state counts only for the process that took over its turn", (t) => {
  const { owner } = saved(t);
  assert.deepEqual(loadHandover(owner, 77), SAVED);
  assert.equal(loadHandover(owner, 78), null);
  assert.equal(loadHandover(owner, null), null);
});

test("a handover state of another cluster, agent, site, boot or format is ignored, and so is a damaged one", (t) => {
  const { owner, path } = saved(t);
  const text = readFileSync(path, "utf8");
  const others = ["cluster", "agent", "site", "boot", "format", "host", "note"].map((key) =>
    JSON.stringify({ ...JSON.parse(text), [key]: "other" }),
  );
  for (const other of [...others, text.slice(0, -9), "null", ""]) {
    writeFileSync(path, other);
    assert.equal(loadHandover(owner, 77), null, other);
  }
});
