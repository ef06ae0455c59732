/**
 * A planned move heeds its new site (S6): it stops nothing before that site's agents have reported since the decision,
 * and it spends no whole attempt on a site whose agents a majority has lost.
 */

import { agentsAt, agentTarget } from "../../src/core/model/agents/lease.js";
import { findGroup } from "../../src/core/model/config.js";
import { currentStep } from "../../src/core/model/group.js";
import type { Plan, State } from "../../src/core/model/state.js";
import { setOf } from "../../src/core/model/together.js";
import { FIRST_GROUPS } from "../document.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** By then a new leader has every view, and an attempt that began before its election has ended. Unit: ms. */
const SETTLED_MS = 15_000;

export function watchNewSite(world: World): void {
  const reportedAtMs = new Map<string, number>();
  const decided = new Map<string, { readonly index: number; readonly atMs: number }>();
  let electedAtMs = 0;
  let appliedIndex = 0;

  const check = (state: State, plan: Plan, agents: readonly string[]): void => {
    const record = currentStep(plan);
    const what = `${plan.kind} of ${plan.group} to ${plan.to}, epoch ${plan.epoch}`;
    const known = decided.get(plan.group);
    if (known?.index !== plan.index) {
      if (record?.step === "precheck" && record.attempt === 0)
        decided.set(plan.group, { index: plan.index, atMs: world.agenda.nowMs });
      return;
    }
    // With the old site lost too, or with partners that have moved, pressing on may be right.
    const isOldSiteSilent = Object.values(state.witnesses).some(({ observations }) =>
      Object.entries(observations).some(
        ([key, seen]) => key.startsWith(`${plan.group}/${plan.from}/agent `) && seen.opinion === "down",
      ),
    );
    if (isOldSiteSilent) decided.delete(plan.group);
    if (record === null || record.step === "precheck" || isOldSiteSilent) return;
    if (agents.every((agent) => (reportedAtMs.get(agent) ?? -1) < known.atMs))
      throw new Violation("S6 FreshReport", `${what}: ${record.step}, and no agent there has reported since`);
    const wasLost = (agent: string): boolean =>
      Object.values(state.witnesses).every(({ stale, abstaining, observations, sinceMs }) => {
        const seen = observations[`${plan.group}/${plan.to}/${agentTarget(agent)}`];
        if (stale || abstaining || seen?.opinion !== "down" || seen.evidence.kind !== "ambiguous")
          return false;
        return Math.max(sinceMs, seen.sinceMs) < (record.begunAtMs ?? 0);
      });
    const isSpent = record.outcome?.code === "deadline" && ["promote", "route"].includes(record.step);
    const isAlone = state.config !== null && setOf(state.config, plan.group).length === 0;
    if (isSpent && isAlone && world.agenda.nowMs - electedAtMs > SETTLED_MS && agents.every(wasLost))
      throw new Violation("S6 NoWaitForTheDead", `${what}: ${record.step} waited for agents that were lost`);
  };

  world.watch({
    onInput: (_, input) => {
      if (input.kind === "agent_report") reportedAtMs.set(input.report.agent, world.agenda.nowMs);
    },
    onEffect: (_, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "role") electedAtMs = world.agenda.nowMs;
    },
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state?.config == null || state.appliedIndex <= appliedIndex) return;
      appliedIndex = state.appliedIndex;
      for (const id of FIRST_GROUPS) {
        const [group, plan] = [findGroup(state.config, id), state.groups[id]?.plan];
        if (group?.fence.kind !== "agent" || plan?.status !== "running" || plan.from === null) continue;
        if ((plan.kind === "switchover" || plan.kind === "failback") && plan.leavesDownSite !== true)
          check(state, plan, agentsAt(group, plan.to));
      }
    },
  });
}
