/** Redis's configuration file, as people and the server write it. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { readSettings } from "../../../src/kinds/databases/redis/config-file.js";
import { scratchDirectory } from "../../support/directories.js";

test("a password is read as the server reads it", async (t) => {
  const file = `${scratchDirectory(t, "redis")}/redis.conf`;
  for (const [written, password] of [
    ["s#same\r\n", "s#same"],
    [String.raw`"a \"b\" \\x41"`, String.raw`a "b" \x41`],
    // CONFIG REWRITE writes it like this.
    [String.raw`"s\xc3\xa9same\t"`, "sésame\t"],
    [String.raw`'it\'s \n'`, String.raw`it's \n`],
  ]) {
    writeFileSync(file, `requirepass ${written}`);
    assert.equal((await readSettings(file))["requirepass"], password);
  }
});
