/** Runs one compiled test file with Node's own runner, and reports what became of its cases. */
import { run } from "node:test";
import { inspect } from "node:util";

/** How much of the end of a file's output is shown beside its failures. Unit: characters. */
const OUTPUT_MAX = 8000;
/** Node.js 20 reports the cases that a name leaves out as skipped, with this reason. */
const NOT_CHOSEN = "test name does not match pattern";

export interface FileReport {
  passed: number;
  readonly skipped: string[];
  readonly failures: { readonly name: string; readonly error: string }[];
  /** The outermost tests and suites that failed or never ended. Null: only the whole file can be repeated. */
  failedCases: string[] | null;
  output: string;
  seconds: number;
}

export interface FileOptions {
  /** Exact names of the cases to play. Empty: all. */
  readonly cases: readonly string[];
  readonly maySkip: boolean;
  readonly limitMs: number;
  /** Hears of each case that passes. */
  readonly onPass?: (name: string, ms: number) => void;
  /** Hears of each failure at once, since the run may be interrupted before the file ends. */
  readonly onFailure?: (name: string, error: string) => void;
}

export function emptyReport(): FileReport {
  return { passed: 0, skipped: [], failures: [], failedCases: [], output: "", seconds: 0 };
}

/** What the test threw, without the runner's wrapping. */
function errorText(error: unknown): string {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  return typeof cause === "string" ? cause : inspect(cause, { depth: 4 });
}

const exactly = (name: string): RegExp => new RegExp(`^${name.replace(/[$()*+./?[\\\]^{|}]/g, "\\$&")}$`);

export async function runFile(path: string, options: FileOptions): Promise<FileReport> {
  const { cases, maySkip, limitMs, onPass, onFailure } = options;
  const report = emptyReport();
  const startedAt = performance.now();
  const keep = ({ message }: { readonly message: string }): void => {
    report.output = (report.output + message).slice(-OUTPUT_MAX);
  };
  const fail = (name: string, error: string): void => {
    report.failures.push({ name, error });
    onFailure?.(name, error);
  };
  const failFile = (name: string, error: string): void => {
    fail(name, error);
    report.failedCases = null;
  };
  const unfinished = new Set<string>();
  const played = new Set<string>();
  const stream = run({
    files: [path],
    timeout: limitMs,
    ...(cases.length > 0 && { testNamePatterns: cases.map(exactly) }),
  });
  stream.on("test:stdout", keep);
  stream.on("test:stderr", keep);
  // What happened after a test had ended.
  stream.on("test:diagnostic", ({ message }) => {
    if (/^(Warning|Error).*asynchronous activity/.test(message)) failFile("the file itself", message);
    else if (/^(Warning|Error)/.test(message)) keep({ message: `${message}\n` });
  });
  stream.on("test:enqueue", ({ name, nesting }) => {
    if (nesting === 0 && name !== path && (cases.length === 0 || cases.includes(name))) unfinished.add(name);
  });
  stream.on("test:pass", ({ name, nesting, skip, details }) => {
    if (nesting === 0) unfinished.delete(name);
    if (skip === NOT_CHOSEN) return;
    played.add(name);
    if (skip === undefined || skip === false) {
      if (details.type === "suite" || name === path) return;
      report.passed++;
      onPass?.(name, details.duration_ms);
      return;
    }
    const what = skip === true ? name : `${name} (${skip})`;
    if (maySkip) report.skipped.push(what);
    else failFile(what, "skipped: only .system and .slow files may skip, and not in CI");
  });
  stream.on("test:fail", ({ name, nesting, details }) => {
    played.add(name);
    if (name === path) return failFile("the file itself", errorText(details.error));
    if (nesting === 0) {
      unfinished.delete(name);
      report.failedCases?.push(name);
    }
    // A suite fails with its tests, which have already said why.
    const isEcho = details.type === "suite" && Reflect.get(details.error, "failureType") === "subtestsFailed";
    if (!isEcho || report.failures.length === 0) fail(name, errorText(details.error));
  });
  for await (const _event of stream);
  // Node.js says nothing of a process that dies after a failed case, or exits early with code 0.
  if (unfinished.size > 0)
    failFile("the file itself", `it ended before these cases did: ${[...unfinished].join("; ")}`);
  for (const name of cases)
    if (!played.has(name) && !unfinished.has(name)) failFile(name, "the file has no case with this name");
  if (report.passed + report.failures.length + report.skipped.length === 0)
    failFile("the file itself", "it played no case");
  report.seconds = (performance.now() - startedAt) / 1000;
  return report;
}
