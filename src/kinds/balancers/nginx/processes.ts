/** The master and worker processes of a running nginx, as /proc shows them. */
import { readdir, readFile, realpath } from "node:fs/promises";
import { uptime } from "node:os";
import { BalancerError, type BalancerFinding } from "../contract.js";
import { ineffective } from "../findings.js";
import { readText, runBalancerTool } from "../tools.js";

/** The workers that one start or reload created. */
export interface Generation {
  readonly id: string;
  /** Unit: ms since 1970. */
  readonly startMs: number;
}

export interface Worker {
  readonly pid: number;
  readonly user: { readonly uid: number; readonly gid: number };
  /** It only finishes its connections. */
  readonly isOld: boolean;
}

const WORKER_TITLE = "nginx: worker process";
/** The unit of times in /proc/PID/stat. Unit: ms. */
const TICK_MS = 10;

/** Rejects unless the master process runs, and the agent may signal it. */
export async function masterOf(pidFile: string): Promise<number> {
  const pid = Number(await readText(pidFile));
  // The file may be stale, and its pid may now belong to another process.
  if (!(await titleOf(pid)).startsWith("nginx: master process"))
    throw new BalancerError(
      `nginx is not running, or its pid is not in ${pidFile}: start it, or correct \`pidFile\``,
      "balancer_down",
    );
  signal(pid, 0);
  if ((await statOf(pid))[0] === "T")
    throw new BalancerError(
      `nginx's master process is suspended, and cannot reload: run \`kill -CONT ${pid}\``,
    );
  return pid;
}

/** Goes by the oldest worker, because one that crashes is replaced without a reload. Null: there is none. */
export async function generationOf(master: number): Promise<Generation | null> {
  const stats = await Promise.all((await workersOf(master)).map(statOf));
  const ticks = Math.min(...stats.map((fields) => Number(fields[19])).filter(Number.isFinite));
  if (!Number.isFinite(ticks)) return null;
  const ageMs = uptime() * 1000 - ticks * TICK_MS;
  return { id: `${master} ${ticks}`, startMs: Date.now() - ageMs };
}

/** Finds workers to which a reload would not give the configuration in the file `tested`. */
export async function processFindings(
  master: number,
  pidFile: string,
  tested: string,
): Promise<BalancerFinding[]> {
  const findings: BalancerFinding[] = [];
  const used = await configOf(master);
  if (used !== null && used !== (await realpath(tested)))
    findings.push(
      ineffective(
        `the nginx of ${pidFile} runs with ${used}, not ${tested}: correct \`config\` or \`pidFile\``,
      ),
    );
  const former = Number(await readText(`${pidFile}.oldbin`));
  if (former > 0 && former !== master && (await workersOf(former)).length > 0)
    findings.push(
      ineffective(
        `the nginx from before a binary upgrade still accepts clients, and is not switched: finish the upgrade with \`kill -QUIT ${former}\``,
      ),
    );
  return findings;
}

/** The real path of its main configuration file; null: unknown. */
async function configOf(master: number): Promise<string | null> {
  const title = await titleOf(master);
  const path = / -[cp]/.test(title)
    ? / -c ?(\/\S+)(?: -|$)/.exec(title)?.[1]
    : /--conf-path=(\/\S+)/.exec((await runBalancerTool(["nginx", "-V"])) ?? "")?.[1];
  return path === undefined ? null : realpath(path).catch(() => null);
}

/** The fields after the process's name, which may contain anything. */
async function statOf(pid: number): Promise<string[]> {
  const line = await readFile(`/proc/${pid}/stat`, "latin1").catch(() => "");
  return line.slice(line.lastIndexOf(")") + 2).split(" ");
}

export function signal(pid: number, name: "SIGHUP" | 0): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new BalancerError(
      `the agent may not signal nginx (${code}): run both as the same user, or give it CAP_KILL`,
    );
  }
}

/** Empty: there is no such process. */
async function titleOf(pid: number): Promise<string> {
  const line = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  return line.replaceAll("\0", " ").trim();
}

/** The workers that accept connections. */
export async function workersOf(master: number): Promise<number[]> {
  return (await allWorkersOf(master)).flatMap(({ pid, isOld }) => (isOld ? [] : [pid]));
}

/** The workers from before the last reload, or from before a binary upgrade. */
export async function oldWorkersOf(pidFile: string): Promise<Worker[]> {
  const master = await masterOf(pidFile);
  const former = Number(await readText(`${pidFile}.oldbin`));
  const old = (await allWorkersOf(master)).filter(({ isOld }) => isOld);
  return former > 0 && former !== master ? [...old, ...(await allWorkersOf(former))] : old;
}

async function allWorkersOf(master: number): Promise<Worker[]> {
  const workers: Worker[] = [];
  for (const pid of await candidatesOf(master)) {
    const title = await titleOf(pid);
    if (!title.startsWith(WORKER_TITLE)) continue;
    const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
    const field = (name: string): number => Number(new RegExp(`\n${name}:\t(\\d+)`).exec(status)?.[1]);
    if (field("PPid") === master)
      workers.push({ pid, user: { uid: field("Uid"), gid: field("Gid") }, isOld: title !== WORKER_TITLE });
  }
  return workers;
}

/** The children of a process, or all processes where the kernel does not list those. */
async function candidatesOf(parent: number): Promise<number[]> {
  const children = await readFile(`/proc/${parent}/task/${parent}/children`, "utf8").catch(() => null);
  return (children?.split(" ") ?? (await readdir("/proc"))).map(Number).filter((pid) => pid > 0);
}
