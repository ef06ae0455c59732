/** The shells that wait for a data directory's brief scripts: each may be busy, frozen or killed, as may the agent. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { DataDirectory } from "../../../src/kinds/databases/directory.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";
import { watchSpawns } from "./spawns.fixture.js";

const NOBODY = 65_534;
const IS_ROOT = process.getuid?.() === 0;
const DIRECTORY = new URL("../../../src/kinds/databases/directory.js", import.meta.url).href;
/** Prints `kept` only in a kept shell, whose `$0` is not the directory. */
const WHICH = '[ "$0" != sh ] || echo kept';

function giveAway(path: string): string {
  if (IS_ROOT) chownSync(path, NOBODY, NOBODY);
  return path;
}

function dataDirectory(t: TestContext): string {
  const top = giveAway(temporaryDirectory("kept"));
  t.after(() => removeDirectory(top));
  chmodSync(top, 0o755);
  const data = join(top, "it's data");
  mkdirSync(data);
  return giveAway(data);
}

function hasEnded(pid: number | string): boolean {
  return /^(Z|$)/.test(`${spawnSync("ps", ["-o", "stat=", `${pid}`]).stdout}`);
}

/** On a busy machine a shell may respond too late, so this repeats the script until a kept one has run it. */
function inKeptShell(files: DataDirectory, script: string, stdinText = ""): Promise<string> {
  return until("a kept shell runs the script", async () => {
    const output = await files.briefShell("testing", `${WHICH}; ${script}`, [], stdinText);
    return output.startsWith("kept") && output.slice("kept\n".length);
  });
}

async function withShells(t: TestContext): Promise<{ files: DataDirectory; shells: () => number[] }> {
  const files = new DataDirectory(dataDirectory(t), "nobody");
  await files.owner();
  const spawned = watchSpawns(t);
  t.after(() => files.close());
  files.keepShells();
  await inKeptShell(files, ":");
  const shells = (): number[] =>
    spawned.flatMap(({ pid, spawnfile }) => (spawnfile === "/bin/sh" && pid && !hasEnded(pid) ? pid : []));
  return { files, shells };
}

test("a script gets its input unchanged, leaves nothing behind, and ends at its first failure", async (t) => {
  const { files } = await withShells(t);
  const texts = ["\n\n", "-n %s \\n $(id) * 'äÁň’\r\n", "')\necho end-of-answer\n", "line\n".repeat(100_000)];
  for (const text of texts) {
    await inKeptShell(files, "cat >file", text);
    assert.equal(await files.text("file"), text);
  }
  assert.equal(await files.briefShell("testing", 'printf "%s|" "$@"', ["a b", "", "'"]), "a b||'|");
  await inKeptShell(files, "left=1; cd /; cat");
  for (let turn = 0; turn < 3; turn++) assert.equal(await inKeptShell(files, 'ls; echo "$left"'), "file");
  for (const text of ["", "text"])
    await assert.rejects(
      files.briefShell("writing", "echo 1 | cat >/dev/full; rm file", [], text),
      /writing failed: .*No space left/,
    );
  assert.notEqual(await files.text("file"), null);
});

test("a script has only the owner's rights", { skip: !IS_ROOT && "needs root" }, async (t) => {
  const { files } = await withShells(t);
  const secret = files.path("../secret");
  writeFileSync(secret, "root's", { mode: 0o600 });
  symlinkSync(secret, files.path("link"));
  await inKeptShell(files, "! echo changed >link; echo >file");
  assert.equal(readFileSync(secret, "utf8"), "root's");
  const { uid, mode } = statSync(files.path("file"));
  assert.deepEqual([uid, mode & 0o777], [NOBODY, 0o640]);
  chownSync(files.path(), 1, NOBODY);
  assert.equal(await files.briefShell("testing", "id -u"), "1");
});

test("a script runs in the directory that is there now", async (t) => {
  const { files } = await withShells(t);
  renameSync(files.path(), `${files.path()}.old`);
  await assert.rejects(files.briefShell("testing", "echo >file"), /testing failed: .*cd/);
  mkdirSync(files.path());
  giveAway(files.path());
  await inKeptShell(files, "echo new >file");
  assert.equal(await files.text("file"), "new\n");
});

for (const signal of ["SIGSTOP", "SIGKILL"] as const)
  test(`a script runs once, although all shells have got ${signal}`, async (t) => {
    const { files, shells } = await withShells(t);
    const pids = shells();
    assert.notDeepEqual(pids, []);
    for (const pid of pids) process.kill(pid, signal);
    await files.briefShell("testing", "echo ran >>file");
    await inKeptShell(files, ":");
    assert.ok(pids.every(hasEnded));
    assert.equal(await files.text("file"), "ran\n");
  });

test("scripts that hang hold up no other, and `close` lets them finish", async (t) => {
  const { files, shells } = await withShells(t);
  const hanging = [0, 1, 2, 3].map((at) =>
    files.briefShell("waiting", `echo >${at}; until [ -e go ]; do sleep 0.02; done; echo ${at}`),
  );
  await until("all have begun", () => hanging.every((_, at) => existsSync(files.path(`${at}`))));
  files.close();
  await files.briefShell("testing", "echo >go");
  assert.deepEqual(await Promise.all(hanging), ["0", "1", "2", "3"]);
  files.keepShells();
  await until("the shells end", () => shells().length === 0);
});

test("a script whose shell is killed fails, but only once it can change nothing more", async (t) => {
  const { files } = await withShells(t);
  const script = '[ "$0" = sh ] || exit 0; kill -KILL $$; sleep 0.3; echo ran >>file';
  const error = await until("a kept shell runs the script", () =>
    files.briefShell("testing", script).then(
      () => null,
      (thrown: Error) => thrown,
    ),
  );
  assert.match(error.message, /testing failed: its shell has ended/);
  assert.equal(await files.text("file"), "ran\n");
});

/** Prints the pid of the shell, and dies after sending it the script up to the given text. */
const DYING_AGENT = `
  import { subscribe } from "node:diagnostics_channel";
  import { writeSync } from "node:fs";
  import { Socket } from "node:net";
  import { DataDirectory } from "${DIRECTORY}";
  const [, data, last] = process.argv;
  const files = new DataDirectory(data, "nobody");
  await files.owner();
  const children = [];
  subscribe("child_process", ({ process: child }) => children.push(child));
  const { write } = Socket.prototype;
  Socket.prototype.write = function (text) {
    if (!text.includes("cat >file")) return write.call(this, text);
    writeSync(1, String(children.find(({ stdin }) => stdin === this).pid));
    write.call(this, text.slice(0, text.indexOf(last) + last.length), () => process.kill(process.pid, "SIGKILL"));
  };
  files.keepShells();
  for (;;) await files.briefShell("writing", '[ "$0" = sh ] || exit 0; cat >file; echo >done', [], "new\\ntext\\n");`;

for (const last of ["'new\n", "cat >file;", "echo >done\n}\n"])
  test(`an agent that dies after sending a script up to ${JSON.stringify(last)} changes nothing`, async (t) => {
    const data = dataDirectory(t);
    writeFileSync(join(data, "file"), "old");
    giveAway(join(data, "file"));
    const words = ["--input-type=module", "-e", DYING_AGENT, data, last];
    const { signal, stdout: pid, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
    assert.equal(signal, "SIGKILL", stderr);
    assert.match(pid, /^\d+$/);
    await until("the shell ends", () => hasEnded(pid));
    assert.deepEqual(
      [readFileSync(join(data, "file"), "utf8"), existsSync(join(data, "done"))],
      ["old", false],
    );
  });
