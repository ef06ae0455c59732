/** The JUnit reports of rehearsals, read by a real XML parser. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { junitReport, rehearse } from "../../src/rehearse/index.js";
import { run } from "../cli/command.js";
import { skipWithout } from "../support/programs.js";
import { config, folder, MOVES, scenario } from "./rehearse-fixture.js";

const skip = skipWithout("xmllint");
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
    "concat(count(//testcase), count(//failure), count(//skipped), ' ', /*/@tests, /*/@failures, sum(/*/*/@skipped))";
  assert.equal(xpath(xml, counts), "311 311");
  // The schema of Jenkins's xUnit plugin (junit-10.xsd) refuses other attributes.
  for (const [elements, allowed] of Object.entries({
    "/testsuites": "name time tests failures errors",
    "//testsuite": "name time tests failures errors skipped",
    "//testcase": "name time classname",
    "//testcase/*": "type message",
  }))
    assert.equal(
      xpath(xml, `name(${elements}/@*[not(contains(' ${allowed} ', concat(' ', name(), ' ')))])`),
      "",
    );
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

test("a name stays text in the report", { skip }, async () => {
  const name = `<a href="x">&amp; ]]> 'é'\nnext`;
  const configText = readFileSync(config, "utf8");
  const result = await rehearse({ configText, scenarioText: MOVES, name: `${name}\u0001`, seed: 9 });
  assert.deepEqual([result.ok, result.runs[0]?.seed, result.runs[0]?.switches[0]?.plan.to], [true, 9, "b"]);
  assert.equal(xpath(junitReport([result]), "string(//testsuite/@name)"), `${name}\ufffd`);
});
