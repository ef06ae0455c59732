/**
 * The faults that the leader finds in agents' reports, and keeps in the log so that every witness shows them and a
 * later leader still knows (model/agents/agent-faults.ts). Only a leader can evaluate a report: a follower's state may
 * be older than it.
 *
 * Invariant: a stray stays on record until it has obeyed this cluster for a lease, or an operator declares it off. The
 * other faults last while the agent's reports show them.
 */

import { memoize } from "../../base/memoize.js";
import type { AgentGroupReport, AgentReport } from "../../model/agents/agent.js";
import {
  AGENT_FAULT_CODES,
  type AgentFault,
  copyName,
  hostStatusOf,
  isSameFault,
  NEW_ADDRESS_TEXT,
  straysOf,
} from "../../model/agents/agent-faults.js";
import { compareVersions, failsafeOf } from "../../model/agents/failsafe.js";
import { listedAgents } from "../../model/agents/known-agents.js";
import { agentsAt, holdersOf, siteInGroup } from "../../model/agents/lease.js";
import { hasLeftAsPrimary, roleIn } from "../../model/agents/leave.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { mayBeWritable } from "../../model/database/data.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { AgentProcess, AgentProcesses } from "./agent-processes.js";
import { mayHold } from "./agent-reply.js";
import { failsafeReportOf } from "./former-members.js";
import type { LeaseGrantor } from "./lease-grantor.js";

type Context = Pick<WitnessContext, "state" | "awakeMs" | "propose" | "isProposed">;

/** For one group. Strays come first, so the limit hides only lesser faults. */
const FAULTS_MAX = 64;

export const claimsOf = memoize(
  (report: AgentReport) => new Map(report.groups.map((one) => [one.group, one])),
);

export class AgentFaults {
  readonly #context: Context;
  readonly #processes: AgentProcesses;
  readonly #grantor: Pick<LeaseGrantor, "terms">;
  #updatedAtMonoMs = Number.NEGATIVE_INFINITY;
  /** By group and name: when this leader first and last heard it serve without a lease of this cluster. */
  readonly #strayed = new Map<string, { readonly firstMonoMs: number; readonly lastMonoMs: number }>();

  constructor(context: Context, processes: AgentProcesses, grantor: Pick<LeaseGrantor, "terms">) {
    this.#context = context;
    this.#processes = processes;
    this.#grantor = grantor;
  }

  /** Whether a stray may be serving the group: one on record, or one that the log does not have yet. */
  hasStray(state: GroupState): boolean {
    return (
      straysOf(state).length > 0 ||
      this.#processes.reporting().some((process) => this.#asStray(process, state) !== null)
    );
  }

