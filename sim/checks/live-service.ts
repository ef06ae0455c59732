/**
 * Taking over a live service does no harm. Nothing is done for an observed group, and its agents never shut a gate that
 * they were told to leave alone. Once the ticket relies on an agent's gate, that gate is in effect for good (S1).
 */
import { findGroup } from "../../src/core/model/config.js";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const NOTHING = "S5 ObservingChangesNothing";
const ACTS: ReadonlySet<string> = new Set(["hook", "arm", "start", "data_job"]);

export function watchLiveService(world: World, hosts: Hosts): void {
  let newest = EMPTY_STATE;
  const served = new Map<string, string>();
  const isObserved = (id: string): boolean =>
    findGroup(newest.config ?? world.options.config, id)?.mode === "observe";
  world.watch({
    onState: ({ witness }) => {
      if (witness === null || witness.state.appliedIndex <= newest.appliedIndex) return;
      newest = witness.state;
      for (const { id, plan, proposal, ticket, observed } of Object.values(newest.groups)) {
        const site = observed?.site ?? (ticket.lease === undefined ? ticket.site : null);
        if (site !== null) served.set(id, site);
        if (isObserved(id) && (plan ?? proposal) !== null)
          throw new Violation(NOTHING, `${id} only observes, and has a plan or a proposal`);
      }
      checkGates(newest, hosts, served);
    },
  });
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    checkGates(newest, hosts, served);
    for (const effect of effects) {
      const group = effect.kind === "hook" ? effect.hook.group : "group" in effect ? effect.group : null;
      if (group === null || !isObserved(group)) continue;
      const wasTold = host.memory[group]?.ungated === true || host.founding.includes(group);
      const isLeftAlone = wasTold && host.gates.get(group)?.isBypassed === true;
      if (ACTS.has(effect.kind) || (effect.kind === "close" && isLeftAlone))
        throw new Violation(NOTHING, `${group} only observes, and ${host.agent} does a ${effect.kind}`);
    }
  };
}

/** `served`: by group, the site that served before its agents. Other sites stay as they were until they hear (G6). */
function checkGates({ groups }: State, hosts: Hosts, served: ReadonlyMap<string, string>): void {
  for (const { id, ticket } of Object.values(groups))
    for (const { agent, site, gates, memory } of hosts.all) {
      const isReliedOn = ticket.lease?.agents.includes(agent) && !ticket.ungated?.agents.includes(agent);
      const mayPass = gates.get(id)?.isBypassed === true || memory[id]?.ungated === true;
      if (site === served.get(id) && isReliedOn && mayPass)
        throw new Violation("S1 GateInEffect", `${id} relies on ${agent}, which may serve without a lease`);
    }
}
