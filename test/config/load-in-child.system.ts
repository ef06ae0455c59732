/** A file means the same when it is checked in a child process, whatever becomes of that process. */
import assert from "node:assert/strict";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { loadAgentConfig } from "../../src/config/agent-file.js";
import { loadConfig } from "../../src/config/config.js";
import { type ConfigFiles, loadInChild } from "../../src/config/load-in-child.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";

const EXAMPLES = fileURLToPath(new URL("../../../examples/", import.meta.url));
let directory = "";

before(async () => {
  directory = temporaryDirectory("child");
  // Neither is a value of JSON, and what is refused is reported with its value.
  await writeFile(join(directory, "odd.yaml"), "cluster: .nan\nversion: 123456789012345678901234567890\n");
});
after(() => removeDirectory(directory));

const files = [
  ["cluster", () => join(EXAMPLES, "three-sites/pointsman.yaml"), "accepted"],
  ["cluster", () => join(EXAMPLES, "agents/pointsman.yaml"), "accepted"],
  ["agent", () => join(EXAMPLES, "agents/agent-a.yaml"), "accepted"],
  ["cluster", () => join(directory, "odd.yaml"), "refused"],
  ["agent", () => join(directory, "absent.yaml"), "refused"],
] as const;

for (const [kind, path, verdict] of files) {
  test(`${path().split("/").slice(-2).join("/")} is ${verdict} in a child process, in the same words`, async () => {
    const loaded = await loadInChild(kind, path());
    assert.equal(loaded.kind, verdict);
    assert.deepEqual(loaded, await (kind === "cluster" ? loadConfig(path()) : loadAgentConfig(path())));
  });
}

/** What becomes of a document when that shell script stands for Node. */
async function loadBy(
  script: string,
  path: string,
  waitMs?: readonly number[],
): Promise<ConfigFiles["cluster"]> {
  const { execPath } = process;
  const instead = join(directory, "node");
  await writeFile(instead, `#!/bin/sh\n${script}\n`);
  await chmod(instead, 0o755);
  process.execPath = instead;
  try {
    return await loadInChild("cluster", path, waitMs);
  } finally {
    process.execPath = execPath;
  }
}

test("the answer is the reader's own, and not worked out here a second time", async () => {
  const script = `exec '${process.execPath}' "$1" "$2" name-of-the-reader.yaml`;
  const loaded = await loadBy(script, join(directory, "odd.yaml"));
  assert.ok(loaded.kind === "refused");
  assert.equal(loaded.errors[0]?.file, "name-of-the-reader.yaml");
});

const readers = [
  ["ends at once", "exit 1"],
  ["reads nothing and says nonsense", "echo listening"],
] as const;

for (const [what, script] of readers) {
  test(`a reader that ${what} keeps no witness from its document`, async () => {
    const loaded = await loadBy(script, join(EXAMPLES, "three-sites/pointsman.yaml"));
    assert.equal(loaded.kind, "accepted");
  });
}

const GOOD = join(EXAMPLES, "three-sites/pointsman.yaml");
const READ = `exec '${process.execPath}' "$@"`;

test("on a machine that does too much else a good document is read when it is tried with more time", async () => {
  const loaded = await loadBy(`sleep 1; ${READ}`, GOOD, [200, 90_000]);
  assert.equal(loaded.kind, "accepted");
});

test("a reader that somebody killed is started again", async () => {
  const killedOnce = `if mkdir "$0.ran" 2>/dev/null; then kill -KILL $$; fi; ${READ}`;
  assert.equal((await loadBy(killedOnce, GOOD)).kind, "accepted");
});

const refusals = [
  ["never speaks", "exec sleep 600", /within 0\.1 and 0\.2 s/],
  ["works for ever", "ulimit -S -t 1; while :; do :; done", /more than 60 s of CPU time/],
  ["uses up its memory", "kill -ABRT $$", /MiB of memory/],
] as const;

for (const [what, script, expected] of refusals) {
  test(`a document whose reader ${what} is refused, and does not keep this process busy`, async () => {
    const loaded = await loadBy(script, GOOD, what === "never speaks" ? [100, 200] : undefined);
    assert.ok(loaded.kind === "refused");
    assert.match(loaded.errors[0]?.message ?? "", expected);
  });
}
