/** The part that agents play in a step, and how it affects the outcome. */
import { targetKey } from "../model/config.js";
import { isLeased } from "../model/group.js";
import { agentHookMs, agentTarget, holdersOf } from "../model/lease.js";
import type { StepKey, StepName, StepOutcome, StepRecord } from "../model/state.js";
import { deadlineMs, leaderRuns } from "./steps.js";
import type { PlanInput } from "./types.js";

/** What is looked at where agents have a part in a step. */
type AgentsInput = Pick<PlanInput, "group" | "state" | "verdicts" | "agents" | "nowMs">;

/** The step is carried out by agents alone: the leader orders nothing, and watches. */
export function isAgents({ group, state }: PlanInput, step: StepName): boolean {
  if (step !== "fence") return !leaderRuns(group, step);
  return group.fence.kind === "agent" || (group.fence.kind === "none" && isLeased(state.ticket));
}

/**
 * What became of a step that the leader itself ran: it is done when the agents are done with their part too, the hooks
 * of that name, or to let traffic in. Null: they are not.
 */
export function outcomeWithAgents(
  input: AgentsInput,
  record: StepRecord,
  ended: { readonly key: StepKey; readonly outcome: StepOutcome },
): StepOutcome | null {
  const { group, agents, nowMs } = input;
  const { key, outcome } = ended;
  // A document may give the fence to a command while what agents were given still runs: then it takes both.
  const isFence = key.step === "fence";
  const isShared = isFence
    ? isLeased(input.state.ticket)
    : key.step === "route"
      ? group.fence.kind === "agent"
      : agentHookMs(group, key.step) !== null;
  if (!isShared || outcome.kind !== "done") return outcome;
  const theirs = isFence ? agents.fenced() : (agents.done(key) ?? nobodyDrains(input, key.step));
  if (theirs === null && isFence) return null;
  if (theirs !== null)
    return theirs.kind === "done" ? { ...outcome, message: `${outcome.message}; ${theirs.message}` } : theirs;
  const allowedMs = deadlineMs(group, key.step);
  return nowMs < (record.begunAtMs ?? 0) + allowedMs ? null : overdue(key.step, allowedMs);
}

/** A drain that waits for agents of a site that was lost meanwhile would only put off the switch away from it. */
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
  return { kind: "done", code: "ok", message, retriable: true, detail: "" };
}

/** A step of agents that took too long. */
export function overdue(step: StepName, allowedMs: number): StepOutcome {
  return {
    kind: "unknown",
    code: "deadline",
    message: `not every agent was done with ${step} within ${allowedMs} ms: \`pointsman agents\` shows which`,
    retriable: true,
    detail: "",
  };
}
