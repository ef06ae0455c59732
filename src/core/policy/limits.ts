/** What blocks a switch whatever its target: the hold-down, the budget, and agents that have never run. */

import { agentTarget, isUngated } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import type { PolicyInput } from "./candidates.js";
import { duration, names } from "./evidence-text.js";

/** How much of the hold-down is left; 0 when it has passed or there was no switch. Unit: ms. */
export function holdDownLeftMs(input: PolicyInput): number {
  const { lastSwitchAtMs } = input.state;
  return lastSwitchAtMs === null ? 0 : Math.max(0, lastSwitchAtMs + input.group.holdDownMs - input.nowMs);
}

/**
 * The time until the budget allows another automatic switch, or 0. When the budget is spent, its oldest switch must
 * first leave the window. Approved switches do not count. Unit: ms.
 */
export function budgetLeftMs({ group: { budget }, state, nowMs }: PolicyInput): number {
  const oldestMs = budget === undefined ? undefined : state.automaticAtMs?.at(-budget.switches);
  return budget === undefined || oldestMs === undefined || state.mode === "approve"
    ? 0
    : Math.max(0, oldestMs + budget.withinMs - nowMs);
}

/** The hold-down and the budget, while they stop automatic switches; one line each. */
export function limitsOf(input: PolicyInput): string[] {
  const leftMs = holdDownLeftMs(input);
  return [
    ...(leftMs > 0 ? [`the hold-down ends in ${duration(leftMs)}`] : []),
    ...(budgetLeftMs(input) > 0 ? [describeBudget(input)] : []),
  ];
}

/** Says that the budget of automatic switches is spent, and until when. */
export function describeBudget(input: PolicyInput): string {
  const { switches = 0, withinMs = 0 } = input.group.budget ?? {};
  return `the limit of ${switches} automatic switches in ${duration(withinMs)} is reached: the next one is possible in ${duration(budgetLeftMs(input))}, or after \`pointsman resume ${input.group.id}\``;
}

/** What must happen before the ticket can leave a site that served before it had agents; null if nothing. */
export function whyUngated({ group, state: { ticket }, verdicts }: PolicyInput): string | null {
  if (!isUngated(group, ticket) || ticket.site === null) return null;
  const { site, ungated } = ticket;
  if (ticket.unpromoted === true) {
    const targets = verdicts.find((one) => one.site === site)?.targets ?? [];
    const isUp = (agent: string): boolean =>
      targets.some(
        ({ target, verdict }) => target === targetKey(group.id, site, agentTarget(agent)) && verdict === "up",
      );
    const missing = ungated?.agents.filter((agent) => !isUp(agent)) ?? [];
    const remedy = `: start its agents (${names(missing)}), or take them out of the configuration. Then resume`;
    return `site ${site} cannot be stopped from serving before its first \`promote\` has succeeded${missing.length === 0 ? "" : remedy}`;
  }
  const agents = names(ungated?.agents ?? []);
  return `site ${ticket.site} cannot be stopped from serving before all of its agents have run: start its agents (${agents}), or take them out of the configuration again (with \`fence: agent\`, if the site has no others)`;
}
