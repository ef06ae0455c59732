/**
 * Exec hooks of a plan: drain, fence, promote, and announcements by command.
 *
 * The hook gets the facts as environment and as one line of JSON on its standard input. Its exit code is its
 * result: 0 is done, 75 (EX_TEMPFAIL) is "ask me again", anything else failed. A hook that was stopped, by its
 * timeout or by a signal, may have done its work: unknown. It must be idempotent by
 * POINTSMAN_IDEMPOTENCY_KEY, because a step is run again after a lost leader.
 */

import type { StepOutcome } from "../core/model/state.js";
import { commandRefusal } from "../io/allow/guard.js";
import { baseEnvironment, type CommandResult, runCommand } from "../io/exec/run-command.js";
import { type StartFault, startFault } from "../io/exec/start-fault.js";
import { HOOK_OUTPUT_BYTES_MAX } from "../io/limits/host.js";
import { oneLine } from "../io/log/printable.js";
import { done, failed, unknown } from "../io/outcome.js";
import type { ExecHook } from "./routes/spec.js";
import { describeStep, type StepContext, type StepDescription } from "./step-context.js";

/** EX_TEMPFAIL of sysexits.h. */
const EXIT_TEMPFAIL = 75;
/** The hook's own timer is delayed so that this process, which knows more, stops it first. Unit: ms. */
const SLACK_MS = 500;
/** 128 and SIGKILL. */
const EXIT_KILLED = 137;
/** Transient failures to start: out of processes, memory or descriptors, or the program is being replaced. */
const TRANSIENT_SPAWN_ERRORS: readonly string[] = ["EAGAIN", "ENOMEM", "EMFILE", "ENFILE", "ETXTBSY"];

/** Runs the hook of a witness. `more` is added to the facts; `records` and `loss` only in the JSON. Never rejects. */
export function runHook(
  hook: ExecHook,
  context: StepContext,
  more: {
    readonly result?: string;
    readonly records?: unknown;
    readonly loss?: unknown;
    readonly value?: string | undefined;
    readonly idempotencyKey?: string;
  } = {},
): Promise<StepOutcome> {
  const facts = { ...describeStep(context), ...more };
  return runHookProgram(hook, {
    facts,
    environment: {
      ...hookEnvironment(facts),
      ...(more.result === undefined ? {} : { POINTSMAN_RESULT: more.result }),
    },
    whose: "every witness",
    deadlineMs: context.deadlineMs,
    signal: context.signal,
  });
}

