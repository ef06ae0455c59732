/**
 * A leave keeps its order (src/core/model/agents/leave.ts): no plan starts once it has begun, a primary is freed only
 * while it serves and after every standby has left for good or was declared off, and an agent does nothing more for a
 * group that it has let go of, except to release its database. one-primary.ts counts a freed primary as serving.
 */
import type { AgentEffect } from "../../src/core/agent/contract.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const ORDER = "S1 LeaveKeepsItsOrder";
const NO_GAP = "S4 LeaveLeavesNoGap";
/** A pause may end a lease before the agent can notice. Unit: ms. */
const UNDISTURBED_MS = 100;

export function watchLeave(world: World, hosts: Hosts): void {
  /** By group and the time of its ticket's grant: the epoch of its last plan when it began to leave. */
  const lastPlans = new Map<string, number | undefined>();
  /** `GROUP AGENT`. */
  const declaredOff = new Set<string>();
  /** `GROUP AGENT`. A restored log may tell of a leave since which the group has been added again. */
  const hasLeft = new Set<string>();
  /** By group: the agents that a configuration listed while it was leaving. No other gets a lease. */
  const listed = new Map<string, readonly string[]>();
  world.watch({
    onState: ({ witness }) => {
      for (const { id, leave, plan, ticket } of Object.values(witness?.state.groups ?? {})) {
        if (leave === undefined) continue;
        const key = `${id} ${ticket.grantedAtMs}`;
        const sites = witness?.state.config?.groups.find((one) => one.id === id)?.sites ?? [];
        listed.set(
          id,
          sites.flatMap(({ agents = [] }) => agents),
        );
        if (!lastPlans.has(key)) lastPlans.set(key, plan?.epoch);
        if (lastPlans.get(key) !== plan?.epoch || plan?.status === "running")
          throw new Violation(ORDER, `${id} is leaving, and has a plan under epoch ${plan?.epoch}`);
        for (const agent of leave.off) declaredOff.add(`${id} ${agent}`);
      }
    },
  });

  const checkFreeing = (host: Host, group: string): void => {
    if (host.departures.records.has(group)) return;
    if (!host.admits(group) && world.agenda.nowMs - host.disturbedAtMs > UNDISTURBED_MS)
      throw new Violation(NO_GAP, `${host.agent} is freed as primary of ${group}, which it does not serve`);
    const standby = hosts.all.find(
      ({ site, agent }) =>
        site !== host.site &&
        listed.get(group)?.includes(agent) &&
        !hasLeft.has(`${group} ${agent}`) &&
        !declaredOff.has(`${group} ${agent}`),
    );
    if (standby !== undefined)
      throw new Violation(ORDER, `${host.agent} is freed, and ${standby.agent} has not left ${group}`);
  };

  const checkReleased = (host: Host, group: string): void => {
    const jobs = host.databases.get(group);
    if (jobs !== undefined && !jobs.isReleased)
      throw new Violation(
        NO_GAP,
        `${host.agent} completes its departure before it has released its database`,
      );
  };

  const letGo = new Map<Host, Set<string>>();
  const onEffect = (host: Host, effect: AgentEffect, step: readonly AgentEffect[]): void => {
    const group = effect.kind === "hook" ? effect.hook.group : "group" in effect ? effect.group : null;
    if (group === null) return;
    if (effect.kind !== "leave") {
      // A primary's departure includes checking, promoting and releasing its database.
      const isForDatabase = effect.kind === "data_job" || effect.kind === "data_deadline";
      const record = host.departures.records.get(group);
      const isLeaving =
        letGo.get(host)?.has(group) || step.some((one) => one.kind === "leave" && one.group === group);
      if (effect.kind === "data_job" && effect.job.kind === "release" && isLeaving && record === undefined)
        throw new Violation(
          ORDER,
          `${host.agent} releases its database before it has recorded its departure`,
        );
      if (isForDatabase && record?.role !== "standby" && record?.isDone !== true) return;
      if (letGo.get(host)?.has(group) || host.departures.records.has(group))
        throw new Violation(NO_GAP, `${host.agent} has let go of ${group}, and orders ${effect.kind}`);
      return;
    }
    if (effect.together.some((one) => one.group === group && one.role === "primary")) {
      checkFreeing(host, group);
      if (effect.pendingDatabase === undefined) checkReleased(host, group);
    }
    letGo.set(host, (letGo.get(host) ?? new Set<string>()).add(group));
  };
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    // A process that ended before its record was written has not let go.
    if (input.kind === "restored") letGo.delete(host);
    for (const { group, isDone } of host.departures.records.values())
      if (isDone) hasLeft.add(`${group} ${host.agent}`);
    for (const effect of effects) onEffect(host, effect, effects);
  };
}
