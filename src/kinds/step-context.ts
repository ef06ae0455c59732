/**
 * The context of one attempt of a step: the plan, the group, and how long it may take.
 *
 * `describeStep` builds the input of hooks and webhooks. Names are stable; new ones may be added.
 */
import type { ClusterConfig, GroupSite } from "../core/model/config.js";
import type { StepOutcome } from "../core/model/state.js";
import type { StepEffect } from "../core/witness/contract.js";
import { failed } from "../io/outcome.js";

export interface StepContext extends StepEffect {
  /** The configuration of this witness now: cluster name, embedded zones, witnesses. */
  readonly config: ClusterConfig;
  /** The witness that runs the step. */
  readonly witness: string;
  /** Ends the step early: its deadline, a cancel, or the end of the process. */
  readonly signal: AbortSignal;
}

/** What a hook reads as JSON and a webhook receives. */
export interface StepDescription {
  readonly cluster: string;
  readonly group: string;
  /** The site that gives the ticket up, or null. */
  readonly from: string | null;
  readonly to: string;
  readonly epoch: number;
  readonly step: string;
  readonly attempt: number;
  readonly kind: string;
  /** Equal for every attempt of one step: do the work once. */
  readonly idempotencyKey: string;
  readonly witness: string;
  readonly by: string;
  readonly reason: string;
  readonly evidence: readonly string[];
  /** For a route with `values`: that of site `to`. */
  readonly value?: string | undefined;
}

/** The facts of a step for programs outside. */
export function describeStep({ key, plan, config, witness }: StepContext): StepDescription {
  return {
    cluster: config.cluster,
    group: key.group,
    from: plan.from,
    to: plan.to,
    epoch: key.epoch,
    step: key.step,
    attempt: key.attempt,
    kind: plan.kind,
    idempotencyKey: `${key.group}:${key.epoch}:${key.step}`,
    witness,
    by: plan.by,
    reason: plan.reason,
    evidence: plan.evidence,
  };
}

/** The site that the plan moves to, as the group has it; undefined when it left the configuration meanwhile. */
export function targetSite({ plan, group }: StepContext): GroupSite | undefined {
  return group.sites.find((at) => at.site === plan.to);
}

/** The outcome of a step without a target. */
export function missingTarget({ plan, group }: StepContext): StepOutcome {
  const message = `group ${group.id} no longer has site ${plan.to}: it was removed from the configuration`;
  return failed("unknown_site", message, false);
}

/** Whether people or a failback move a group whose site still works: then there is time, and a way back. */
export function isPlannedMove({ plan }: StepContext): boolean {
  return (plan.kind === "switchover" || plan.kind === "failback") && plan.leavesDownSite !== true;
}
