/**
 * The hooks that an agent runs on its own host: drain, promote, demote. They receive the same facts as a witness's
 * hooks, under the same names, with the agent and its site in place of the witness.
 */

import type { HostConfig } from "../../config/host-config.js";
import type { HookOrder } from "../../core/agent/contract.js";
import { leavesFailedSite } from "../../core/model/primary-checks.js";
import type { StepOutcome } from "../../core/model/state.js";
import { done } from "../../io/outcome.js";
import { runHookProgram } from "../../kinds/hook.js";

export interface Rehearsal extends Omit<HookOrder, "plan"> {
  readonly plan: {
    readonly kind: "rehearsal";
    readonly from: string | null;
    readonly to: string | null;
    readonly reason: "";
  };
}

/** Runs it, if the group has one of that name. Never rejects. */
export async function runAgentHook(
  config: HostConfig,
  order: HookOrder,
  signal: AbortSignal,
): Promise<StepOutcome> {
  const hook = config.groups.find(({ group }) => group === order.group)?.hooks[order.name] ?? null;
  if (hook === null) return done(`agent ${config.agent} has no ${order.name} hook`);
  return runWithFacts(config, hook, order, signal);
}

/** Runs a hook's command, or its rehearsal. Never rejects. */
export function runWithFacts(
  config: Pick<HostConfig, "cluster" | "agent" | "site">,
  hook: Parameters<typeof runHookProgram>[0],
  order: HookOrder | Rehearsal,
  signal: AbortSignal,
): Promise<StepOutcome> {
  const { plan, data } = order;
  const facts = {
    cluster: config.cluster,
    group: order.group,
    // A demote is local to the agent, which knows only that its site is giving up the group.
    from: plan === null ? config.site : plan.from,
    to: plan?.to ?? null,
    epoch: order.epoch,
    step: order.name,
    attempt: order.attempt,
    kind: plan?.kind ?? null,
    // A forced failover has the kind `switchover`.
    fromDown: plan !== null && plan.kind !== "rehearsal" && leavesFailedSite(plan),
    idempotencyKey: `${order.group}:${order.epoch}:${plan?.kind === "rehearsal" ? plan.kind : order.name}`,
    agent: config.agent,
    site: config.site,
    reason: plan?.reason ?? null,
    ...(data && { primaryPosition: data.position, primaryAgeMs: data.ageMs, synced: data.synced }),
  };
  return runHookProgram(hook, {
    facts,
    environment: {
      POINTSMAN_CLUSTER: facts.cluster,
      POINTSMAN_GROUP: facts.group,
      POINTSMAN_FROM: facts.from ?? "",
      POINTSMAN_TO: facts.to ?? "",
      POINTSMAN_EPOCH: String(facts.epoch),
      POINTSMAN_STEP: facts.step,
      POINTSMAN_ATTEMPT: String(facts.attempt),
      POINTSMAN_KIND: facts.kind ?? "",
      POINTSMAN_FROM_DOWN: String(facts.fromDown),
      POINTSMAN_IDEMPOTENCY_KEY: facts.idempotencyKey,
      POINTSMAN_AGENT: facts.agent,
      POINTSMAN_SITE: facts.site,
      ...(data && {
        POINTSMAN_PRIMARY_POSITION: String(data.position ?? ""),
        POINTSMAN_PRIMARY_AGE_MS: String(data.ageMs ?? ""),
        POINTSMAN_SYNCED: data.synced.join(","),
      }),
    },
    whose: `the host of agent ${config.agent}`,
    isAgentHook: true,
    deadlineMs: order.deadlineMs,
    signal,
  });
}
