/**
 * Runs a task of root-tasks.ts outside the agent's sandbox, which can neither write to /etc nor see other users'
 * sockets. Under systemd that takes a transient unit. Task and answer travel in files, because a pipe to a unit needs
 * D-Bus, which servers may lack.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { baseEnvironment, runCommand } from "../../io/exec/run-command.js";
import { TOOL_OUTPUT_BYTES_MAX } from "../../io/limits/host.js";
import { oneLine } from "../../io/log/printable.js";
import { AGENT_UNIT } from "../host/systemd/database-units.js";
import { LEASE_DIRECTORY } from "../host/systemd/service-deadline.js";
import { hasSystemd } from "../host/systemd/systemctl.js";
import type { ROOT_TASKS } from "./root-tasks.js";

const PROGRAM = fileURLToPath(new URL("./root-main.js", import.meta.url));
/** Enough for services that use all of their time to stop. Unit: s. */
const TASK_SECONDS = 600;

type Tasks = typeof ROOT_TASKS;

/** Whether this process is the one that the supplied unit runs. */
export function isAgentUnit(): boolean {
  return isUnit() && readFileSync("/proc/self/cgroup", "utf8").includes(`/${AGENT_UNIT}\n`);
}

function isUnit(): boolean {
  return process.env["INVOCATION_ID"] !== undefined && hasSystemd() && process.getuid?.() === 0;
}

/** Rejects with the task's own message, or with the reason why it did not run. */
export async function asRoot<Name extends keyof Tasks>(
  name: Name,
  argument: Parameters<Tasks[Name]>[0],
): Promise<Awaited<ReturnType<Tasks[Name]>>> {
  if (isUnit()) mkdirSync(LEASE_DIRECTORY, { recursive: true, mode: 0o755 });
  const folder = mkdtempSync(join(isUnit() ? LEASE_DIRECTORY : tmpdir(), "pointsman-task-"));
  try {
    writeFileSync(join(folder, "task"), JSON.stringify({ name, argument }));
    // The task of an agent that was killed may still be running. `flock` would create a missing path as a file.
    const { dataDir } = argument.config;
    const lock = name === "describe" || !existsSync(dataDir) ? [] : ["flock", dataDir];
    const unit = [
      ...["systemd-run", "--quiet", "--collect", "--no-ask-password", `--unit=${basename(folder)}`],
      ...["--property=Type=oneshot", `--property=TimeoutStartSec=${TASK_SECONDS}`],
      `--setenv=PATH=${process.env["PATH"]}`,
    ];
    const { output, spawnError } = await runCommand({
      command: [...(isUnit() ? unit : []), ...lock, process.execPath, PROGRAM, folder],
      configured: null,
      env: baseEnvironment({ LC_ALL: "C" }),
      timeoutMs: TASK_SECONDS * 1000,
      outputLimit: TOOL_OUTPUT_BYTES_MAX,
    });
    let answer: { value: Awaited<ReturnType<Tasks[Name]>>; error?: string };
    try {
      answer = JSON.parse(readFileSync(join(folder, "answer"), "utf8"));
    } catch {
      const why = spawnError?.message ?? oneLine(output, 200);
      throw new Error(`the agent's helper ended without an answer (${why || "it was killed"}): try again`);
    }
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.value;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
