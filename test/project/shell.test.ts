/** The product's shell scripts must mean the same with GNU's coreutils and with the Rust ones of Ubuntu 26.04. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const SOURCE = fileURLToPath(new URL("../../../src", import.meta.url));
/** `sync` where a command begins. In a sentence, "with" follows it. */
const PLAIN_SYNC = /(?:^\s*|[;&|{] |["'`]|\b(?:exec|then|else|do) )sync(?:;| (?!-[df] |with |= ))/;

// The Rust version ignores the names after a plain `sync`, and waits for every disk, even a dead NFS mount.
test("every `sync` in a script has -d or -f, so that it flushes only what it names", () => {
  for (const line of ["mv a b; sync .", "find . -exec sync {} +", "'sync \"$1\"'", "a && sync; b"])
    assert.match(line, PLAIN_SYNC);
  const found = readdirSync(SOURCE, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .flatMap((name) =>
      readFileSync(join(SOURCE, name), "utf8")
        .split("\n")
        .flatMap((line, at) =>
          PLAIN_SYNC.test(line) && !/^\s*(\/\/|\/?\*)/.test(line) ? `${name}:${at + 1}` : [],
        ),
    );
  assert.deepEqual(found, []);
});
