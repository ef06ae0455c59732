/** Files in a data directory are written by scripts, which outlive an agent that is killed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chownSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { DataDirectory } from "../../../src/kinds/databases/directory.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";

const NOBODY = 65_534;
const FILE = "postgresql.auto.conf";
const INSTALLATION = new URL("../../../src/kinds/databases/postgresql/installation.js", import.meta.url).href;

/** Prints the script's pid, and dies after sending it so many bytes. */
const DYING_AGENT = `
  import { subscribe } from "node:diagnostics_channel";
  import { writeSync } from "node:fs";
  import { Socket } from "node:net";
  import { Installation } from "${INSTALLATION}";
  const [, data, bytes] = process.argv;
  const files = new Installation({ data });
  await files.owner();
  subscribe("child_process", ({ process: script }) => {
    Socket.prototype.end = function (text) {
      writeSync(1, String(script.pid));
      this.write(text.slice(0, Number(bytes)), () => process.kill(process.pid, "SIGKILL"));
    };
  });
  await files.write("${FILE}", "work_mem = 8MB\\nport = 5433\\n");`;

function dataDirectory(t: TestContext) {
  const data = temporaryDirectory("directory");
  t.after(() => removeDirectory(data));
  if (process.getuid?.() === 0) chownSync(data, NOBODY, NOBODY);
  return data;
}

for (const bytes of [0, 15])
  test(`an agent that dies after sending ${bytes} bytes of a file leaves the old one`, async (t) => {
    const data = dataDirectory(t);
    writeFileSync(join(data, FILE), "port = 5433\n");
    const words = ["--input-type=module", "-e", DYING_AGENT, data, `${bytes}`];
    const { signal, stdout: pid, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
    assert.equal(signal, "SIGKILL", stderr);
    assert.match(pid, /^\d+$/);
    await until("the script ends", () => /^(Z|$)/.test(`${spawnSync("ps", ["-o", "stat=", pid]).stdout}`));
    assert.equal(readFileSync(join(data, FILE), "utf8"), "port = 5433\n");
  });

test("a script gets its input unchanged, and ends at its first failure", async (t) => {
  const files = new DataDirectory(dataDirectory(t), "nobody");
  for (const stdinText of ["", "\n\n", "-n %s \\n $(id) * 'ä’\r\n", "line\n".repeat(100_000)]) {
    await files.shell("writing", 'cat >"$1"', [FILE], { stdinText });
    assert.equal(await files.text(FILE), stdinText);
  }
  await assert.rejects(files.shell("writing", 'cat >/dev/full; rm "$1"', [FILE], { stdinText: "text" }));
  assert.notEqual(await files.text(FILE), null);
});
