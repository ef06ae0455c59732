/**
 * Runs the compiled tests with Node's own runner. A file's suffix is its tier (CONTRIBUTING.md).
 *
 *   npm test                 the `.test` files, which need only Node.js and may not skip
 *   npm test -- --system     the `.system` files: real servers, namespaces and a few clusters
 *   npm test -- --slow       the `.slow` files
 *   npm test -- WORD...      only the files of the tier whose path contains one of the words
 *   --except WORD            leaves out the files whose path contains the word; may be repeated
 *
 * Failures are printed again at the end, because CI may keep only the end of a log.
 */
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { run } from "node:test";
import { fileURLToPath } from "node:url";
import { inspect, parseArgs } from "node:util";
import { clearProxyVariables } from "./support/proxy-variables.js";
import { withSourceLines } from "./support/source-lines.js";

/** Of what a file prints, so much of its end stands beside its failures. Unit: characters. */
const OUTPUT_MAX = 8000;
/** A file that takes longer hangs. */
const FILE_MS_MAX = 30 * 60_000;
/** How many of the slowest files are named at the end of a long run. */
const SLOWEST = 10;
/** Many files mostly wait for sockets and timers. */
const FILES_AT_ONCE = Math.min(2 * availableParallelism(), 16);

/** What became of one file. */
interface FileReport {
  readonly file: string;
  passed: number;
  readonly skipped: string[];
  readonly failures: { readonly name: string; readonly error: string }[];
  output: string;
  seconds: number;
}

const root = fileURLToPath(new URL(".", import.meta.url));

/** What the test threw, without the runner's wrapping. */
function errorText(error: unknown): string {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  return typeof cause === "string" ? cause : inspect(cause, { depth: 4 });
}

async function runFile(file: string): Promise<FileReport> {
  const report: FileReport = { file, passed: 0, skipped: [], failures: [], output: "", seconds: 0 };
  const startedAt = performance.now();
  const keep = ({ message }: { readonly message: string }): void => {
    report.output = (report.output + message).slice(-OUTPUT_MAX);
  };
  const path = join(root, file);
  const stream = run({ files: [path], timeout: FILE_MS_MAX });
  stream.on("test:stdout", keep);
  stream.on("test:stderr", keep);
  // What happened after a test had ended.
  stream.on("test:diagnostic", ({ message }) => {
    if (/^(Warning|Error)/.test(message)) keep({ message: `${message}\n` });
  });
  stream.on("test:pass", ({ name, skip, details }) => {
    if (skip !== undefined && skip !== false) report.skipped.push(skip === true ? name : `${name} (${skip})`);
    else if (details.type !== "suite" && name !== path) report.passed++;
  });
  stream.on("test:fail", ({ name, details }) => {
    // A suite fails with its tests, and so does the file around them; one without a failed test died by itself.
    const isAround = details.type === "suite" || name === path;
    if (isAround && report.failures.length > 0) return;
    report.failures.push({ name: name === path ? "the file itself" : name, error: errorText(details.error) });
  });
  for await (const _event of stream);
  if (file.endsWith(".test.js") || process.env["CI"] === "true") {
    for (const name of report.skipped.splice(0))
      report.failures.push({ name, error: "skipped: only .system and .slow files may skip, and not in CI" });
  }
  report.seconds = (performance.now() - startedAt) / 1000;
  return report;
}

function tell({ file, passed, skipped, failures, output, seconds }: FileReport): void {
  const verdict = failures.length === 0 ? "ok  " : "FAIL";
  const left = skipped.length === 0 ? "" : `, ${skipped.length} skipped`;
  console.log(`${verdict} ${seconds.toFixed(1).padStart(6)} s  ${file} (${passed} passed${left})`);
  if (failures.length > 0 && output !== "") console.log(withSourceLines(output.trimEnd()));
  for (const { name, error } of failures) console.log(`${name}\n${withSourceLines(error)}`);
}

/** Runs the files, so many at a time. */
async function runAll(files: readonly string[], atOnce: number): Promise<FileReport[]> {
  const waiting = [...files];
  const reports: FileReport[] = [];
  const work = async (): Promise<void> => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      const report = await runFile(file);
      reports.push(report);
      tell(report);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  return reports;
}

function summarize(reports: readonly FileReport[]): number {
  const count = (of: (report: FileReport) => number): number =>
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

const { values, positionals: words } = parseArgs({
  options: {
    system: { type: "boolean" },
    slow: { type: "boolean" },
    except: { type: "string", multiple: true },
  },
  allowPositionals: true,
});
const { except = [], ...chosen } = values;
const tiers = chosen.system || chosen.slow ? Object.keys(chosen) : ["test"];
const matches = (file: string, any: readonly string[]): boolean =>
  any.some((word) => `test/${file}`.includes(word));
// Lists the sources, because `dist` keeps the output of files that were moved or deleted.
const files = readdirSync(join(root, "../../test"), { recursive: true, encoding: "utf8" })
  .filter((file) => tiers.some((tier) => file.endsWith(`.${tier}.ts`)))
  .filter((file) => (words.length === 0 || matches(file, words)) && !matches(file, except))
  .map((file) => file.replace(/ts$/, "js"))
  .sort();
if (files.length === 0) {
  console.error(
    `no .${tiers.join(" or .")} file matches ${words.join(" ")}; --system and --slow select the other tiers`,
  );
  process.exit(2);
}
clearProxyVariables();
process.env["UV_THREADPOOL_SIZE"] ??= "16";
/** A cluster needs the machine to itself to keep its leases, and the fuzzer to tell a hang from a wait for CPU. */
const runsAlone = (file: string): boolean => /^(e2e|upgrade|fuzz)\/.*\.(system|slow)\.js$/.test(file);
const reports = [
  ...(await runAll(
    files.filter((file) => !runsAlone(file)),
    FILES_AT_ONCE,
  )),
  ...(await runAll(files.filter(runsAlone), 1)),
];
process.exit(summarize(reports) === 0 ? 0 : 1);
