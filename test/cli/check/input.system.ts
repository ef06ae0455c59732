/** `pointsman config check --witness`, run by root. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { block, directory, errorsWith, file } from "./fixture.js";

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
