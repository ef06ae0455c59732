/** Counting the end of an append-only file, wherever its pieces and a crash cut it. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { commandsOf, type Tail, tailAfter } from "../../../src/kinds/databases/redis/aof.js";
import { markCommand } from "../../../src/kinds/databases/redis/marker.js";
import { scratchDirectory } from "../../support/directories.js";

const directory = scratchDirectory({ after }, "aof");

const command = (...words: (string | number)[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${`${word}`.length}\r\n${word}\r\n`).join("")}`;
const marker = (beat: number): string =>
  command(...markCommand({ site: "a", branch: "x", beat, forks: [], timeline: "", position: 0 }));
const INCR = command("incr", "n");
const BLOCK = command("MULTI") + INCR + INCR + command("EXEC");

function tailOf(skipped: number, ...contents: string[]): Promise<Tail | null> {
  const files = contents.map((content, at) => {
    const file = join(directory, `${at}`);
    rmSync(file, { force: true });
    writeFileSync(file, content);
    return file;
  });
  return tailAfter(files, ["x", 1, skipped], new AbortController().signal);
}

test("the kept commands have their database, and neither markers nor what the other site has", async () => {
  const [zero, five] = [command("SELECT", 0), command("SELECT", 5)];
  const tail = await tailOf(
    1,
    INCR + marker(1) + five + INCR + BLOCK,
    `${zero}${marker(12)}#TS:1\r\n${INCR}`,
  );
  assert.equal(tail?.transactions, 2);
  assert.equal(await text(commandsOf(tail)), five + BLOCK + zero + INCR);
});

test("the count does not depend on where a piece ends", async () => {
  for (let size = 65_150; size < 65_540; size++) {
    const tail = await tailOf(0, marker(1) + command("SET", "k", "*".repeat(size)) + marker(2) + BLOCK);
    assert.equal(tail?.transactions, 2, `${size}`);
  }
});

test("a transaction that a crash cut short does not count", async () => {
  for (let length = 0; length < BLOCK.length; length++)
    assert.equal((await tailOf(0, marker(1) + INCR + BLOCK.slice(0, length)))?.transactions, 1);
});

test("a missing marker or damage never passes for a count", async () => {
  assert.equal(await tailOf(0, marker(12) + INCR), null);
  for (const damage of ["\0\0", "*x\r\n", "*1\r\n$-9\r\n", "*2\r\n"])
    await assert.rejects(tailOf(0, marker(1) + damage + INCR), /damaged/);
});
