/**
 * A serving site keeps serving (S5): the first primary chosen automatically is the site that the group's names pointed
 * to, unless a majority has recorded all of its requirements as down.
 */

import { agentsAt, agentTarget } from "../../src/core/model/agents/lease.js";
import { type GroupConfig, targetKey } from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** `served`: the site of every group's names at the beginning. */
export function watchFirstPrimary(world: World, served: string): void {
  let before: State | null = null;
  world.watch({
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state === undefined || state.appliedIndex <= (before?.appliedIndex ?? 0)) return;
      const former = before ?? state;
      before = state;
      for (const group of state.config?.groups ?? []) {
        const plan = state.groups[group.id]?.plan;
        const isFirst = plan?.kind === "initial" && plan.by === "policy" && plan.epoch === 1;
        if (!isFirst || former.groups[group.id]?.plan != null || plan.to === served) continue;
        if (!isGone(former, group, served) && !isGone(state, group, served))
          throw new Violation(
            "S5 FirstPrimaryServes",
            `${group.id} begins at ${plan.to}, and ${served} served already: ${plan.reason}`,
          );
      }
    },
  });
}

function isGone({ witnesses }: State, group: GroupConfig, served: string): boolean {
  const at = group.sites.find(({ site }) => site === served);
  if (at === undefined) return true;
  const required = at.targets.filter((target) => target.required).map(({ id }) => id);
  const records = Object.values(witnesses);
  return [...required, ...agentsAt(group, at.site).map(agentTarget)].every((name) => {
    const down = records.filter(
      ({ stale, abstaining, observations }) =>
        !stale && !abstaining && observations[targetKey(group.id, at.site, name)]?.opinion === "down",
    );
    return down.length * 2 > records.length;
  });
}
