/** The first witness's file, as people and tools save it. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { stringify } from "yaml";
import { updateFounderFile } from "../../../src/cli/setup/founder-file.js";
import { parseConfig } from "../../../src/config/config.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import { scratchDirectory } from "../../support/directories.js";

function cluster(...numbers: number[]): object {
  const entries = numbers.map((n) => [`w${n}`, { peer: `127.0.0.${n}:7100`, admin: `127.0.0.${n}:7101` }]);
  return {
    version: 1,
    cluster: "founded",
    sites: ["a", "b"],
    witnesses: Object.fromEntries(entries),
    groups: {},
  };
}

function parsed(text: string): ClusterConfig {
  const read = parseConfig(text, "pointsman.yaml", "start");
  return read.kind === "refused" ? assert.fail(JSON.stringify(read.errors)) : read.config;
}

test("the file learns the other witnesses however it was saved, and JSON stays JSON", async (t) => {
  const folder = scratchDirectory(t, "founder");
  const config = parsed(stringify(cluster(1, 2, 3)));
  const update = async (text: string): Promise<string> => {
    writeFileSync(`${folder}/pointsman.yaml`, text);
    await updateFounderFile(config, config.witnesses.slice(0, 2), `${folder}/ca`);
    const updated = readFileSync(`${folder}/pointsman.yaml`, "utf8");
    assert.deepEqual(parsed(updated).witnesses, config.witnesses);
    return updated;
  };
  const yaml = `# Ours.\n${stringify(cluster(1), { indent: 4 })}`;
  for (const text of [yaml.trim(), `\ufeff${yaml.replaceAll("\n", "\r\n")}`, `---\n${yaml}...\n`])
    assert.match(await update(text), /# Ours/);
  assert.equal(
    JSON.parse(await update(JSON.stringify(cluster(1), null, 2))).witnesses.w3.peer,
    "127.0.0.3:7100",
  );
});
