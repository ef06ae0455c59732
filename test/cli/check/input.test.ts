/**
 * Files as the command gets them: through pipes, in other encodings, and by mistake.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, test } from "node:test";
import { GOOD } from "../../drivers/config/fixture.js";
import { MAIN, run } from "../command.js";
import { block, directory, errorsWith, file } from "./fixture.js";

const good = file("good.yaml", GOOD);

/** All that a shell command prints, in which `pointsman` is the command. */
function shell(line: string): Promise<string> {
  const script = `pointsman() { "${process.execPath}" "${MAIN}" "$@" 2>&1; }; ${line}`;
  return new Promise((resolve) =>
    execFile("sh", ["-c", script], { cwd: directory }, (_, out) => resolve(out)),
  );
}

describe("the command", () => {
  test("reads a configuration from standard input and from a pipe, and prints the order of sites", async () => {
    const out = await shell(
      "cat good.yaml | pointsman config check -; cat good.yaml | pointsman config check /dev/fd/3 3<&0 </dev/null",
    );
    assert.equal(out.match(/^order of sites for shop: a, then b\n[\s\S]*?^ok /gm)?.length, 2, out);
  });

  test("refuses standard input that never ends", async () => {
    assert.match(await shell("pointsman config check - </dev/zero"), /is longer than 1048576 bytes/);
  });

  test("refuses 4,000 unknown keys on one screen", async () => {
    const stray = file(
      "stray.json",
      JSON.stringify(Object.fromEntries(Array.from({ length: 4000 }, (_, at) => [`k${at}`, 1]))),
    );
    const { stdout, stderr } = await run(["config", "check", stray]);
    const out = (stdout + stderr).replaceAll(`${directory}/`, "");
    assert.match(out, /3995 more problems/);
    assert.ok(out.split("\n").length < 15 && out.length < 24 * 80, out);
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

  test("prints the JSON Schema", async () => {
    assert.ok("groups" in JSON.parse((await run(["config", "schema"])).stdout).properties);
  });
});

describe("config check --witness", () => {
  test("takes all that tsig-keygen prints, unless it is another key than the configuration names", async () => {
    assert.equal(await errorsWith(file("k", block("pointsman", "hmac-sha256"))), "");
    assert.match(
      await errorsWith(file("k", block("tsig-key", "hmac-sha256"))),
      /holds the key tsig-key .* names pointsman/,
    );
    assert.match(await errorsWith(file("k", block("pointsman", "hmac-sha512"))), /hmac-sha512.*hmac-sha256/);
  });
});
