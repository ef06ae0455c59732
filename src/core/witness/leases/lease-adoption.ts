/** The leader's part in putting a site that already serves under its new agents (docs/internals/protocol.md, G6). */
import { evaluateTarget, isUnheard } from "../../health/health.js";
import { agentTarget, isUngated } from "../../model/agents/lease.js";
import { type GroupConfig, targetKey } from "../../model/config.js";
import type { Command } from "../../model/log/command.js";
import type { GroupState, State } from "../../model/state.js";
import type { LeaseGrantor } from "./lease-grantor.js";

/** The `lease` command that is due for the group; null: none. */
export function dueLease(
  state: State,
  group: GroupConfig,
  current: GroupState,
  grantor: Pick<LeaseGrantor, "asking" | "reportOf">,
): Command | null {
  const { epoch, ungated, lease, site } = current.ticket;
  const { config, witnesses } = state;
  if (ungated === undefined || site === null || config === null || !isUngated(group, current.ticket))
    return null;
  // While the log still has the agent as silent, requiring it would fail the site over.
  const isKnown = (agent: string): boolean =>
    !isUnheard(
      evaluateTarget(config, targetKey(group.id, site, agentTarget(agent)), { required: true }, witnesses),
    );
  const asking = grantor.asking(group, current);
  const agents = asking.filter(
    (agent) => grantor.reportOf(agent, group.id)?.ungated !== true && isKnown(agent),
  );
  const isComplete = ungated.agents.every((agent) => agents.includes(agent));
  const isFirst = lease === undefined && asking.length > 0;
  return isComplete || isFirst ? { kind: "lease", group: group.id, epoch, agents } : null;
}
