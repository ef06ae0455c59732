/** Whether the harness finds what is planted, with the smallest input, also where the process does not survive it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readers } from "./planted.js";
import { type Trial, tryReader } from "./trial.js";

const module = new URL("./planted.js", import.meta.url).href;

function tried(name: string): Promise<Trial> {
  const reader = readers.find((one) => one.name === name);
  assert.ok(reader !== undefined);
  return tryReader({ module, reader }, { seed: 1, runs: 200, ms: 0, silenceMs: 6000, inputMs: 1500 });
}

test("a reader that keeps its promise gives no finding, and gets as many inputs as were asked for", async () => {
  const { findings, inputs } = await tried("sound");
  assert.deepEqual([findings, inputs], [[], 200]);
});

for (const [name, what] of [
  ["throws", /TypeError: not a refusal/],
  ["gives what it must not", /it was found/],
  ["never ends", /not over after/],
  ["takes all memory", /more than 512 MB|not over after/],
] as const) {
  test(`a reader that ${name} is found, with the smallest input`, async () => {
    const { findings } = await tried(name);
    assert.equal(findings.length, 1);
    assert.match(findings[0]?.what ?? "", what);
    assert.equal(findings[0]?.input, '"x"');
  });
}

test("a time that grows with the square is found", async () => {
  const { findings } = await tried("grows with the square");
  assert.match(findings[0]?.what ?? "", /grows with the square|at most 1000 ms/);
});
