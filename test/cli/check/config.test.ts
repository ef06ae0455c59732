/**
 * `pointsman config check --witness`: the keys that this witness will need are tried before a failover needs them.
 */
import assert from "node:assert/strict";
import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type ConfigCheck, checkConfig } from "../../../src/cli/check/config.js";
import { formatProblem } from "../../../src/schema/problem.js";
import { directory, NAME_SERVER } from "./fixture.js";

const EXAMPLE = fileURLToPath(
  new URL("../../../../examples/two-sites-and-cloud-witness/pointsman.yaml", import.meta.url),
);
const SECRET = Buffer.from("0123456789abcdef0123456789abcdef").toString("base64");
const KEYGEN = `key "pointsman" {\n\talgorithm hmac-sha256;\n\tsecret "${SECRET}";\n};\n`;

/** Checks the example with a key file of that content; null: there is none. */
async function checkWith(
  key: string | null,
  witness: string | null = "w-a",
  mode = 0o600,
): Promise<ConfigCheck> {
  const [document, keyFile] = [join(directory, "pointsman.yaml"), join(directory, "tsig.key")];
  rmSync(keyFile, { force: true });
  if (key !== null) {
    writeFileSync(keyFile, key);
    chmodSync(keyFile, mode);
  }
  writeFileSync(
    document,
    readFileSync(EXAMPLE, "utf8")
      .replace("tls: {}", "tls: off")
      .replace("10.0.0.53:53", NAME_SERVER)
      .replaceAll("/etc/pointsman/tsig.key", keyFile),
  );
  return checkConfig(document, { probeRtt: false, ...(witness === null ? {} : { witness }) });
}

test("a key file that cannot work is an error that names the file, the place in the document and the remedy", async () => {
  for (const [key, code, words] of [
    [null, "secret_unreadable", /tsig\.key cannot be read \(ENOENT\).*run this check as that user/],
    [`secret ${SECRET}`, "secret_malformed", /tsig\.key does not hold a key; write its base64 text/],
    [KEYGEN + KEYGEN, "secret_malformed", /does not hold a key/],
  ] as const) {
    const { ok, errors } = await checkWith(key);
    assert.deepEqual([ok, errors.map((error) => error.code)], [false, [code]]);
    assert.match(errors.map(formatProblem).join(), words);
    assert.match(errors[0]?.path ?? "", /^groups\..+\.route\[0\]\.rfc2136\.key\.secretFile$/);
    assert.ok(!JSON.stringify(errors).includes(SECRET));
  }
});

test("the secret alone and the whole output of tsig-keygen are fine; without a witness no key is read", async () => {
  for (const key of [SECRET, KEYGEN]) assert.equal((await checkWith(key)).ok, true, key);
  assert.equal((await checkWith(null, null)).ok, true);
});

test("a key file that is open to all, or for root only, is a warning", async () => {
  const codesOf = async (mode: number): Promise<string[]> =>
    (await checkWith(SECRET, "w-a", mode)).warnings
      .map(({ code }) => code)
      .filter((code) => code.startsWith("secret"));
  assert.deepEqual(await codesOf(0o644), ["secret_file_open"]);
  assert.deepEqual(await codesOf(0o600), process.getuid?.() === 0 ? ["secret_unreadable"] : []);
});
