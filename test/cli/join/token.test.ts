/** The text of an invitation. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { newToken, pastedToken, readToken } from "../../../src/cli/join/token.js";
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

test("an invitation survives what mail and chat add to it, but not a lost character", () => {
  const token = newToken(generateKeyPairSync("ed25519").publicKey, "shop", 5000);
  const [head, tail] = [token.slice(0, 30), token.slice(30)];
  const quoted = ['""', "''", "``", "“”", "‘’", "«»", "<>", "()"].map(([open, close]) => [
    `${open}${token}${close}.`,
  ]);
  const wrapped = [
    [`> ${head}\r\n> > ${tail}`],
    [head, ">", tail],
    [`${head}\u200b\u00ad${tail},`],
    [`${head}=\n${tail}`],
  ];
  for (const words of [...quoted, ...wrapped]) assert.equal(pastedToken(words), token, words.join(" "));
  assert.throws(() => readToken(pastedToken([`"${head}`, `${tail.slice(1)}"`])), /altered or cut short/);
});
