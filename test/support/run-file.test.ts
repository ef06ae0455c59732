/** The runner names the cases that failed, plays one by name, and never takes a file that stopped early for a pass. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { removeDirectory, temporaryDirectory } from "./directories.js";
import type { FileReport } from "./run-file.js";

const folder = temporaryDirectory("run-file");
after(() => removeDirectory(folder));

/** In a process of its own, because Node.js refuses to start a run inside a test. */
function reportOf(source: string, cases: string[] = []): FileReport {
  const [file, runner] = [join(folder, "file.mjs"), join(folder, "runner.mjs")];
  const prelude =
    'import { describe, test } from "node:test"; const fail = () => { throw new Error("no"); };';
  writeFileSync(file, `${prelude}\n${source}`);
  writeFileSync(
    runner,
    `import { runFile } from ${JSON.stringify(new URL("./run-file.js", import.meta.url).href)};
    const options = { cases: ${JSON.stringify(cases)}, maySkip: false, limitMs: 600_000 };
    console.log(JSON.stringify(await runFile(${JSON.stringify(file)}, options)));`,
  );
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  return JSON.parse(execFileSync(process.execPath, [runner], { env, encoding: "utf8" }));
}

const MIXED = `
  test("a (1)", fail);
  describe("suite", () => { test("inner", fail); });
  test("a (1) and more", () => {});
  test("last", () => {});`;
const LATER = "await new Promise((resolve) => setTimeout(resolve, 200));";

test("a failed case does not skip the others, and the outermost names are reported", () => {
  const { passed, failedCases } = reportOf(MIXED);
  assert.deepEqual([passed, failedCases], [2, ["a (1)", "suite"]]);
});

test("a case is played by its exact name, and a name that matches nothing fails", () => {
  const { passed, failedCases } = reportOf(MIXED, ["a (1)", "last"]);
  assert.deepEqual([passed, failedCases], [1, ["a (1)"]]);
  assert.deepEqual(reportOf(MIXED, ["last"]).failures, []);
  assert.match(reportOf(MIXED, ["las"]).failures[0]?.error ?? "", /no case with this name/);
});

test("a file that stops early fails as a whole, also with exit code 0 or after a failed case", () => {
  for (const [first, code] of [
    ["() => {}", 0],
    ["fail", 1],
  ]) {
    const source = `test("a", ${first}); test("b", async () => { ${LATER} process.exit(${code}); }); test("c", () => {});`;
    const { failures, failedCases } = reportOf(source);
    assert.ok(failures.length > 0 && failedCases === null, `exit code ${code}`);
  }
});

test("a file that plays nothing fails, and so does an error after its case has ended", () => {
  const late = `test("a", fail); test("b", () => void setTimeout(fail, 1)); test("c", async () => { ${LATER} });`;
  for (const source of ["", 'test("a", () => process.exit(0));', late])
    assert.equal(reportOf(source).failedCases, null, source);
});

test("a skipped case fails where none may skip", () => {
  assert.match(reportOf('test("a", { skip: "no root" }, () => {});').failures[0]?.name ?? "", /no root/);
});
