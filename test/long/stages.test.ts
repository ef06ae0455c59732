/** The long run leaves nothing out, its core and its rotation are sound, and CONTRIBUTING.md names all of it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SCRIPTS } from "../scripts.js";
import { TEST_SOURCES, testFiles } from "../support/test-files.js";
import { CORE } from "./core.js";
import { rotation } from "./rotation.js";
import { allJobs, GROUPS, ROTATING_GROUPS, seedOf } from "./stages.js";

const jobs = allJobs(1);
const rotating = jobs.filter(({ stage }) => ROTATING_GROUPS.some((group) => GROUPS[group]?.includes(stage)));
const targets = rotating.map(({ name }) => name.split("#")[0]);
const jobOf = (name: string) => jobs.find((job) => job.name === name) ?? assert.fail(name);

test("every slow file takes its turn, and no benchmark does", () => {
  for (const file of testFiles(["slow"])) assert.ok(targets.includes(`test/${file}`), file);
  assert.ok(rotating.every(({ load }) => load !== "benchmark"));
  assert.equal(new Set(jobs.map(({ name }) => name)).size, jobs.length);
  assert.deepEqual([...new Set(jobs.map(({ stage }) => stage))], Object.values(GROUPS).flat());
});

test("every file and case that the core names exists, and is played", () => {
  for (const [rule, target, testCase] of CORE) {
    const { cases } = jobOf(`${target}#core`);
    if (testCase === undefined) {
      assert.deepEqual(cases, [], `${rule}: another line narrows ${target}`);
      continue;
    }
    const isInPart = rotating.some((job) => job.name.startsWith(target) && job.cases?.includes(testCase));
    // A file may put a database's name before a case's.
    const written = `"${testCase.replace(/^\w+: /, "")}"`;
    const isInText = readFileSync(join(TEST_SOURCES, "..", target), "utf8").includes(written);
    assert.ok(isInPart || isInText, `${rule}: ${target} has no case "${testCase}"`);
    assert.ok(cases?.includes(testCase), rule);
  }
});

test("each commit has an order of its own, whose start has the same share of every stage", () => {
  const orders = ["4878d007aaaaaaaa", "7ade74fa2fec0855"].map((commit) => rotation(rotating, seedOf(commit)));
  assert.deepEqual(rotation(rotating, seedOf("4878d007aaaaaaaa")), orders[0]);
  assert.notDeepEqual(orders[0], orders[1]);
  for (const order of orders) {
    assert.deepEqual(order.map(({ name }) => name).sort(), rotating.map(({ name }) => name).sort());
    const distinct = order.filter((job) => !job.isRepeat);
    const half = distinct.slice(0, distinct.length / 2);
    for (const stage of new Set(distinct.map((job) => job.stage))) {
      const count = (among: typeof jobs) => among.filter((job) => job.stage === stage).length;
      assert.ok(Math.abs(count(half) - count(distinct) / 2) <= 1 + count(distinct) / 20, stage);
    }
  }
});

test("every job's turn comes, even if each run plays only a tenth of them", () => {
  const waiting = new Set(rotating);
  for (let seed = 0; waiting.size > 0; seed++) {
    assert.ok(seed < 1000, `never played: ${[...waiting].map(({ name }) => name)}`);
    for (const job of rotation(rotating, seed).slice(0, rotating.length / 10)) waiting.delete(job);
  }
});

test("the gate's files are played again only if the full scale lengthens them, also through a helper", () => {
  assert.ok(targets.includes("test/core/raft/chaos.test.ts"));
  assert.ok(!targets.includes("test/project/tidy.test.ts"));
  const viaHelper = testFiles(["test", "system"]).filter(
    (file) =>
      file.startsWith("sim/") && readFileSync(join(TEST_SOURCES, file), "utf8").includes('"./seeds.js"'),
  );
  assert.ok(viaHelper.length > 0 && viaHelper.every((file) => targets.includes(`test/${file}`)));
});

test("every program that a job starts is listed", () => {
  for (const { command } of jobs.filter(({ command }) => command[1] === "dist/test/launch.js"))
    assert.ok(
      SCRIPTS[command[2] ?? ""]?.some(({ name }) => name === command[3]),
      command.join(" "),
    );
});

test("a search plays each mode of the simulator with other seeds for each commit", () => {
  const seedsOf = (commit: string) =>
    allJobs(seedOf(commit))
      .filter(({ stage, isSeeded }) => stage === "sim" && isSeeded)
      .flatMap(({ command }) => {
        const value = (option: string) => Number(command[command.indexOf(option) + 1]);
        return Array.from({ length: value("--seeds") }, (_, at) => value("--first") + at);
      });
  const seeds = [...seedsOf("4878d007aaaaaaaa"), ...seedsOf("7ade74fa2fec0855")];
  assert.ok(seeds.length >= 1000 && seeds.every((seed) => seed >= 1_000_000 && seed < 1e9));
  assert.equal(new Set(seeds).size, seeds.length);
  for (const option of ["--year", "--data", "--hostile", "--twice"])
    assert.ok(
      rotating.some(({ command }) => command.includes(option)),
      option,
    );
});

test("CONTRIBUTING.md names every group and stage", () => {
  const page = readFileSync(join(TEST_SOURCES, "../CONTRIBUTING.md"), "utf8");
  for (const name of Object.entries(GROUPS).flat(2)) assert.ok(page.includes(`\`${name}\``), name);
});
