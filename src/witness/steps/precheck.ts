/**
 * Can this plan work from here? Checked before anything is touched: hooks that cannot be started and keys that cannot
 * be read would otherwise show when the old site is fenced already, and the way back needs them too.
 *
 * Only what would stop the plan counts: an announcement that cannot be made does not keep a failover from happening.
 * Planned moves, which have a precheck of their own, also need a fresh preflight check of the servers.
 */

import { hooksOf, type StepHook } from "../../config/commands.js";
import type { GroupConfig } from "../../core/model/config.js";
import { secretOf } from "../../core/model/route.js";
import type { StepName, StepOutcome } from "../../core/model/state.js";
import { commandRefusal } from "../../io/allow/guard.js";
import { startFault } from "../../io/exec/start-fault.js";
import { done, failed } from "../../io/outcome.js";
import { SecretError, type Secrets } from "../../io/secrets/secret.js";
import { labelOf } from "../../kinds/routes/drivers.js";
import type { StepContext } from "../../kinds/step-context.js";

/** One thing that would make a step fail. */
export interface PrecheckFailure {
  readonly step: StepName;
  readonly code: string;
  readonly message: string;
}

/**
 * Checks the remaining steps. Fails when one of them cannot work here. At another witness it may, so
 * it is tried again; only as a step of its own, which a planned move has while the old site serves, it ends the plan.
 * `checkServers` is called only if no hook or secret is missing.
 */
export async function precheck(
  { plan, group }: StepContext,
  secrets: Secrets,
  checkServers: (steps: readonly StepName[]) => Promise<readonly PrecheckFailure[]> = async () => [],
): Promise<StepOutcome> {
  const open = plan.steps
    .filter(({ status }) => status !== "done" && status !== "skipped")
    .map(({ step }) => step);
  const needed = open.filter((step) => step !== "announce");
  const missing = await findObstacles(group, needed, secrets);
  const obstacles = missing.length > 0 ? missing : await checkServers(open);
  const [first] = obstacles;
  if (first === undefined) return done("all hooks and keys are available");
  const message = `${describeObstacles(obstacles)}; nothing was changed in this attempt`;
  return failed(first.code, message, plan.steps[plan.cursor]?.step !== "precheck");
}

/** In one sentence, without a full stop. */
export function describeObstacles(obstacles: readonly PrecheckFailure[]): string {
  return obstacles.map(({ step, message }) => `${step}: ${message}`).join("; ");
}

/** Why the hook cannot start on this host. */
export async function obstaclesOfHook({ step, hook }: StepHook): Promise<PrecheckFailure[]> {
  const refusal = commandRefusal(hook.command);
  const fault = await startFault(hook.command[0] ?? "");
  return [
    ...(refusal === null ? [] : [{ step, code: "hook_not_started", message: refusal }]),
    ...(fault === null ? [] : [{ step, code: "hook_missing", message: `${fault.message}: ${fault.remedy}` }]),
  ];
}

/** The hooks and secrets of these steps that are missing on this host. */
export async function findObstacles(
  group: GroupConfig,
  steps: readonly StepName[],
  secrets: Secrets,
): Promise<PrecheckFailure[]> {
  const obstacles: PrecheckFailure[] = [];
  for (const one of hooksOf(group))
    if (steps.includes(one.step) && one.isPowerOff !== true) obstacles.push(...(await obstaclesOfHook(one)));
  for (const route of steps.includes("route") ? group.route : []) {
    const secret = secretOf(route);
    try {
      if (secret !== null) await secrets(secret.ref, secret.form);
    } catch (error) {
      if (!(error instanceof SecretError)) throw error;
      obstacles.push({ step: "route", code: error.code, message: `${labelOf(route)}: ${error.message}` });
    }
  }
  return obstacles;
}
