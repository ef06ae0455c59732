/**
 * Exec probe: the operator's own check. The exit code is the target's verdict; a check that does not end in time
 * is silence.
 *
 * A check that could not run says nothing of the target: no such program, a crash by a signal, or the exit codes 126
 * and 127 by which shells say the same. Monitoring plugins say it with 3 (UNKNOWN), and with 1 (WARNING) that the
 * service works, but badly. Many plain scripts and `systemctl is-active` mean "not running" by these codes, so they
 * are read so only where the first line of the output has that word, as a plugin's does, or where the operator expects
 * both 0 and 1. It sees PATH, HOME and the like, the POINTSMAN_ variables below, and nothing else of the
 * witness's environment. What it leaves running is killed.
 */

import type { ProbeResult } from "../../../core/model/observation.js";
import { baseEnvironment, runCommand } from "../../../io/exec/run-command.js";
import { startFault } from "../../../io/exec/start-fault.js";
import { oneLine } from "../../../io/log/printable.js";
import type { CheckContext, CheckDriver } from "../driver.js";
import type { ExecProbe } from "./spec.js";

/** Of shells: not executable, not found. */
const NOT_RUN: readonly number[] = [126, 127];

/** Runs the check. Never rejects. */
async function probeExec(spec: ExecProbe, options: CheckContext): Promise<ProbeResult> {
  const { timeoutMs, signal, target } = options;
  const program = oneLine(spec.command[0] ?? "", 80);
  // A `client` check has no site.
  const [group = "", site = ""] = target.split("/").slice(0, -1);
  const result = await runCommand({
    command: spec.command,
    env: baseEnvironment({
      POINTSMAN_TARGET: target,
      POINTSMAN_SITE: site,
      POINTSMAN_PRIMARY: options.primaryOf?.(group) ?? "",
      POINTSMAN_TIMEOUT_MS: String(timeoutMs),
    }),
    timeoutMs,
    signal,
    leftovers: "kill",
  });
  const lastLine = oneLine(result.output.trimEnd().split("\n").at(-1) ?? "", 160);
  const tail = lastLine === "" ? "" : `: ${lastLine}`;
  if (result.spawnError !== null) {
    const fault = await startFault(spec.command[0] ?? "");
    const why = fault === null ? result.spawnError.message : `${fault.message}: ${fault.remedy}`;
    return { kind: "failed", text: `cannot run ${program}: ${oneLine(why)} (${result.spawnError.code})` };
  }
  if (result.aborted) return { kind: "failed", text: "this witness is stopping" };
  if (result.timedOut)
    return { kind: "ambiguous", text: `${program} did not finish in ${timeoutMs} ms${tail}` };
  const { exitCode, durationMs: rttMs } = result;
  if (exitCode === null) return { kind: "failed", text: `${program} was killed by ${result.signal}${tail}` };
  const expected = [spec.expectExit, ...(spec.alsoExpectExit ?? [])];
  if (expected.includes(exitCode))
    return {
      kind: "ok",
      rttMs,
      text: `${program} exit ${exitCode}${tail}`,
      ...blindness(program, result.output, expected),
    };
  const problem = problemOf(exitCode, result.output, expected);
  if (problem !== null) {
    const ran = NOT_RUN.includes(exitCode) ? {} : ({ ran: true } as const);
    return { kind: "failed", text: `${program} exit ${exitCode}, ${problem}${tail}`, ...ran };
  }
  const text = `${program} exit ${exitCode}, expected ${expected.join(" or ")}${tail}`;
  return { kind: "definite", rttMs, text };
}

/** Why the way the check ended says nothing about the target; null: the target is down. */
function problemOf(exitCode: number, output: string, expected: readonly number[]): string | null {
  if (NOT_RUN.includes(exitCode)) return "could not run";
  const [firstLine = ""] = output.split("\n", 1);
  if (exitCode === 1 && /\bWARNING\b/.test(firstLine)) return "WARNING";
  const isPlugin = /\bUNKNOWN\b/.test(firstLine) || (expected.includes(0) && expected.includes(1));
  return exitCode === 3 && isPlugin ? "UNKNOWN" : null;
}

/** A passing command that prints a warning, of ssh or psql perhaps, will print it when it fails too. */
function blindness(
  program: string,
  output: string,
  expected: readonly number[],
): { readonly blind?: string } {
  // A plugin says OK, and may go on to count its warnings.
  if (expected.includes(1) || /^.*\bOK\b/.test(output) || problemOf(1, output, expected) === null) return {};
  return {
    blind: `${program} prints WARNING in its first line even when it passes, so exit code 1 would not count as a failure: remove that warning from its output`,
  };
}

export const exec: CheckDriver<ExecProbe> = { run: probeExec };