/** A hook's input, and how long it may take. */
export interface HookCall {
  /** One line of JSON on its standard input. */
  readonly facts: unknown;
  readonly environment: Readonly<Record<string, string>>;
  /** Where it has to be installed, for the message when it is not. */
  readonly whose: string;
  /** It comes from an agent's own file, which needs no allowlist entry. */
  readonly isAgentHook?: true;
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

/** Runs a hook of a witness or an agent, and interprets how it ended. Never rejects. */
export async function runHookProgram(hook: ExecHook, call: HookCall): Promise<StepOutcome> {
  return (await runHookForOutput(hook, call)).outcome;
}

/** The same, with what it wrote to standard output. */
export async function runHookForOutput(
  hook: ExecHook,
  call: HookCall,
): Promise<{ readonly outcome: StepOutcome; readonly stdout: string }> {
  const timeoutMs = Math.max(1, Math.min(hook.timeoutMs, call.deadlineMs));
  const result = await runCommand({
    command: await bounded(hook.command, timeoutMs),
    configured: call.isAgentHook === true ? null : hook.command,
    env: baseEnvironment(call.environment),
    stdinJson: call.facts,
    timeoutMs,
    // Time to tidy up: the last quarter, two seconds at most.
    graceMs: Math.min(2000, Math.floor(timeoutMs / 4)),
    signal: call.signal,
    outputLimit: HOOK_OUTPUT_BYTES_MAX,
  });
  const program = hook.command[0] ?? "";
  const refusal =
    result.spawnError === null || call.isAgentHook === true ? null : commandRefusal(hook.command);
  if (refusal !== null) return { outcome: failed("hook_not_started", refusal, true), stdout: "" };
  const fault = result.spawnError === null ? null : await startFault(program);
  return {
    outcome: hookOutcome(program, { ...result, fault }, timeoutMs, call.whose),
    stdout: result.stdout,
  };
}

/**
 * Wraps the command in its own timer, so that it times out even if its parent was killed or is paused:
 * the next leader counts on that. Without coreutils' `timeout` it is as it was.
 */
async function bounded(command: readonly string[], timeoutMs: number): Promise<readonly string[]> {
  const canWrap = (await startFault("timeout")) === null && (await startFault(command[0] ?? "")) === null;
  return canWrap
    ? ["timeout", "-s", "KILL", String(Math.ceil((timeoutMs + SLACK_MS) / 1000)), ...command]
    : command;
}

/** The facts as environment; what may be long or free text is in the JSON only. */
export function hookEnvironment(facts: StepDescription): Record<string, string> {
  return {
    POINTSMAN_CLUSTER: facts.cluster,
    POINTSMAN_GROUP: facts.group,
    POINTSMAN_FROM: facts.from ?? "",
    POINTSMAN_TO: facts.to,
    POINTSMAN_EPOCH: String(facts.epoch),
    POINTSMAN_STEP: facts.step,
    POINTSMAN_ATTEMPT: String(facts.attempt),
    POINTSMAN_KIND: facts.kind,
    POINTSMAN_IDEMPOTENCY_KEY: facts.idempotencyKey,
    POINTSMAN_WITNESS: facts.witness,
    ...(facts.value === undefined ? {} : { POINTSMAN_VALUE: facts.value }),
  };
}

/** The endings of `hookOutcome`'s messages that apply only to a real switch. */
const ADVICE = {
  output: ": check its output",
  memory: ": check its output, and whether the machine ran out of memory",
  maybeDone: "; it may have done its work",
};

/** A failure outside a switch, as in a rehearsal: the last line of output takes the place of the advice. */
export function describeFailure({ message, detail }: StepOutcome): string {
  const lastLine = oneLine(detail.split("\n").at(-1) ?? "");
  const advice = Object.values(ADVICE).find((ending) => message.endsWith(ending)) ?? "";
  return `${message.slice(0, message.length - advice.length)}${lastLine && `: ${lastLine}`}`;
}

/** `fault`: why it could not be started, where that is known. */
function hookOutcome(
  program: string,
  result: CommandResult & { readonly fault: StartFault | null },
  timeoutMs: number,
  whose: string,
): StepOutcome {
  const tookMs = Math.round(result.durationMs);
  const detail = outputDetail(result);
  const { exitCode, signal, spawnError, fault } = result;
  if (spawnError !== null) {
    const message =
      fault === null
        ? `${program} could not be started (${spawnError.code})`
        : `${fault.message} (${spawnError.code}): ${fault.remedy}, on ${whose}`;
    return failed("hook_not_started", message, TRANSIENT_SPAWN_ERRORS.includes(spawnError.code), detail);
  }
  // A command that was told to stop was interrupted mid-work, whatever its exit code.
  if (result.timedOut) {
    return unknown(
      "hook_timeout",
      `${program} did not finish within ${timeoutMs} ms and was stopped${ADVICE.maybeDone}`,
      detail,
    );
  }
  if (result.aborted)
    return unknown("cancelled", `${program} was stopped, and may have done its work`, detail);
  if (exitCode === 0) return done(`${program} succeeded in ${tookMs} ms`, detail);
  if (exitCode === EXIT_TEMPFAIL) {
    return unknown("hook_tempfail", `${program} asks to be run again (exit code ${EXIT_TEMPFAIL})`, detail);
  }
  // Killed by its own timer or for lack of memory: this is how a shell reports that for a child.
  if (exitCode === EXIT_KILLED)
    return unknown("hook_killed", `${program} was killed while running${ADVICE.memory}`, detail);
  if (exitCode === null)
    return unknown(
      "hook_killed",
      `${program} was killed by ${signal ?? "an unknown signal"}${ADVICE.maybeDone}`,
      detail,
    );
  return failed("hook_failed", `${program} failed with exit code ${exitCode}${ADVICE.output}`, true, detail);
}

function outputDetail({ output, outputBytes, outputCut }: CommandResult): string {
  if (!outputCut) return output.trimEnd();
  const lost = outputBytes - Buffer.byteLength(output);
  return `(the first ${lost} of ${outputBytes} bytes of output were not kept)\n${output.trimEnd()}`;
}
