/** Finds the process behind a pid file, a name, a systemd unit or a container. Linux only: it reads /proc. */

import { readFileSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import type { ProcessWatch } from "../../config/host-config.js";
import type { CommandResult } from "../../io/exec/run-command.js";
import { TOOL_MS_MAX } from "../../io/limits/host.js";
import type { Found } from "./contract.js";
import { isUpgrading } from "./package-manager.js";
import { readUnit } from "./systemd/systemctl.js";
import { UnitWatch, WATCHED_PROPERTIES } from "./systemd/unit-watch.js";
import { tryTool } from "./tools.js";

export type { Found };

/** How many bytes of a process name the kernel keeps. */
const NAME_BYTES = 15;

/** Describes the watch for messages. */
export function describeWatch({ kind, name }: ProcessWatch): string {
  return kind === "pidFile" ? `the process of ${name}` : `${kind} ${name}`;
}

/**
 * When the process started, in ticks since boot, which distinguishes it from a later one with the same pid; null: it
 * has ended. Throws if /proc cannot be read.
 */
export function startOf(pid: number): number | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // Its name, in parentheses, may contain anything.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" || fields[0] === "X" ? null : Number(fields[19]);
  } catch (error) {
    if (isGone(error)) return null;
    throw error;
  }
}

/** Never rejects. `history`: what earlier calls have learnt about a unit. */
export async function findProcess(watch: ProcessWatch, history = new UnitWatch(watch)): Promise<Found> {
  const unit = (name: string): Promise<Found> => byUnit(name, history);
  const finders = { pidFile: byPidFile, process: byName, unit, container: byContainer };
  try {
    return await finders[watch.kind](watch.name);
  } catch (error) {
    return { kind: "unknown", why: error instanceof Error ? error.message : String(error) };
  }
}

function isGone(error: unknown): boolean {
  return ["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "");
}

/** Null: there is no such file. */
function textOf(path: string): Promise<string | null> {
  return readFile(path, "utf8").catch((error: unknown) => (isGone(error) ? null : Promise.reject(error)));
}

async function byPidFile(path: string): Promise<Found> {
  const text = await textOf(path);
  if (text === null) return { kind: "absent", why: `there is no ${path}` };
  // PostgreSQL writes more lines after it.
  const pid = Number(/^\s*(\d{1,9})(?!\S)/.exec(text)?.[1] ?? 0);
  if (pid === 0) return { kind: "absent", why: `${path} holds no pid` };
  return startOf(pid) === null
    ? { kind: "absent", why: `process ${pid} of ${path} has ended` }
    : { kind: "running", pid };
}

/** The oldest of that name: its workers come and go. */
async function byName(name: string): Promise<Found> {
  const kept = `${Buffer.from(name).toString("utf8", 0, NAME_BYTES)}\n`;
  let oldest: { readonly pid: number; readonly start: number } | null = null;
  for (const pid of (await readdir("/proc")).map(Number).filter(Number.isInteger)) {
    const start = (await textOf(`/proc/${pid}/comm`)) === kept ? startOf(pid) : null;
    if (start !== null && (oldest === null || start < oldest.start)) oldest = { pid, start };
  }
  return oldest === null
    ? { kind: "absent", why: `no process is named ${name}` }
    : { kind: "running", pid: oldest.pid };
}

async function byUnit(name: string, history: UnitWatch): Promise<Found> {
  const result = await tryTool("systemctl", ["show", `--property=${WATCHED_PROPERTIES.join()}`, "--", name]);
  const unit = readUnit(result.output);
  if (unit.ActiveState === "") return noAnswer("systemctl", result);
  return history.judge(unit, performance.now(), isUpgrading);
}

async function byContainer(name: string): Promise<Found> {
  const args = ["container", "inspect", "--format", "{{.State.Status}} {{.State.Pid}}", "--", name];
  let result = await tryTool("docker", args);
  if (result.spawnError?.code === "ENOENT") result = await tryTool("podman", args);
  if (/no such (container|object)/i.test(result.output))
    return { kind: "absent", why: `there is no container ${name}` };
  const [, state, pid] = /^(\w+) (\d+)$/m.exec(result.output) ?? [];
  if (state === undefined) return noAnswer("docker or podman", result);
  return state === "running"
    ? { kind: "running", pid: Number(pid) || null }
    : { kind: "absent", why: `container ${name} is ${state}` };
}

function noAnswer(tool: string, { spawnError, timedOut, output }: CommandResult): Found {
  if (spawnError !== null)
    return { kind: "unknown", why: `${tool} could not be started (${spawnError.code})` };
  const what = timedOut ? `did not end within ${TOOL_MS_MAX} ms` : `said: ${output.trim().split("\n")[0]}`;
  return { kind: "unknown", why: `${tool} ${what}` };
}
