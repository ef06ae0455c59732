/** Follows a plan to its end, prints each step, and sets the exit code from the result. */
import { type Command, Option } from "commander";
import type { SwitchResult } from "../../client/wait-for-switch.js";
import type { Plan } from "../../core/model/state.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { renderStep, stepTrouble } from "../../text/plan.js";
import { type Cli, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import { CliError, EXIT } from "../exit-codes.js";
import { printAccepted } from "../render/accepted.js";
import { withClient } from "../request/ask.js";
import { parseDuration, type WaitOptions } from "../request/options.js";

/** Adds `--wait` and `--wait-timeout`. */
export function withWaiting(command: Command): Command {
  return command
    .option(
      "--wait",
      "wait until the switch ends, print each step, and set the exit code from the result",
      false,
    )
    .addOption(
      new Option(
        "--wait-timeout <duration>",
        "with --wait: stop waiting after this time; the switch continues",
      )
        .argParser(parseDuration)
        .default(300_000, "5m"),
    );
}

/** What was asked for. `to`: null when the cluster chose the site. */
export interface Asked {
  readonly group: string;
  readonly what: string;
  readonly to: string | null;
}

/** Prints that the plan is decided, and with `--wait` each step until it ends. Returns the finished plan. */
export async function followPlan(
  asked: Asked,
  accepted: AcceptedResponse,
  options: WaitOptions,
  cli: Cli,
): Promise<Plan | null> {
  if (!options.wait) {
    printAccepted(accepted, options, cli);
    cli.note(`The switch continues in the background. To follow it: pointsman watch ${asked.group}`);
    return null;
  }
  if (!options.json) printAccepted(accepted, options, cli);
  const result = await waitForPlan(asked, accepted, options, cli);
  printResult(asked, result, accepted, options, cli);
  return result.plan;
}

async function waitForPlan(
  { group, what }: Asked,
  accepted: AcceptedResponse,
  options: WaitOptions,
  cli: Cli,
): Promise<SwitchResult> {
  const lastReported = new Map<string, string>();
  const onProgress = (plan: Plan, nowMs: number): void => {
    if (!options.json) printSteps(plan, nowMs, lastReported, cli);
  };
  const result = await withClient(options, cli.note, (client) =>
    client.waitForSwitch(group, accepted, { timeoutMs: options.waitTimeout, onProgress }),
  ).catch((error: unknown) => {
    if (!(error instanceof CliError) || error.code !== "still_running") throw error;
    const message = `the ${what} has not ended after ${span(options.waitTimeout)}, and is still running. To follow it: pointsman watch ${group}`;
    throw new CliError(error.exit, error.code, message, error.facts);
  });
  if (result.isHeld)
    cli.note(`${group} is still on hold. To allow automatic switches again: pointsman resume ${group}`);
  return result;
}

/** Prints the steps whose state has changed since they were last printed. */
function printSteps(plan: Plan, nowMs: number, lastReported: Map<string, string>, cli: Cli): void {
  for (const step of plan.steps) {
    if (step.status === "pending") continue;
    const state = `${step.status} ${step.attempt}`;
    if (lastReported.get(step.step) === state) continue;
    lastReported.set(step.step, state);
    const line = renderStep(step, nowMs, cli.paint);
    const trouble = stepTrouble(printable(step));
    cli.out(`  ${line}`);
    if (trouble !== null) cli.out(`    ${cli.paint.red(trouble)}`);
  }
}

/** Prints a plan that reached its site; throws `CliError` for any other. */
function printResult(
  { what, to }: Asked,
  { reached, message, plan }: SwitchResult,
  { index, epoch }: AcceptedResponse,
  { json }: WaitOptions,
  cli: Cli,
): void {
  const site = to ?? plan?.to ?? "the proposed site";
  if (!reached) {
    const facts = { index, epoch, plan };
    throw new CliError(
      EXIT.unfinished,
      "plan_failed",
      `the ${what} did not reach ${site}: ${message}`,
      facts,
    );
  }
  if (json) cli.json({ index, epoch, message, plan });
  else cli.out(`${site} is primary: ${printable(message)}`);
}
