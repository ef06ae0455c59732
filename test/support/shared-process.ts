/** Runs several test files in one process, which loads and compiles the core and the simulator only once. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { removeDirectory, temporaryDirectory } from "./directories.js";
import { emptyReport, type FileReport, runFile } from "./run-file.js";
import { TEST_SOURCES } from "./test-files.js";

/** The tests in these folders, and those of a simulated cluster, leave nothing behind in their process. */
const SHARING_FOLDERS = /^(config|core|golden|sim|text)\//;
/** Neither does a file that never waits, and does not touch or measure its process. */
const WAITS_OR_TOUCHES = /\b(async|await|Promise|process|performance|mock|cpuMsOf)\b|fixture\.js"/;
/** A file's hooks would also apply to the files after it. */
const IMPORTS_HOOK = /^import .*\b(before|after)(Each)?\b.* from "node:test"/m;

/** Whether a test file, given by its path below `test`, may share a process. */
export function mayShare(file: string): boolean {
  const source = readFileSync(join(TEST_SOURCES, file), "utf8");
  const isSimulated = SHARING_FOLDERS.test(file) || source.includes('/simulated-cluster.js"');
  const isHarmless = isSimulated || !WAITS_OR_TOUCHES.test(source);
  return file.endsWith(".test.ts") && isHarmless && !IMPORTS_HOOK.test(source);
}

/** A test named after each file marks the end of its cases, and fails if the file could not be loaded. */
function programFor(paths: readonly string[]): string {
  return `import { test } from "node:test";
    import { pathToFileURL } from "node:url";
    for (const path of ${JSON.stringify(paths)}) {
      const loading = import(pathToFileURL(path));
      await Promise.allSettled([loading]);
      await test(path, () => loading);
    }`;
}

/** Reports each file as it ends. What fails after the last report belongs to "the shared process". */
export async function runShared(
  paths: readonly string[],
  limitMs: number,
  onReport: (path: string, report: FileReport) => void,
): Promise<void> {
  const folder = temporaryDirectory("shared");
  const program = join(folder, "files.mjs");
  writeFileSync(program, programFor(paths));
  const unfinished = new Set(paths);
  let report = emptyReport();
  let startedAt = performance.now();
  const fail = (name: string, error: string): void => void report.failures.push({ name, error });
  const endFile = (path: string): void => {
    if (report.passed + report.failures.length === 0) fail("the file itself", "it played no case");
    onReport(path, { ...report, seconds: (performance.now() - startedAt) / 1000 });
    report = emptyReport();
    startedAt = performance.now();
  };
  const onPass = (name: string): void => {
    if (unfinished.delete(name)) endFile(name);
    else report.passed++;
  };
  const onFailure = (name: string, error: string): void => {
    fail(name, error);
    if (unfinished.delete(name)) endFile(name);
  };
  const { output } = await runFile(program, { cases: [], maySkip: false, limitMs, onPass, onFailure });
  removeDirectory(folder);
  if (unfinished.size > 0)
    fail("the process itself", `it ended before these files did: ${[...unfinished].join(" ")}`);
  if (report.failures.length > 0) onReport("the shared process", { ...report, output });
}
