/** The default long run leaves nothing out, and CONTRIBUTING.md names all of it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SCRIPTS } from "../scripts.js";
import { TEST_SOURCES, testFiles } from "../support/test-files.js";
import { allJobs, DEFAULT_GROUPS, GROUPS, seedOf } from "./stages.js";

const jobs = allJobs(5_000_000);
const defaults = jobs.filter(({ stage }) => DEFAULT_GROUPS.some((group) => GROUPS[group]?.includes(stage)));
const names = defaults.map(({ name }) => name);

test("every slow file is in the default run, and no benchmark is", () => {
  for (const file of testFiles(["slow"])) assert.ok(names.includes(`test/${file}`), file);
  assert.ok(defaults.every(({ load }) => load !== "benchmark"));
  assert.equal(new Set(jobs.map(({ name }) => name)).size, jobs.length);
  assert.deepEqual([...new Set(jobs.map(({ stage }) => stage))], Object.values(GROUPS).flat());
});

test("the gate's files are played again only if the full scale lengthens them, also through a helper", () => {
  assert.ok(names.includes("test/core/raft/chaos.test.ts"));
  assert.ok(!names.includes("test/project/tidy.test.ts"));
  const viaHelper = testFiles(["test", "system"]).filter((file) =>
    readFileSync(join(TEST_SOURCES, file), "utf8").includes('from "./mixed-' + 'releases.js"'),
  );
  assert.ok(viaHelper.length > 0 && viaHelper.every((file) => names.includes(`test/${file}`)));
});

test("the tests that force a MySQL rejoin after a purge and a restored primary's missed reading are always played", () => {
  for (const file of ["kinds/databases/mysql-rebuild.slow.ts", "sim/data-restores.system.ts"])
    assert.ok(names.includes(`test/${file}`), file);
});

test("every program that a job starts is listed", () => {
  for (const { command } of jobs.filter(({ command }) => command[1] === "dist/test/launch.js"))
    assert.ok(
      SCRIPTS[command[2] ?? ""]?.some(({ name }) => name === command[3]),
      command.join(" "),
    );
});

test("the simulator plays each mode with other seeds for each commit", () => {
  const seedsOf = (commit: string) =>
    allJobs(seedOf(commit))
      .filter(({ stage }) => stage === "sim")
      .flatMap(({ command }) => {
        const value = (option: string) => Number(command[command.indexOf(option) + 1]);
        return Array.from({ length: value("--seeds") }, (_, at) => value("--first") + at);
      });
  const seeds = [...seedsOf("4878d007aaaaaaaa"), ...seedsOf("7ade74fa2fec0855")];
  assert.ok(seeds.length >= 1000 && seeds.every((seed) => seed >= 1_000_000 && seed < 1e9));
  assert.equal(new Set(seeds).size, seeds.length);
  for (const option of ["--year", "--data", "--hostile", "--twice"])
    assert.ok(
      defaults.some(({ command }) => command.includes(option)),
      option,
    );
});

test("CONTRIBUTING.md names every group and stage", () => {
  const page = readFileSync(join(TEST_SOURCES, "../CONTRIBUTING.md"), "utf8");
  for (const name of Object.entries(GROUPS).flat(2)) assert.ok(page.includes(`\`${name}\``), name);
});
