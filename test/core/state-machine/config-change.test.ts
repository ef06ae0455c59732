/** Changes that people apply: who may, what is kept of them, and the records that they make outdated. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, nodeId, term } from "../../../src/core/base/ids.js";
import { CONFIG_TEXTS_MAX, CONFIG_VERSIONS_MAX } from "../../../src/core/model/config-change.js";
import type { Command } from "../../../src/core/model/log/command.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import { restoredState } from "../../../src/core/state-machine/restore.js";
import { config, group, LEADER, type Log, started } from "../model/fixture.js";

function adopted(): Log {
  const log = started();
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: [1, 2, 3].map(nodeId) });
  log.must({ kind: "config_adopt", source: "cluster", version: 1, text: "one", by: "ann", reason: "" });
  return log;
}

function change(version: number, text = "text"): Command {
  const document = config([group()], { version });
  return {
    kind: "configure",
    config: document,
    hash: `h${version}`,
    change: { by: "ann", reason: "why", text, summary: [] },
  };
}

test("a change counts only for the version that it was made for, and a file not at all", () => {
  const log = adopted();
  assert.match(log.push(change(3)).reason, /made for version 2, but version 1 is in force/);
  assert.match(
    log.push({ kind: "configure", config: config([group()], { version: 9 }), hash: "" }).reason,
    /no longer comes from files/,
  );
  log.must(change(2));
  assert.match(log.push(change(2)).reason, /version 2 is in force, from ann/);
  log.must({ kind: "config_adopt", source: "files", version: 2, text: "", by: "ann", reason: "" });
  assert.match(log.push(change(3)).reason, /has not stored its founding file/);
});

test("only the last versions are kept, and fewer of large documents", () => {
  const log = adopted();
  const kept = () => log.state.configVersions?.map(({ version }) => version) ?? [];
  for (let version = 2; version <= 30; version++) log.must(change(version));
  assert.deepEqual([kept().length, kept().at(-1)], [CONFIG_VERSIONS_MAX, 30]);
  for (const version of [31, 32, 33]) log.must(change(version, "x".repeat(CONFIG_TEXTS_MAX / 2)));
  assert.deepEqual(kept(), [32, 33]);
});

test("a restored cluster runs by files, since it begins with one", () => {
  const restored = restoredState(adopted().state, {
    config: config([group()]),
    nodes: [4, 5, 6].map(nodeId),
    nextNode: nodeId(7),
    index: logIndex(1000),
    term: term(9),
    by: LEADER,
    wallMs: 0,
    skippedEpochs: 10,
    what: "restored",
  });
  assert.equal(restored.configSource, undefined);
});

test("records of a group that never had a primary are left to its first switch", () => {
  assert.equal(adopted().push({ kind: "records_begin", group: "shop", epoch: epoch(1) }).accepted, false);
});
