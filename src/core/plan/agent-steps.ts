/** The part that agents play in a step, and how it affects the outcome. */

import { agentHookMs, agentTarget, hasOrder, holdersOf } from "../model/agents/lease.js";
import { type GroupConfig, targetKey } from "../model/config.js";
import { hasAllWrites } from "../model/database/data.js";
import { isLeased } from "../model/group.js";
import type { StepKey, StepName, StepOutcome, StepRecord } from "../model/state.js";
import { asClause } from "../model/step.js";
import { isTakeoverPlan } from "../model/takeover.js";
import { deadlineMs, leaderRuns } from "./steps.js";
import type { PlanInput } from "./types.js";

/** The input needed for a step in which agents take part. */
type AgentsInput = Pick<PlanInput, "group" | "state" | "verdicts" | "agents" | "nowMs">;

/** Whether agents alone carry out the step, while the leader only watches. */
export function isAgentsOnly({ group, state }: PlanInput, step: StepName): boolean {
  if (step !== "fence") return !leaderRuns(group, step);
  return group.fence.kind === "agent" || (group.fence.kind === "none" && isLeased(state.ticket));
}

/**
 * The overall outcome of a step that the leader ran itself. It is done when the agents have also done their part: run
 * the hook of that name, or let traffic in. Null until then.
 */
export function outcomeWithAgents(
  input: AgentsInput,
  record: StepRecord,
  ended: { readonly key: StepKey; readonly outcome: StepOutcome },
): StepOutcome | null {
  const { group, agents, nowMs } = input;
  const { key } = ended;
  // The configuration may change to a fence command while agents' leases still run: then both are needed.
  const isFence = key.step === "fence";
  const outcome = isFence ? unlessVouchedOff(input, ended.outcome) : ended.outcome;
  const isShared = isFence
    ? isLeased(input.state.ticket)
    : key.step === "route"
      ? group.fence.kind === "agent"
      : hasOrder(group, key.step) || (key.step === "verify" && group.data !== undefined);
  if (!isShared || outcome.kind !== "done") return outcome;
  const theirs = isFence ? agents.fenced() : (agents.done(key) ?? nobodyDrains(input, key.step));
  if (theirs === null && isFence) return null;
  if (theirs?.kind === "done") {
    const detail = [outcome.detail, theirs.detail].filter((one) => one !== "").join("\n");
    return { ...outcome, message: `${asClause(outcome)}; ${theirs.message}`, detail };
  }
  if (theirs !== null) return theirs;
  const allowedMs = deadlineMs(group, key.step);
  return nowMs < (record.begunAtMs ?? 0) + allowedMs ? null : overdue(group, key.step, allowedMs);
}

/** A fence command often cannot reach a lost site. In a takeover, the operator's word replaces its success. */
function unlessVouchedOff({ state }: AgentsInput, outcome: StepOutcome): StepOutcome {
  const { plan } = state;
  if (outcome.kind === "done" || plan === null || !isTakeoverPlan(state, plan.kind)) return outcome;
  const message = `${plan.by} confirms that site ${plan.from} is off; the hook did not succeed: ${outcome.message}`;
  return { ...outcome, kind: "done", code: "ok", message };
}

/** Waiting for the agents of a lost site to drain it would only delay the switch away from it. */
export function nobodyDrains({ group, state, verdicts }: AgentsInput, step: StepName): StepOutcome | null {
  const { lease, site } = state.ticket;
  if (step !== "drain" || lease === undefined || site === null) return null;
  const holders = holdersOf(group, state.ticket);
  const targets = verdicts.find((one) => one.site === site)?.targets ?? [];
  const isLost = (agent: string): boolean =>
    targets.find(({ target }) => target === targetKey(group.id, site, agentTarget(agent)))?.verdict ===
    "down";
  if (!holders.every(isLost)) return null;
  const message = `no agent is left to drain ${site}: a majority hears nothing from ${holders.join(", ")}`;
  const { plan } = state;
  // A planned move loses nothing. If the site stays lost, a failover follows under its own rules.
  if (
    group.data !== undefined &&
    plan !== null &&
    plan.leavesDownSite !== true &&
    !hasAllWrites(state, plan.to)
  )
    return { kind: "failed", code: "data_job_failed", message, retriable: false, detail: "" };
  return { kind: "done", code: "ok", message, retriable: true, detail: "" };
}

/** The outcome of a step that the agents did not finish in time. */
export function overdue(group: GroupConfig, step: StepName, allowedMs: number): StepOutcome {
  // Running requests are not worth a failed move.
  if (step === "drain" && agentHookMs(group, step) === null) {
    const message = `not every agent had finished its running requests within ${allowedMs} ms`;
    return { kind: "done", code: "ok", message, retriable: true, detail: "" };
  }
  return {
    kind: "unknown",
    code: "deadline",
    message: `not every agent was done with ${step} within ${allowedMs} ms: \`pointsman agents\` shows which`,
    retriable: true,
    detail: "",
  };
}
