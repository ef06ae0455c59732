/**
 * Files as the command gets them: through pipes, in other encodings, and by mistake.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { checkConfig } from "../../../src/cli/check/config.js";
import { changed, GOOD } from "../../drivers/config/fixture.js";
import { MAIN } from "../command.js";

const directory = mkdtempSync(join(tmpdir(), "pointsman-input-"));
chmodSync(directory, 0o755);
after(() => rmSync(directory, { recursive: true }));

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}
file("good.yaml", GOOD);

/** All that a line of bash prints, in which `pointsman` is the command. */
function shell(line: string): Promise<string> {
  const script = `pointsman() { "${process.execPath}" "${MAIN}" "$@" 2>&1; }; ${line}`;
  return new Promise((resolve) =>
    execFile("bash", ["-c", script], { cwd: directory }, (_, out) => resolve(out)),
  );
}

describe("the command", { concurrency: 2 }, () => {
  test("reads a configuration from standard input and from a pipe, and prints the order of sites", async () => {
    const out = await shell(
      "cat good.yaml | pointsman config check -; pointsman config check <(cat good.yaml)",
    );
    assert.equal(out.match(/^order of sites for shop: a, then b\n[\s\S]*?^ok /gm)?.length, 2, out);
  });

  test("refuses standard input that never ends", async () => {
    assert.match(await shell("yes | pointsman config check -"), /is longer than 1048576 bytes/);
  });

  test("refuses 40,000 unknown keys on one screen", async () => {
    file(
      "stray.json",
      JSON.stringify(Object.fromEntries(Array.from({ length: 40_000 }, (_, at) => [`k${at}`, 1]))),
    );
    const out = await shell("pointsman config check stray.json");
    assert.match(out, /39995 more problems/);
    assert.ok(out.split("\n").length < 15 && out.length < 24 * 80, out);
  });

  test("names the encoding of a scenario, and shows neither its escape sequences nor a key", async () => {
    file("utf16.txt", Buffer.from("\ufeffat 10s isolate a\r\n", "utf16le"));
    file("odd.txt", "\u001b]dGhpcy1pcy1hLW1hZGUtdXAta2V5LW9mLTMyYnl0ZXM=\n");
    const out = await shell(
      "for f in utf16.txt -; do pointsman sim --config good.yaml --scenario $f < odd.txt; done",
    );
    assert.match(out, /has zero bytes, so it probably is not UTF-8.*\n.*there is no verb \\u001b\]…;/);
  });

  test("prints the JSON Schema", async () => {
    assert.ok("groups" in JSON.parse(await shell("pointsman config schema")).properties);
  });
});

describe("config check --witness", () => {
  const block = (name: string, algorithm: string): string =>
    `key "${name}" {\n\talgorithm ${algorithm};\n\tsecret "${Buffer.alloc(32, 7).toString("base64")}";\n};\n`;
  const errorsWith = async (key: string, user = "root"): Promise<string> => {
    const path = file("keyed.yaml", changed(["/etc/pointsman/tsig.key", key]));
    const { errors } = await checkConfig(path, { witness: "w-a", probeRtt: false, user });
    return errors.map(({ message }) => message).join("\n");
  };

  test("takes all that tsig-keygen prints, unless it is another key than the configuration names", async () => {
    assert.equal(await errorsWith(file("k", block("pointsman", "hmac-sha256"))), "");
    assert.match(
      await errorsWith(file("k", block("tsig-key", "hmac-sha256"))),
      /holds the key tsig-key .* names pointsman/,
    );
    assert.match(await errorsWith(file("k", block("pointsman", "hmac-sha512"))), /hmac-sha512.*hmac-sha256/);
  });

  test("as root tries the key as the witness's user", {
    skip: process.getuid?.() !== 0 && "needs root",
  }, async () => {
    mkdirSync(join(directory, "keys"), 0o700);
    const key = file("keys/k", block("pointsman", "hmac-sha256"));
    chmodSync(key, 0o644);
    assert.match(await errorsWith(key, "nobody"), /cannot be read by the user nobody/);
    chmodSync(join(directory, "keys"), 0o755);
    assert.equal(await errorsWith(key, "nobody"), "");
  });
});
