/**
 * `npm run upgrade:samples`: makes `samples/COMMIT.tgz` from the released build (released.ts), once for
 * each release. Three of its witnesses switch a group over, hold another one, and stop; its own command takes a backup
 * and restores it. Beside the files lies what the release itself reads out of them (`contents.json`).
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { epoch } from "../../src/core/base/ids.js";
import type * as epochFiles from "../../src/drivers/storage/epoch-file.js";
import { withCluster } from "../e2e/cluster.js";
import { command } from "../e2e/command.js";
import { GROUP, ZONE } from "../e2e/document.js";
import { builtIn, LOOPBACK } from "../e2e/machine.js";
import { agentContents, backupContents, directoryContents } from "./contents.js";
import { moduleOf } from "./contract.js";
import { THIS } from "./packages.js";
import { installReleased, RELEASES } from "./released.js";

const released = installReleased(RELEASES["0.1.0"]);
const directory = mkdtempSync(join(tmpdir(), "pointsman-samples-"));
const copy = mkdtempSync(join(tmpdir(), "pointsman-samples-"));
const at = (name: string): string => join(directory, name);
const machine = builtIn(LOOPBACK, () => released.root);
const group = { route: [{ embedded: ZONE }], stability: "300ms", holdDown: "0s" };
const options = {
  machines: { "w-a": machine, "w-b": machine, "w-c": machine },
  serviceMachines: { a: LOOPBACK, b: LOOPBACK },
  embeddedDns: true,
  groups: { [GROUP]: group, files: group },
  names: { files: `files.${ZONE}` },
};

async function run(...words: readonly string[]): Promise<void> {
  const { exit, stderr } = await command(words, { script: join(released.root, "dist/src/cli/main.js") });
  assert.equal(exit, 0, stderr);
}

try {
  await withCluster(options, async (cluster) => {
    const leader = await cluster.leader();
    await cluster.settled(leader, "a");
    await cluster.calm(leader);
    await cluster.switchover(leader, "b", "a sample");
    await cluster.settled(leader, "b");
    const { admin } = cluster.place(leader);
    await run("hold", "files", "--reason", "a sample", "--by", "anna", "-a", admin);
    await run("backup", "--out", at("state.pmbackup"), "-a", admin);
    for (const { id, data } of cluster.witnesses) {
      await cluster.stop(id);
      if (id === leader) cpSync(data, at("witness"), { recursive: true });
    }
    const document = parse(readFileSync(cluster.configFile, "utf8")) as object;
    const anew = join(cluster.directory, "anew.yaml");
    writeFileSync(anew, stringify({ ...document, cluster: "e2e-anew", version: 2 }));
    const words = [
      "--from",
      at("state.pmbackup"),
      "--config",
      anew,
      "--witness",
      "w-a",
      "--data",
      at("restored"),
    ];
    await run("restore", ...words);
  });
  mkdirSync(at("agent"));
  const { EpochFile } = await moduleOf<typeof epochFiles>(released.root, "drivers/storage/epoch-file.js");
  const { file } = await EpochFile.open(at("agent"), { cluster: "e2e", agent: "a" });
  await file.write({ [GROUP]: { seen: epoch(7), own: epoch(6) }, files: { seen: epoch(2), own: epoch(0) } });
  // Each is read from a copy: reading may write.
  cpSync(directory, copy, { recursive: true });
  const contents = {
    witness: await directoryContents(released.root, join(copy, "witness")),
    restored: await directoryContents(released.root, join(copy, "restored")),
    agent: await agentContents(released.root, join(copy, "agent")),
    backup: await backupContents(released.root, join(copy, "state.pmbackup")),
  };
  writeFileSync(at("contents.json"), JSON.stringify(contents));
  const archive = join(THIS, "test/upgrade/samples", `${RELEASES["0.1.0"].commit.slice(0, 7)}.tgz`);
  execFileSync("tar", ["--owner=0", "--group=0", "-czf", archive, "-C", directory, "."]);
  console.log(archive);
} finally {
  for (const each of [directory, copy]) rmSync(each, { recursive: true, force: true });
}