  /** A stray is recorded at once, because the reply to this report may shut its gate while its services still run. */
  onReport(report: AgentReport): void {
    const isUnexpected = ({ group, serving }: AgentGroupReport): boolean => {
      const state = serving === null ? undefined : lookup(this.#context.state.groups, group);
      return state !== undefined && !this.#isAccountedFor(report, state) && straysOf(state).length === 0;
    };
    if (report.groups.some(isUnexpected)) this.#updatedAtMonoMs = Number.NEGATIVE_INFINITY;
  }

  /** Proposes what has changed, once for each round of reports. */
  update(): void {
    const { state, awakeMs } = this.#context;
    if (state.config === null) return;
    if (awakeMs - this.#updatedAtMonoMs < this.#grantor.terms.renewEveryMs) return;
    this.#updatedAtMonoMs = awakeMs;
    for (const [key, { lastMonoMs }] of this.#strayed)
      if (awakeMs - lastMonoMs > this.#processes.leaseMs) this.#strayed.delete(key);
    const all = this.#processes.reporting();
    const twice = new Map(all.map(({ report: { agent } }) => [agent, this.#processes.whyTwice(agent)]));
    for (const current of Object.values(state.groups)) {
      const group = findGroup(state.config, current.id);
      const reporting = all.filter(
        ({ report }) => claimsOf(report).has(current.id) || hasLeftAsPrimary(report, current.id),
      );
      if (group === undefined || (reporting.length === 0 && current.agentFaults === undefined)) continue;
      const found = reporting.flatMap((process) => this.#faultsOf(process, group, current, twice));
      this.#propose(current, found, reporting);
    }
  }

  #propose(state: GroupState, found: readonly AgentFault[], reporting: readonly AgentProcess[]): void {
    const { agentFaults: before = [], id } = state;
    if (before.length + found.length === 0 || this.#context.isProposed(`agent_faults ${id}`)) return;
    // A new leader needs a while to see for itself what its predecessor saw.
    const hasListened = this.#processes.listenedMs > 2 * this.#processes.leaseMs;
    const kept = before.filter((one) => {
      const again = found.find((other) => isSameFault(one, other));
      if (again !== undefined) return again.message === one.message;
      return !hasListened || (one.code === "agent_stray" && !this.#hasObeyed(one.agent, state, reporting));
    });
    const faults = [...kept, ...found]
      .filter((one, at, list) => list.findIndex((other) => isSameFault(one, other)) === at)
      .sort((one, other) => AGENT_FAULT_CODES.indexOf(one.code) - AGENT_FAULT_CODES.indexOf(other.code))
      .slice(0, FAULTS_MAX);
    if (faults.length !== before.length || faults.some((one) => !before.includes(one)))
      this.#context.propose(`agent_faults ${id}`, { kind: "agent_faults", group: id, faults });
  }

  #faultsOf(
    process: AgentProcess,
    group: GroupConfig,
    state: GroupState,
    twice: ReadonlyMap<string, string | null>,
  ): readonly AgentFault[] {
    const { report } = process;
    const { agent, left } = report;
    // Nothing fails over any more, so only a fault that holds up the leave matters.
    if (state.leave !== undefined)
      return left?.some((one) => one.group === group.id)
        ? []
        : [this.#asAhead(report, group, state), this.#asUnconfirmed(process), asGated(report, state)].filter(
            (one) => one !== null,
          );
    const message = twice.get(agent) ?? null;
    const stray = this.#asStray(process, state);
    const isStray = stray !== null || straysOf(state).some((one) => one.agent === agent);
    return [
      stray,
      message === null ? null : ({ agent, code: "agent_twice", message } as const),
      this.#asAhead(process.report, group, state),
      isStray ? null : this.#asUnlisted(process, group, state),
      this.#asUnconfirmed(process),
    ].filter((one) => one !== null);
  }

  /** Null unless the process serves the group under a lease that this cluster's fence would not wait for. */
  #asStray({ report, address, lastAtMonoMs }: AgentProcess, state: GroupState): AgentFault | null {
    if (this.#isFreed(report, state)) return freedFault(report.agent, state.id);
    if (claimsOf(report).get(state.id)?.serving == null || this.#isAccountedFor(report, state)) return null;
    const { state: cluster } = this.#context;
    const counts = hostStatusOf(cluster, report) === "counts";
    const agent = counts ? report.agent : copyName(report);
    const key = `${state.id} ${agent}`;
    const { firstMonoMs = lastAtMonoMs } = this.#strayed.get(key) ?? {};
    this.#strayed.set(key, { firstMonoMs, lastMonoMs: lastAtMonoMs });
    const isForeign = this.#isForeign(report, state);
    const isListed = this.#isListed(report.agent);
    // A former primary's report may only be late.
    if (isListed && !isForeign && lastAtMonoMs - firstMonoMs <= this.#processes.leaseMs) return null;
    const remedy = isForeign ? RESTART : "let it reach the witnesses";
    const why = isForeign
      ? "follows a cluster that was replaced"
      : isListed
        ? "has no lease from this cluster"
        : "is not in the configuration";
    return strayFault({ agent: report.agent, address }, agent, state, { why, remedy });
  }

  /** Whether the host serves for good after a leave that this state has missed, by a restore or a takeover. */
  #isFreed(report: AgentReport, { id, leave, observed }: GroupState): boolean {
    const { config } = this.#context.state;
    if (!hasLeftAsPrimary(report, id) || leave !== undefined || observed !== undefined) return false;
    const group = config === null ? undefined : findGroup(config, id);
    return group !== undefined && siteInGroup(group, report.agent) !== null;
  }

  #isListed(agent: string): boolean {
    const { config } = this.#context.state;
    return config !== null && listedAgents(config).has(agent);
  }

  #isAccountedFor(report: AgentReport, state: GroupState): boolean {
    return (
      state.ticket.lease?.agents.includes(report.agent) === true &&
      hostStatusOf(this.#context.state, report) === "counts" &&
      !this.#isForeign(report, state)
    );
  }

  /** Whether the agent heard a cluster that was further on, so drops our replies or failsafe memberships (T6, F4). */
  #isForeign(report: AgentReport, state: GroupState): boolean {
    const { floor } = failsafeOf(state);
    const own = failsafeReportOf(report, state.id)?.floor ?? floor;
    const heardIndex = report.heardIndex ?? own.index;
    return (
      compareVersions(own, floor) > 0 || heardIndex > Math.max(floor.index, this.#context.state.appliedIndex)
    );
  }

  /** An agent with this cluster's membership version has left all others, and its last reported open gate has shut. */
  #hasObeyed(name: string, state: GroupState, reporting: readonly AgentProcess[]): boolean {
    if (this.#strayed.has(`${state.id} ${name}`)) return false;
    const { floor } = failsafeOf(state);
    // An agent counts as reporting for a lease after it has fallen silent, which is no lease of obedience.
    const freshSinceMonoMs = this.#context.awakeMs - this.#grantor.terms.renewEveryMs;
    return reporting.some(({ report, lastAtMonoMs }) => {
      if (lastAtMonoMs < freshSinceMonoMs) return false;
      const counts = hostStatusOf(this.#context.state, report) === "counts";
      if (copyName(report) !== name && !(counts && report.agent === name)) return false;
      const own = failsafeReportOf(report, state.id)?.floor ?? floor;
      if (compareVersions(own, floor) !== 0 || this.#isForeign(report, state)) return false;
      return this.#isAccountedFor(report, state) || isIdle(claimsOf(report).get(state.id));
    });
  }

  /** Null unless the agent would refuse the group's ticket. */
  #asAhead(report: AgentReport, group: GroupConfig, state: GroupState): AgentFault | null {
    const { agent } = report;
    const seen = claimsOf(report).get(group.id)?.seen;
    const isListed = group.sites.some(({ site }) => agentsAt(group, site).includes(agent));
    if (seen === undefined || !isListed || hostStatusOf(this.#context.state, report) !== "counts")
      return null;
    const code = "agent_ahead";
    if (this.#isForeign(report, state))
      return { agent, code, message: `agent ${agent} still follows a cluster that was replaced: ${RESTART}` };
    const isHolder = mayHold(state, group, agent) && runningPlan(state) === null;
    // No plan follows a leave, and its order has the last epoch.
    const next = state.lastEpoch + (state.leave === undefined ? 1 : 0);
    if (seen <= (isHolder ? state.ticket.epoch : next)) return null;
    const message = `agent ${agent} has seen later switches in a cluster that was replaced, and refuses this one's as outdated. Make sure that the other cluster's witnesses are off, then run \`pointsman resume ${group.id}\``;
    return { agent, code, message, seen };
  }

  /** The message is the same for all groups of the agent, because one command accepts the machine for all. */
  #asUnconfirmed(process: AgentProcess): AgentFault | null {
    const { state } = this.#context;
    const { report, address } = process;
    const { agent } = report;
    if (hostStatusOf(state, report) !== "unconfirmed" || this.#processes.unconfirmed(agent)[0] !== process)
      return null;
    const listing = state.config?.groups.filter((group) => siteInGroup(group, agent) !== null) ?? [];
    const group = listing.find(({ data }) => data !== undefined) ?? listing[0];
    if (group === undefined) return null;
    const former = lookup(state.agentHosts ?? {}, agent)?.machineIds?.join(", ");
    const command = `pointsman rejoin ${group.id} --site ${siteInGroup(group, agent)} --accept-host ${address}`;
    const message = `agent ${agent} reports from a new machine, at ${address}, which gets no lease because it has a database and may be a clone. If it is one, shut it down, and start the agent's own machine (${former}). If it replaces that machine for good, run \`${command}\`. ${NEW_ADDRESS_TEXT}`;
    return { agent, code: "agent_refused", message };
  }

  /** An agent may be started just before it is added, or stopped just after it is removed. */
  #asUnlisted(
    { report, address, firstAtMonoMs, lastAtMonoMs }: AgentProcess,
    group: GroupConfig,
    { ticket }: GroupState,
  ): AgentFault | null {
    const { agent } = report;
    if (this.#isListed(agent) || holdersOf(group, ticket).includes(agent)) return null;
    if (lastAtMonoMs - firstAtMonoMs <= this.#processes.leaseMs) return null;
    const [host, stop] =
      claimsOf(report).get(group.id)?.ungated === true
        ? ["and its gate is not in effect, so its host may serve", "stop it and its service"]
        : ["so its host lets no traffic in", "stop it"];
    const message = `agent ${agent}, at ${address}, is not in the configuration, ${host}: add it to \`agents\` of its site, or ${stop}`;
    return { agent, code: "agent_refused", message };
  }
}

const RESTART = "stop the agent and start it again (a reload or restart is not enough)";

/** `name`: as the log knows it. */
export function strayFault(
  { agent, address }: { readonly agent: string; readonly address: string },
  name: string,
  { id, ticket }: GroupState,
  { why, remedy } = { why: "is not in the configuration", remedy: "let it reach the witnesses" },
): AgentFault {
  const command = `pointsman switchover ${id} --to ${ticket.site ?? "SITE"} --primary-off`;
  const message = `agent ${agent}, at ${address}, may be serving although it ${why}, so no other site gets ${id}: ${remedy}, or power its host off and run \`${command}\``;
  return { agent: name, code: "agent_stray", message };
}

/** An observed group's agent leaves only while its gate is bypassed, because leaving removes the gate. */
function asGated(report: AgentReport, { id, leave }: GroupState): AgentFault | null {
  const { agent } = report;
  const claim = claimsOf(report).get(id);
  if (leave === undefined || roleIn(leave, agent) !== "observed" || claim === undefined || claim.ungated)
    return null;
  const message = `the gate of agent ${agent} is in effect, and opening it could let two sites serve: power its host off, and run \`pointsman leave ${id} --standby-off\``;
  return { agent, code: "agent_refused", message };
}

function freedFault(agent: string, id: string): AgentFault {
  const message = `${id} has left Pointsman at agent ${agent}, whose host serves it without a lease, so no other site gets it: run \`pointsman leave ${id}\` again`;
  return { agent, code: "agent_stray", message };
}

function isIdle(claim: AgentGroupReport | undefined): boolean {
  if (claim === undefined || claim.serving !== null || claim.renew !== null) return false;
  const mayWrite = claim.data !== undefined && claim.released === 0 && mayBeWritable(claim.data.facts);
  return !mayWrite && (claim.running !== true || claim.found !== undefined);
}
