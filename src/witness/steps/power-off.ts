/** Runs a group's `powerOff` hook. It is no step of a plan: with `failsafe: always` it runs before there is one. */
import { randomUUID } from "node:crypto";
import type { StepOutcome } from "../../core/model/state.js";
import type { Effect } from "../../core/witness/contract.js";
import { failed } from "../../io/outcome.js";
import { hookEnvironment, runHookProgram } from "../../kinds/hook.js";
import type { StepDescription } from "../../kinds/step-context.js";

export type PowerOffOrder = Omit<Extract<Effect, { readonly kind: "power_off" }>, "kind">;

/** Never rejects; ends within the hook's timeout. */
export async function runPowerOff(
  { group, site, epoch }: PowerOffOrder,
  { cluster, witness }: Pick<StepDescription, "cluster" | "witness">,
  signal: AbortSignal,
): Promise<StepOutcome> {
  const hook = group.powerOff;
  if (hook === undefined) return failed("hook_not_started", `${group.id} has no powerOff hook`, false);
  const facts: StepDescription = {
    cluster,
    group: group.id,
    from: site,
    to: "",
    epoch,
    step: "powerOff",
    attempt: 1,
    kind: "failover",
    // A host may have come back under the same epoch, so an earlier success must not count for this run.
    idempotencyKey: `${group.id}:${epoch}:powerOff:${randomUUID()}`,
    witness,
    by: "policy",
    reason: `the agents of site ${site} are silent, and may still be serving`,
    evidence: [],
  };
  const environment = hookEnvironment(facts);
  return runHookProgram(hook, {
    facts,
    environment,
    whose: "every witness",
    deadlineMs: hook.timeoutMs,
    signal,
  });
}
