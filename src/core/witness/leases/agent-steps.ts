/** Derives the outcome of plan steps that agents run from the agents' reports. */
import type { DataWatch } from "../../health/health.js";
import type { AgentGroupReport } from "../../model/agents/agent.js";
import { agentsAt, needsOneAgent } from "../../model/agents/lease.js";
import type { GroupConfig } from "../../model/config.js";
import type { GroupState, Plan, StepKey, StepOutcome } from "../../model/state.js";
import { agentsOf } from "./agent-reply.js";

/** What the agent last reported of the group; null: nothing. */
type ReportOf = (agent: string, group: string) => AgentGroupReport | null;

/** The outcome of the step at its agents; null: one of them is not ready. */
export function agentsOutcome(
  group: GroupConfig,
  state: GroupState,
  plan: Plan,
  key: StepKey,
  reportOf: ReportOf,
  data?: Pick<DataWatch, "awaited">,
): StepOutcome | null {
  if (key.step === "route") return servingOutcome(group, plan, reportOf);
  if (key.step === "verify") return testWriteOutcome(group, plan, reportOf);
  const agents = agentsOf(state, group, plan, key.step);
  const site = key.step === "drain" ? state.ticket.site : plan.to;
  const awaited = group.data && site !== null ? data?.awaited(group, site, agents) : undefined;
  const outcome = hookOutcome(awaited ?? agents, key, reportOf);
  if (key.step !== "promote" || outcome?.kind !== "done") return outcome;
  if (group.data === undefined || state.source?.site === plan.to) return outcome;
  const message = `no agent at ${plan.to} has a \`database\` for ${group.id}: add it to the agent's file`;
  return { kind: "failed", code: "data_missing", message, retriable: false, detail: "" };
}

function testWriteOutcome(group: GroupConfig, plan: Plan, reportOf: ReportOf): StepOutcome | null {
  const writes = agentsAt(group, plan.to).map((agent) => reportOf(agent, group.id)?.data?.verified);
  return writes.find((write) => write?.epoch === plan.epoch)?.outcome ?? null;
}

/** Every agent has run its hook: the worst outcome counts. */
function hookOutcome(agents: readonly string[], key: StepKey, reportOf: ReportOf): StepOutcome | null {
  const outcomes: StepOutcome[] = [];
  for (const agent of agents) {
    const ended = reportOf(agent, key.group)?.outcomes.find(
      (one) => one.key.epoch === key.epoch && one.key.step === key.step && one.key.attempt === key.attempt,
    );
    if (ended === undefined) return null;
    outcomes.push({ ...ended.outcome, message: `${agent}: ${ended.outcome.message}` });
  }
  const worst =
    outcomes.find(({ kind }) => kind === "failed") ?? outcomes.find(({ kind }) => kind !== "done");
  // One hook's output is enough for the history, however many hosts the site has.
  const detail = outcomes.find((one) => one.detail !== "")?.detail ?? "";
  return worst ?? { ...done("ok", outcomes.map(({ message }) => message).join("; ")), detail };
}

/** Every agent of the new site lets traffic in, or one where that is enough. */
function servingOutcome(group: GroupConfig, plan: Plan, reportOf: ReportOf): StepOutcome | null {
  const agents = agentsAt(group, plan.to);
  const serving = agents.filter((agent) => reportOf(agent, group.id)?.serving === plan.epoch);
  if (serving.length < (needsOneAgent(group, plan.to) ? 1 : agents.length)) return null;
  return done("ok", `site ${plan.to} lets traffic in (agent ${serving.join(", agent ")})`);
}

export function done(code: string, message: string): StepOutcome {
  return { kind: "done", code, message, retriable: true, detail: "" };
}
