/**
 * Runs the compiled tests. A file's suffix is its tier (CONTRIBUTING.md).
 *
 *   npm test                 the `.test` files, which need only Node.js and may not skip
 *   npm test -- --system     the `.system` files: real servers, namespaces and a few clusters
 *   npm test -- --slow       the `.slow` files
 *   npm test -- WORD...      only the files of the tier whose path contains one of the words
 *   --except WORD            leaves out the files whose path contains the word; may be repeated
 *   --case NAME              only this case, in the one file that the words select; may be repeated
 *   --minutes N              the limit for each file (default 30)
 *   --report FILE            prints each case as it ends, and writes the names of the failed ones there, for .ci/long
 *
 * Failures are printed again at the end, because CI may keep only the end of a log.
 */
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { clearProxyVariables } from "./support/proxy-variables.js";
import { type FileReport, runFile } from "./support/run-file.js";
import { mayShare, runShared } from "./support/shared-process.js";
import { withSourceLines } from "./support/source-lines.js";
import { testFiles } from "./support/test-files.js";

/** How many of the slowest files are named at the end of a long run. */
const SLOWEST = 10;
/** Many files mostly wait for sockets and timers. */
const PROCESSES_AT_ONCE = Math.min(2 * availableParallelism(), 16);

interface Report extends FileReport {
  readonly file: string;
}

const root = fileURLToPath(new URL(".", import.meta.url));
const reports: Report[] = [];

function tell({ file, passed, skipped, failures, output, seconds }: Report): void {
  const verdict = failures.length === 0 ? "ok  " : "FAIL";
  const left = skipped.length === 0 ? "" : `, ${skipped.length} skipped`;
  console.log(`${verdict} ${seconds.toFixed(1).padStart(6)} s  ${file} (${passed} passed${left})`);
  if (failures.length > 0 && output !== "") console.log(withSourceLines(output.trimEnd()));
  for (const { name, error } of failures) console.log(`${name}\n${withSourceLines(error)}`);
}

function onPass(name: string, ms: number): void {
  if (reportFile !== undefined) console.log(`passed ${(ms / 1000).toFixed(1).padStart(6)} s  ${name}`);
}

/** Leaves a trace for .ci/long, in case it interrupts the file. */
function onFailure(name: string, error: string): void {
  if (reportFile === undefined) return;
  writeFileSync(reportFile, "null");
  console.log(`failed: ${name}\n${withSourceLines(error)}`);
}

function record(path: string, result: FileReport): void {
  const report = { file: path.replace(root, ""), ...result };
  reports.push(report);
  tell(report);
}

const compiled = (file: string): string => join(root, file.replace(/ts$/, "js"));

async function runOne(file: string): Promise<void> {
  const maySkip = !file.endsWith(".test.ts") && process.env["CI"] !== "true";
  record(compiled(file), await runFile(compiled(file), { cases, maySkip, limitMs, onPass, onFailure }));
}

/** Runs the files, several at a time. Those that may share a process get one for each core. */
async function runAll(files: readonly string[]): Promise<void> {
  const shared = files.length > PROCESSES_AT_ONCE ? files.filter(mayShare) : [];
  const shares = Math.min(PROCESSES_AT_ONCE / 2, shared.length);
  const waiting = files.filter((file) => !shared.includes(file));
  const work = async (worker: number): Promise<void> => {
    const share = shared.filter((_, at) => at % shares === worker);
    if (share.length > 0) await runShared(share.map(compiled), limitMs, record);
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) await runOne(file);
  };
  await Promise.all(Array.from({ length: PROCESSES_AT_ONCE }, (_, worker) => work(worker)));
}

function summarize(): number {
  const count = (of: (report: Report) => number): number =>
    reports.reduce((sum, report) => sum + of(report), 0);
  if (reports.length > SLOWEST) {
    const slowest = [...reports].sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
    console.log(
      `\nslowest: ${slowest.map(({ file, seconds }) => `${file} ${Math.round(seconds)} s`).join(", ")}`,
    );
  }
  for (const { file, skipped } of reports)
    for (const what of skipped) console.log(`skipped: ${file}: ${what}`);
  for (const { file, failures } of reports) {
    for (const { name, error } of failures)
      console.log(`\nFAILED ${file}: ${name}\n${withSourceLines(error)}`);
  }
  const failed = count(({ failures }) => failures.length);
  console.log(
    `\n${count(({ passed }) => passed)} passed, ${failed} failed, ${count(({ skipped }) => skipped.length)} skipped`,
  );
  return failed;
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const { values, positionals: words } = parseArgs({
  options: {
    system: { type: "boolean" },
    slow: { type: "boolean" },
    except: { type: "string", multiple: true },
    case: { type: "string", multiple: true },
    minutes: { type: "string", default: "30" },
    report: { type: "string" },
  },
  allowPositionals: true,
});
const { except = [], case: cases = [], minutes, report: reportFile, ...chosen } = values;
const limitMs = Number(minutes) * 60_000;
const tiers = chosen.system || chosen.slow ? Object.keys(chosen) : ["test"];
const matches = (file: string, any: readonly string[]): boolean =>
  any.some((word) => `test/${file}`.includes(word));
const files = testFiles(tiers).filter(
  (file) => (words.length === 0 || matches(file, words)) && !matches(file, except),
);
if (files.length === 0)
  refuse(
    `no .${tiers.join(" or .")} file matches ${words.join(" ")}; --system and --slow select the other tiers`,
  );
if (files.length > 1 && (cases.length > 0 || reportFile !== undefined))
  refuse(`--case and --report need words that select one file, but these select ${files.length}`);
if (!(limitMs > 0)) refuse(`--minutes is "${minutes}", but must be a positive number`);
clearProxyVariables();
process.env["UV_THREADPOOL_SIZE"] ??= "16";
// Every process would parse these certificates at its start, and the first tier connects only to itself.
if (tiers.includes("test")) delete process.env["NODE_EXTRA_CA_CERTS"];
// The test processes inherit these flags. They end too soon to gain from optimizing any but their hottest functions.
// Later versions of Node.js have a cheaper compiler for the others, and refuse the first flag.
if (!chosen.slow && process.versions.node.startsWith("20."))
  process.execArgv.push("--interrupt-budget=1000000", "--min-semi-space-size=16");
/** Clusters and the fuzzer need more of the machine than a quarter. */
const runsAlone = (file: string): boolean => /^(e2e|upgrade|fuzz)\/.*\.(system|slow)\.ts$/.test(file);
await runAll(files.filter((file) => !runsAlone(file)));
for (const file of files.filter(runsAlone)) await runOne(file);
if (reportFile !== undefined) writeFileSync(reportFile, JSON.stringify(reports[0]?.failedCases));
process.exit(summarize() === 0 ? 0 : 1);
