/** The text of an invitation. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { newToken, readToken } from "../../../src/cli/join/token.js";
import { redact } from "../../../src/io/log/redact.js";

test("no piece of a wrapped invitation looks like an option, and each is read and redacted", () => {
  const { publicKey } = generateKeyPairSync("ed25519");
  for (let count = 0; count < 100; count++) {
    const token = newToken(publicKey, "shop", 5000);
    assert.doesNotMatch(token, /-/);
    assert.equal(readToken(token).expiresWallMs, 5000);
    assert.equal(redact(`join ${token}`), "join [redacted]");
  }
});
