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
function printedBy(program: string): string {
  const runner = join(folder, "runner.mjs");
  writeFileSync(runner, program);
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  return execFileSync(process.execPath, [runner], { env, encoding: "utf8" });
}

function testFile(name: string, source: string): string {
  const prelude =
    'import { describe, test } from "node:test"; const fail = () => { throw new Error("no"); };';
  writeFileSync(join(folder, name), `${prelude}\n${source}`);
  return join(folder, name);
}

const urlOf = (module: string): string => JSON.stringify(new URL(module, import.meta.url).href);

function reportOf(source: string, cases: string[] = []): FileReport {
  return JSON.parse(
    printedBy(`import { runFile } from ${urlOf("./run-file.js")};
    const options = { cases: ${JSON.stringify(cases)}, maySkip: false, limitMs: 600_000 };
    console.log(JSON.stringify(await runFile(${JSON.stringify(testFile("file.mjs", source))}, options)));`),
  );
}

/** A line for each report of a shared process: the file, how many cases passed, and the verdict. */
function sharedReportsOf(...sources: string[]): string[] {
  const paths = sources.map((source, at) => testFile(`${at}.mjs`, source));
  return printedBy(`import { runShared } from ${urlOf("./shared-process.js")};
    await runShared(${JSON.stringify(paths)}, 600_000, (path, { passed, failures }) =>
      console.log(path.split("/").at(-1), passed, failures.length === 0 ? "ok" : "failed"));`)
    .trimEnd()
    .split("\n");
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

const PASSES = 'test("a", () => {});';

test("files that share a process each have their own cases and verdict", () => {
  const reports = sharedReportsOf(
    MIXED,
    `${PASSES} ${LATER} ${PASSES}`,
    "",
    `${PASSES} fail();`,
    `describe("suite", fail); ${PASSES}`,
    `${PASSES} test("b", { skip: true }, () => {});`,
    PASSES,
  );
  assert.deepEqual(reports.slice(0, 7), [
    "0.mjs 2 failed",
    "1.mjs 2 ok",
    "2.mjs 0 failed",
    "3.mjs 1 failed",
    "4.mjs 1 failed",
    "5.mjs 1 failed",
    "6.mjs 1 ok",
  ]);
});

test("a shared process fails if it stops early, or has an error after a case has ended", () => {
  for (const source of [
    "process.exit(0);",
    'test("a", () => process.exit(0));',
    `test("a", () => void setTimeout(fail, 1)); test("b", async () => { ${LATER} });`,
  ])
    assert.match(
      sharedReportsOf(PASSES, source, PASSES).at(-1) ?? "",
      /^the shared process.*failed$/,
      source,
    );
});
