/**
 * Starts the programs that are needed once for each address, from a shell that is already running.
 *
 * Forking the agent blocks it for milliseconds, which would delay an announcement, and with many addresses the renewal
 * of leases. Programs that are requested together run side by side in one shell.
 */

import { KeptProcess, type KeptProgram, type ProcessLost } from "../../io/exec/kept-process.js";
import { TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../io/limits/host.js";
import { batches, type Waiting } from "./batches.js";
import { isNotStarted, noTool, type Tool, toolFailed } from "./tools.js";

export type ToolCommand = readonly [Tool | "ss", ...string[]];

export interface Launched {
  readonly exitCode: number;
  /** Its beginning. */
  readonly output: string;
}

const SHELL: KeptProgram = {
  command: "/bin/sh",
  markerCommand: "wait; echo end-of-answer",
  marker: /end-of-answer\n/,
  timeoutMs: TOOL_MS_MAX,
  answerMax: TOOL_OUTPUT_BYTES_MAX,
};
/** One for repeated announcements, and one that is free for a failover. */
const IDLE_MAX = 2;
/** So many programs start in a small part of the time limit that they share. */
const BATCH_MAX = 64;

const idle: KeptProcess[] = [];

/** Rejects like `runTool`. */
export const launch: (command: ToolCommand) => Promise<Launched> = batches(setImmediate, runAll, BATCH_MAX);

/** Starts a shell before it is needed. */
export function prepareLauncher(): void {
  void runAll([]);
}

async function runAll(batch: readonly Waiting<ToolCommand, Launched>[]): Promise<void> {
  const shell = idle.pop() ?? new KeptProcess(SHELL);
  // A short result is written in one piece, so results do not mix.
  const jobs = batch.map(
    ({ request }, at) =>
      `{ said=$(exec ${request.map(quoted).join(" ")} 2>&1); printf '\\0%s %s %.900s' ${at} $? "$said"; } </dev/null &`,
  );
  const answer = await shell.ask(jobs.join("\n"), TOOL_MS_MAX).catch(({ output }: ProcessLost) => output);
  if (idle.length < IDLE_MAX) idle.push(shell);
  else shell.close();
  for (const [at, { request, resolve, reject }] of batch.entries()) {
    const [, status, output = ""] = new RegExp(`\0${at} (\\d+) ([^\0]*)`).exec(answer) ?? [];
    if (status === undefined)
      reject(toolFailed(request, `${request[0]} did not end within ${TOOL_MS_MAX} ms`));
    else if (isNotStarted(Number(status))) reject(noTool(request[0], output));
    else resolve({ exitCode: Number(status), output });
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
