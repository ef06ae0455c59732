/** Rehearsals as programs and CI systems meet them: the library, and the command's reports read by an XML parser. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { junitReport, RehearsalError, rehearse } from "../../src/rehearse/index.js";
import { run } from "../cli/command.js";
import { skipWithout } from "../support/programs.js";

const config = fileURLToPath(new URL("../../../examples/three-sites/topology.yaml", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "pointsman-rehearse-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const skip = skipWithout("xmllint");
const MOVES = "at 1s isolate a\nexpect primary b within 15s\nat 20s end";

function scenario(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

function xpath(xml: string, query: string): string {
  return execFileSync("xmllint", ["--xpath", query, "-"], { input: xml, encoding: "utf8" }).trimEnd();
}

test("the command reports each expectation of each scenario, and ends with 5 if one is missed", {
  skip,
}, async () => {
  const scenarios = [
    scenario("moves.txt", MOVES),
    scenario("stays.txt", "at 1s isolate a\nexpect stays 15s\nat 20s end"),
    scenario("idle.txt", "at 1s end"),
  ];
  const reports = ["--junit", join(folder, "report/junit.xml"), "--html", join(folder, "report/")];
  const ended = await run([
    "sim",
    "--config",
    config,
    "--scenario",
    ...scenarios,
    "--seeds",
    "2",
    ...reports,
  ]);
  assert.equal(ended.exit, 5, ended.stderr);
  const xml = readFileSync(join(folder, "report/junit.xml"), "utf8");
  const counts =
    "concat(count(//testcase), count(//failure), count(//skipped), ' ', /*/@tests, /*/@failures, /*/@skipped)";
  assert.equal(xpath(xml, counts), "311 311");
  assert.equal(xpath(xml, "string(//failure/../@name)"), "line 2: expect stays 15s");
  assert.equal(xpath(xml, "string(//failure/../@classname)"), scenarios[1]);
  assert.match(xpath(xml, "string(//failure/@message)"), /in 2 of 2 runs; seed 1, 2/);
  assert.match(readFileSync(join(folder, "report/moves.html"), "utf8"), /all as expected/);
  assert.match(readFileSync(join(folder, "report/stays.html"), "utf8"), /expect stays 15s: /);
});

test("a scenario with an error is an error in the report", { skip }, async () => {
  const junit = join(folder, "error.xml");
  const ended = await run([
    "sim",
    "--config",
    config,
    "--scenario",
    scenario("x.txt", "isolate z"),
    "--junit",
    junit,
  ]);
  assert.equal(ended.exit, 78, ended.stderr);
  assert.match(xpath(readFileSync(junit, "utf8"), "string(//error/@message)"), /x.txt: line 1: /);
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

test("a name stays text in the report", { skip }, async () => {
  const name = `<a href="x">&amp; ]]> 'é'\nnext`;
  const configText = readFileSync(config, "utf8");
  const result = await rehearse({ configText, scenarioText: MOVES, name: `${name}\u0001`, seed: 9 });
  assert.deepEqual([result.ok, result.runs[0]?.seed, result.runs[0]?.switches[0]?.plan.to], [true, 9, "b"]);
  assert.equal(xpath(junitReport([result]), "string(//testsuite/@name)"), `${name}\ufffd`);
});

test("what cannot be played is refused with a code and the reason", async () => {
  for (const [options, code, message] of [
    [{ config }, "usage", /give either scenario/],
    [{ config, scenario: MOVES }, "usage", /use scenarioText/],
    [{ config, scenarioText: MOVES, seeds: 0 }, "usage", /seeds is 0/],
    [{ config, scenarioText: MOVES, runs: 5 }, "usage", /no option runs/],
    [{ config, scenario: join(folder, "none.txt") }, "unreadable", /none.txt/],
    [{ config, scenarioText: "\nexplode a" }, "invalid_scenario", /line 2/],
  ] as const)
    await assert.rejects(rehearse(options as never), (error) => {
      assert.ok(error instanceof RehearsalError);
      assert.equal(error.code, code);
      assert.match(error.message, message);
      return true;
    });
});
