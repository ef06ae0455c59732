/** What a file means when it leaves out `tls` or `fence`. */

import assert from "node:assert/strict";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { markNewData, withTlsDefault } from "../../src/agent/tls-default.js";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { groupsLackingFence, withDefaultsInForce, withTlsInForce } from "../../src/config/inherit.js";
import { allTargets } from "../../src/core/model/config.js";
import { runningRefusal } from "../../src/witness/config/validate.js";
import { temporaryDirectory } from "../support/directories.js";
import { accept, changed, GOOD, refuse } from "./fixture.js";

const PLAIN = `${GOOD}tls: off\n`;

test("TLS is required unless the file says off, or every address is loopback", () => {
  assert.equal(accept(GOOD).config.tls?.mode, "require");
  assert.equal(accept(PLAIN).config.tls, undefined);
  const local = GOOD.replaceAll(/10\.(\d\.\d\.5:740)/g, "127.$1");
  assert.equal(accept(local).config.tls, undefined);
  assert.equal(accept(local.replace("admin: 127.3.0.5", "admin: 10.3.0.5")).config.tls?.mode, "require");
  assert.match(refuse(`${GOOD}tls: false\n`)[0]?.remedy ?? "", /off/);
});

test("a text that a cluster without TLS runs on keeps that meaning, and its hash", () => {
  const read = parseConfig(GOOD, "");
  assert.ok(read.kind === "accepted");
  assert.equal(withTlsInForce(read, accept(PLAIN).config).hash, accept(PLAIN).hash);
});

test("only a check without a timeout accepts late answers, and not before its cluster has had a change", () => {
  const lateOf = (text: string) => allTargets(accept(text).config)[0]?.target.lateMs;
  assert.deepEqual([lateOf(GOOD), lateOf(`${GOOD}probes: { timeout: 500ms }\n`)], [5000, undefined]);
  const read = parseConfig(GOOD, "");
  assert.ok(read.kind === "accepted");
  const former = accept(`${GOOD}probes: { timeout: 500ms }\n`);
  assert.equal(withDefaultsInForce(read, former.config).hash, former.hash);
  assert.equal(withDefaultsInForce(read, read.config).hash, read.hash);
});

test("a running cluster cannot skip `prefer`, in either direction", () => {
  const [off, prefer, on] = [PLAIN, `${GOOD}tls: { mode: prefer }\n`, GOOD].map(
    (text) => accept(text).config,
  );
  assert.ok(off && prefer && on);
  assert.match(runningRefusal(off, on) ?? "", /mode: prefer.*`tls: off`/);
  assert.match(runningRefusal(on, off) ?? "", /mode: prefer/);
  assert.deepEqual([runningRefusal(off, prefer), runningRefusal(prefer, on)], [null, null]);
});

test("a file must state `fence`, which only a start and a command's edit may go on lacking", () => {
  const text = changed(["    fence: none\n", ""]);
  assert.deepEqual(
    refuse(text).map(({ code, path }) => [code, path]),
    [["missing", "groups.shop.fence"]],
  );
  for (const use of ["start", "edit"] as const) {
    const read = parseConfig(text, "", use);
    assert.ok(read.kind === "accepted");
    assert.deepEqual([groupsLackingFence(read), read.hash], [["shop"], accept(GOOD).hash]);
  }
});

test("an agent requires TLS by default, also at later starts, unless its data is from before that default", async () => {
  const agent = (witness: string, more = "") => {
    const data = join(temporaryDirectory("tls-default"), "data");
    mkdirSync(data);
    const text = `cluster: c\nsite: a\ndata: ${data}\nwitnesses: { w: ${witness}:7400 }\ngroups: { shop: { ports: { tcp: 80, allow: witnesses } } }\n${more}`;
    const read = parseAgentConfig(text, "agent.yaml");
    assert.ok(read.kind === "accepted", JSON.stringify(read));
    return read.config;
  };
  const modeOf = async (config: ReturnType<typeof agent>) => (await withTlsDefault(config)).tls?.mode;
  const [fresh, earlier] = [agent("10.1.0.5"), agent("10.1.0.5")];
  assert.equal(await modeOf(fresh), "require");
  await markNewData(fresh);
  for (const { dataDir } of [fresh, earlier]) writeFileSync(join(dataDir, "epochs.json"), "{}");
  await markNewData(earlier);
  assert.deepEqual([await modeOf(fresh), await modeOf(earlier)], ["require", "prefer"]);
  renameSync(join(earlier.dataDir, "epochs.json"), join(earlier.dataDir, "epochs.json.old"));
  assert.equal(await modeOf(earlier), "prefer", "after the steps of a restore");
  assert.equal(await modeOf(agent("127.0.0.1")), "prefer");
  assert.equal(await modeOf(agent("127.0.0.1", "listen: 10.1.0.10:7404")), "require");
  assert.equal(await modeOf(agent("10.1.0.5", "tls: off")), "prefer");
});
