/** Plays one job in a control group of its own, with its output in a log. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync, rmSync } from "node:fs";
import { Cgroup } from "./cgroup.js";
import type { Load, Order } from "./job.js";
import type { Attempt } from "./record.js";

/** A job that takes longer hangs. A proof may get hardly any CPU for a long time, so its real limit is CPU time. */
const MINUTES_MAX: Readonly<Record<Load, number>> = { timed: 30, proof: 240, benchmark: 240 };
const PROOF_CPU_SECONDS_MAX = 3600;
/** How much longer a job may take at full size. */
const ALL_FACTOR = 6;
/** Lets a test file report its own timeout, and covers what surrounds it. */
const GRACE_MINUTES = 10;
const CLEAN_UP_MS = 30_000;
/** The exit code of `timeout`. */
const TIMED_OUT = 124;

export interface Setting {
  readonly root: string;
  readonly variables: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/** The command that plays the order by hand, in the root of a built checkout. */
export function commandOf({ job, cases }: Order): string[] {
  const names = cases.length > 0 ? cases : (job.cases ?? []);
  return [...job.command, ...names.map((name) => `--case=${name}`)];
}

/** What runs the command at the job's priority. No job relies on a raised one, which many hosts forbid. */
function priorityOf(load: Load): string[] {
  if (load === "proof")
    return ["nice", "-n", "19", "chrt", "--idle", "0", "prlimit", `--cpu=${PROOF_CPU_SECONDS_MAX}`];
  if (process.getuid?.() !== 0) return [];
  return ["setpriv", "--inh-caps=-sys_nice", "--bounding-set=-sys_nice"];
}

/** The failed cases, as test/run.ts has reported them so far. */
function readReport(file: string): string[] | null | undefined {
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  return text === "" ? undefined : (JSON.parse(text) as string[] | null);
}

/** Null: the job was stopped before anything had failed, so there is no verdict. */
export async function play(
  order: Order,
  log: string,
  { root, variables, signal }: Setting,
): Promise<Pick<Attempt, "failed" | "cpuMs"> | null> {
  const { load, isTestFile } = order.job;
  const minutes = MINUTES_MAX[load] * (variables["TEST_ALL"] === "1" ? ALL_FACTOR : 1);
  const report = `${log}.json`;
  // A rare failure may never come back, and the job's own log has only the ends of its clusters' logs.
  const clusterLogs = `${log}.d`;
  const cgroup = new Cgroup();
  // `timeout` makes a process group, and passes signals on to all of it. It keeps the job in this session:
  // Linux may share the CPU equally between sessions, whatever their priority.
  const words = [
    ...["--pdeathsig", "TERM"],
    ...cgroup.entering,
    ...["timeout", "--verbose", "--kill-after=30", `${minutes + GRACE_MINUTES}m`],
    ...priorityOf(load),
    ...commandOf(order),
    ...(isTestFile ? ["--minutes", `${minutes}`, "--report", report] : []),
  ];
  const output = openSync(log, "w");
  const child = spawn("setpriv", words, {
    cwd: root,
    env: { ...process.env, ...variables, POINTSMAN_E2E_KEEP: clusterLogs },
    stdio: ["ignore", output, output],
  });
  closeSync(output);
  let hadFailed = false;
  const stop = (): void => {
    // Read first: the signal itself makes cases fail.
    hadFailed = readReport(report) === null;
    child.kill("SIGTERM");
  };
  signal.addEventListener("abort", stop);
  const [code] = (await once(child, "exit")) as [number | null];
  signal.removeEventListener("abort", stop);
  const wasStopped = signal.aborted;
  // A job that was stopped may still be removing its namespaces and servers.
  const cpuMs = await cgroup.remove(wasStopped || code === TIMED_OUT ? CLEAN_UP_MS : 0);
  const named = readReport(report) ?? null;
  rmSync(report, { force: true });
  if (wasStopped ? !hadFailed : code === 0) rmSync(clusterLogs, { recursive: true, force: true });
  if (wasStopped) return hadFailed ? { failed: null, cpuMs } : null;
  if (code === 0) return { failed: isTestFile ? named : [], cpuMs };
  return { failed: named !== null && named.length > 0 ? named : null, cpuMs };
}
