/**
 * Files that released builds wrote, stored in `samples/`, open whole in this one: equal identity, log, state and
 * epochs.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { agentContents, backupContents, directoryContents } from "./contents.js";
import { THIS } from "./packages.js";
import { RELEASES } from "./released.js";

const SAMPLES = join(THIS, "test/upgrade/samples");
const archives = readdirSync(SAMPLES).filter((name) => name.endsWith(".tgz"));

test("the newest release has samples", () => {
  assert.ok(archives.includes(`${RELEASES["0.1.0"].commit.slice(0, 7)}.tgz`), "npm run upgrade:samples");
});

for (const archive of archives) {
  test(`what ${archive} holds opens whole`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "pointsman-samples-"));
    t.after(() => rmSync(directory, { recursive: true, force: true }));
    execFileSync("tar", ["-xzf", join(SAMPLES, archive), "-C", directory]);
    const at = (name: string): string => join(directory, name);
    const contents = JSON.parse(readFileSync(at("contents.json"), "utf8")) as Record<string, unknown>;
    assert.deepEqual(await directoryContents(THIS, at("witness")), contents["witness"]);
    assert.deepEqual(await directoryContents(THIS, at("restored")), contents["restored"]);
    assert.deepEqual(await agentContents(THIS, at("agent")), contents["agent"]);
    assert.deepEqual(await backupContents(THIS, at("state.pmbackup")), contents["backup"]);
    // And once more, after this build has had them in hand.
    assert.deepEqual(await directoryContents(THIS, at("witness")), contents["witness"]);
  });
}
