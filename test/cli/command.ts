/**
 * The `pointsman` command in tests. `run` and `call` stay in this process. `start` spawns the program, which costs a
 * second: use it only for signals, pipes and exit codes, and for the commands `run`, `agent` and `demo`.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { run as runCommand } from "../../src/cli/command-line.js";
import { type Cli, PLAIN } from "../../src/text/terminal.js";

// Whoever runs the tests may have the address and the login of a real cluster in the environment.
for (const name of ["ADDRESS", "TOKEN_FILE", "CA_FILE"]) delete process.env[`POINTSMAN_${name}`];
process.env["POINTSMAN_IDENTITY"] = "none";

export const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));

interface Output {
  readonly done: Promise<Ended>;
  stdout(): string;
  stderr(): string;
}

export interface Running extends Output {
  readonly child: ChildProcess;
}

export interface Ended {
  readonly exit: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const started = new Set<ChildProcess>();
const called = new Set<AbortController>();

/** Spawns the program with `input` on its stdin; `killStarted` ends it, whatever becomes of the test. */
export function start(args: readonly string[], env: Record<string, string> = {}, input = ""): Running {
  // In a short-lived process the optimizing compiler costs more CPU than it saves.
  const child = spawn(process.execPath, ["--no-opt", MAIN, ...args], { env: { ...process.env, ...env } });
  // It may end without reading its input.
  child.stdin.on("error", () => undefined).end(input);
  started.add(child);
  let stdout = "";
  let stderr = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    stdout += text;
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  const done = new Promise<Ended>((resolve) => {
    child.on("close", (exit) => {
      started.delete(child);
      resolve({ exit, stdout, stderr });
    });
  });
  return { child, done, stdout: () => stdout, stderr: () => stderr };
}

/** Begins the command in this process; `interrupt` acts as Ctrl-C. */
export function call(args: readonly string[]): Output & { interrupt(): void } {
  const interrupter = new AbortController();
  called.add(interrupter);
  let stdout = "";
  let stderr = "";
  const cli: Cli & { exit: number } = {
    out: (text) => {
      stdout += `${text}\n`;
    },
    json: (value) => cli.out(JSON.stringify(value)),
    note: (text) => {
      stderr += `${text}\n`;
    },
    progress: () => undefined,
    finish: (exit) => {
      cli.exit = exit;
    },
    exit: 0,
    paint: PLAIN,
    width: Number.POSITIVE_INFINITY,
    env: process.env,
    interrupted: interrupter.signal,
  };
  const done = runCommand(cli, args).then((exit) => {
    called.delete(interrupter);
    return { exit, stdout, stderr };
  });
  return { done, stdout: () => stdout, stderr: () => stderr, interrupt: () => interrupter.abort() };
}

/** Runs the command to its end in this process. `env` applies to the whole process meanwhile. */
export async function run(args: readonly string[], env: Record<string, string> = {}): Promise<Ended> {
  const before = Object.keys(env).map((name) => [name, process.env[name]] as const);
  Object.assign(process.env, env);
  try {
    return await call(args).done;
  } finally {
    for (const [name, value] of before) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
}

/** Ends what a failed test has left running. */
export function killStarted(): void {
  for (const child of started) child.kill("SIGKILL");
  for (const interrupter of called) interrupter.abort();
}
