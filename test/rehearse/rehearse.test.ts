/** Rehearsals through the library and the command: results, reports and refusals. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { junitReport, RehearsalError, rehearse } from "../../src/rehearse/index.js";
import { run } from "../cli/command.js";
import { config, folder, MOVES } from "./rehearse-fixture.js";

test("a missed expectation fails the rehearsal, and is a failure in its report", async () => {
  const scenarioText = "at 1s isolate a\nexpect primary b within 15s\nexpect stays 15s\nat 20s end";
  const result = await rehearse({ config, scenarioText, name: "<a>" });
  assert.deepEqual([result.ok, result.runs[0]?.switches[0]?.plan.to], [false, "b"]);
  const xml = junitReport([result]);
  assert.deepEqual(xml.match(/<(testcase|failure|a)\b/g), ["<testcase", "<testcase", "<failure"]);
});

test("two scenarios never share a page", async () => {
  const ended = await run([
    "sim",
    "--config",
    config,
    "--scenario",
    "a.txt",
    "b.txt",
    "--html",
    join(folder, "one.html"),
  ]);
  assert.equal(ended.exit, 2);
  assert.match(ended.stderr, /give --html a folder/);
});

test("what cannot be played is refused with a code and the reason", async () => {
  for (const [options, code, message] of [
    [{ config }, "usage", /give either scenario/],
    [{ config, scenario: MOVES }, "usage", /use scenarioText/],
    [{ config, scenarioText: MOVES, seeds: 0 }, "usage", /seeds is 0/],
    [{ config, scenarioText: MOVES, runs: 5 }, "usage", /no option runs/],
    [{ config, scenario: join(folder, "none.txt") }, "unreadable", /none.txt/],
    [{ config, scenarioText: "\nexplode a" }, "invalid_scenario", /line 2/],
    [{ config, scenarioText: "isolate $(cat site)" }, "invalid_scenario", /not filled in/],
  ] as const)
    await assert.rejects(rehearse(options as never), (error) => {
      assert.ok(error instanceof RehearsalError);
      assert.equal(error.code, code);
      assert.match(error.message, message);
      return true;
    });
});
