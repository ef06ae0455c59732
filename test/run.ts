/**
 * Runs the compiled tests with node's own runner: every `*.test.js` below `dist/test`, or those whose path contains
 * one of the words on the command line (`npm test -- storage dns`). The files of `LONG` run only when a word names
 * them, or with `--long`, which runs them alone.
 *
 * Three files run at a time: one that only computes, two that often wait. Those with several real processes (`e2e/`,
 * `upgrade/`) judge what happens in time, so they come afterwards, two at a time or alone. A line for each file;
 * what failed stands once more at the end, whole, because the end is what people and builds keep.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "node:test";
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";

/** Of what a file prints, so much of its end stands beside its failures. Unit: characters. */
const OUTPUT_MAX = 8000;
/** A file that takes longer hangs. */
const FILE_MS_MAX = 15 * 60_000;
/** How many of the slowest files are named at the end of a long run. */
const SLOWEST = 10;

/** With these the gate would take more than its 30 minutes, so `.ci/long` runs them. */
const LONG =
  /^(e2e.(balancers|by-hand|down-site|drill|heartbeat|hostile|keepalived|leader-lost|members|noticing|package|preflight|refused-start|rehearsal|restore|slow-gate|soak|together)|fuzz.(harness|readers))\.test/;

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
  report.seconds = (performance.now() - startedAt) / 1000;
  return report;
}

function tell({ file, passed, skipped, failures, output, seconds }: FileReport): void {
  const verdict = failures.length === 0 ? "ok  " : "FAIL";
  const left = skipped.length === 0 ? "" : `, ${skipped.length} skipped`;
  console.log(`${verdict} ${seconds.toFixed(1).padStart(6)} s  ${file} (${passed} passed${left})`);
  if (failures.length > 0 && output !== "") console.log(output.trimEnd());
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
    for (const { name, error } of failures) console.log(`\nFAILED ${file}: ${name}\n${error}`);
  }
  const failed = count(({ failures }) => failures.length);
  console.log(
    `\n${count(({ passed }) => passed)} passed, ${failed} failed, ${count(({ skipped }) => skipped.length)} skipped`,
  );
  return failed;
}

const words = process.argv.slice(2);
const files = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(".test.js"))
  .filter((file) =>
    words.length === 0
      ? !LONG.test(file)
      : words.some((word) => (word === "--long" ? LONG.test(file) : file.includes(word))),
  )
  .sort();
if (files.length === 0) {
  console.error(`no test file matches ${words.join(" ")} below ${root}`);
  process.exit(2);
}
process.env["UV_THREADPOOL_SIZE"] ??= "16";
// The runner hands its own flags on to the files.
process.execArgv.push("--enable-source-maps");
const isReal = (file: string): boolean => /^(e2e|upgrade)/.test(file);
/**
 * The processes of a scene with agents have the highest priority. While they start, the witnesses of another file get
 * no processor for seconds; and two such scenes need more than two cores to keep their leases.
 */
const hasAgents = (file: string): boolean => readFileSync(join(root, file), "utf8").includes("TicketsScene");
/**
 * `hostile` and `many-groups` load the machine on purpose.
 * In `ask-again` the command has to start within an election timeout.
 * In `dashboard`, Chromium aborts its requests whenever another test adds a network interface (ERR_NETWORK_CHANGED).
 */
const isAlone = (file: string): boolean =>
  /^e2e.(ask-again|hostile|dashboard)/.test(file) || (isReal(file) && hasAgents(file));
const computes = (file: string): boolean => /^(core|sim|fuzz)/.test(file);
const waits = (file: string): boolean => !computes(file) && !isReal(file);
const reports = [
  ...(await Promise.all([runAll(files.filter(computes), 1), runAll(files.filter(waits), 2)])).flat(),
  // From the end: the longest ones are there.
  ...(await runAll(files.filter((file) => isReal(file) && !isAlone(file)).reverse(), 2)),
  ...(await runAll(files.filter(isAlone), 1)),
];
process.exit(summarize(reports) === 0 ? 0 : 1);
