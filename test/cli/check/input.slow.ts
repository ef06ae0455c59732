/** Files that reach the command through a shell's pipes, and in other encodings. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { GOOD } from "../../config/fixture.js";
import { MAIN, run } from "../command.js";
import { directory, file } from "./fixture.js";

const good = file("good.yaml", GOOD);

/** All that a shell command prints, in which `pointsman` is the command. */
function shell(line: string): Promise<string> {
  const script = `pointsman() { "${process.execPath}" "${MAIN}" "$@" 2>&1; }; ${line}`;
  return new Promise((resolve) =>
    execFile("sh", ["-c", script], { cwd: directory }, (_, out) => resolve(out)),
  );
}

test("reads a configuration from standard input and from a pipe, and prints the order of sites", async () => {
  const out = await shell(
    "cat good.yaml | pointsman config check -; cat good.yaml | pointsman config check /dev/fd/3 3<&0 </dev/null",
  );
  assert.equal(out.match(/^order of sites for shop: a, then b\n[\s\S]*?^ok /gm)?.length, 2, out);
});

test("refuses standard input that never ends", async () => {
  assert.match(await shell("pointsman config check - </dev/zero"), /is longer than 1048576 bytes/);
});

test("names the encoding of a scenario, and shows neither its escape sequences nor a key", async () => {
  const utf16 = file("utf16.txt", Buffer.from("\ufeffat 10s isolate a\r\n", "utf16le"));
  file("odd.txt", "\u001b]dGhpcy1pcy1hLW1hZGUtdXAta2V5LW9mLTMyYnl0ZXM=\n");
  const { stderr } = await run(["sim", "--config", good, "--scenario", utf16]);
  assert.match(stderr, /has zero bytes, so it probably is not UTF-8/);
  assert.match(
    await shell("pointsman sim --config good.yaml --scenario - < odd.txt"),
    /there is no verb \\u001b\]…;/,
  );
});
