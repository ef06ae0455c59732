/**
 * The processes that report under each agent's name, and the leader's choice of the one host that speaks for it
 * (docs/internals/protocol.md, M1 and M2).
 *
 * A clone has the original's name, key and files, but another kernel. A reboot changes the kernel too. So another host
 * takes the name over once the present one is silent, and is a copy if both go on reporting. A clone's database would
 * take writes that no standby gets, so with a database the name stays with the machine until a person moves it.
 */

import type { AgentReport } from "../../model/agents/agent.js";
import { type AgentCommand, copyName, hostStatusOf, sharedIds } from "../../model/agents/agent-faults.js";
import { knownAgents, listedAgents } from "../../model/agents/known-agents.js";
import { grantorWaitMs, siteOfAgent } from "../../model/agents/lease.js";
import { roleIn } from "../../model/agents/leave.js";
import { lookup } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { LeaseGrantor } from "./lease-grantor.js";

type Context = Pick<
  WitnessContext,
  "options" | "state" | "role" | "awakeMs" | "propose" | "isProposed" | "warn"
>;

/** One run of an agent's process. Times are those of tickets.ts. */
export interface AgentProcess {
  /** The newest report. */
  report: AgentReport;
  /** From its first report: witnesses may see different ones, and a message must not change with each. */
  readonly address: string;
  readonly firstAtMonoMs: number;
  lastAtMonoMs: number;
}

const PROCESSES_MAX = 8;
const COPIES_MAX = 8;
const STRANGERS_MAX = 32;
/** A process is forgotten after this many leases of silence. */
const KEPT_LEASES = 4;
/** Two processes that reconnect after a cut are both heard within this many report intervals. */
const RECONNECT_REPORTS = 2;
/** Minimum interval between two warnings about one agent. Unit: ms. */
const WARN_EVERY_MS = 60_000;

export function addressOf({ remote }: AgentReport): string {
  return remote ?? "an unknown address";
}

type Grantor = Pick<LeaseGrantor, "terms" | "leadingSinceMonoMs" | "forget">;

export class AgentProcesses {
  readonly #context: Context;
  readonly #grantor: Grantor;
  /** By agent, oldest first. */
  readonly #heard = new Map<string, AgentProcess[]>();
  readonly #strangers = new Set<string>();
  /** The agents whose last report may call for another `agent_host`. */
  readonly #due = new Set<string>();
  readonly #warnedAtMonoMs = new Map<string, number>();
  #stalledAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, grantor: Grantor) {
    this.#context = context;
    this.#grantor = grantor;
  }

  get leaseMs(): number {
    return grantorWaitMs(this.#grantor.terms);
  }

  /** For how long this leader could have heard every agent, directly or through another witness. Unit: ms. */
  get listenedMs(): number {
    const { awakeMs } = this.#context;
    return awakeMs - Math.max(this.#grantor.leadingSinceMonoMs ?? awakeMs, this.#stalledAtMonoMs);
  }

  onStalled(): void {
    this.#stalledAtMonoMs = this.#context.awakeMs;
  }

  /** Returns false if the report is dropped, because too many strangers are reporting. */
  onReport(report: AgentReport): boolean {
    const { state, awakeMs } = this.#context;
    const { agent, incarnation, seq, host } = report;
    if (!this.#admits(agent)) return false;
    const all = this.#heard.get(agent) ?? [];
    const known = all.find((one) => one.report.incarnation === incarnation);
    if (known === undefined) {
      const kept = all.filter((one) => this.#isRemembered(one)).slice(1 - PROCESSES_MAX);
      this.#heard.set(agent, [
        ...kept,
        { report, address: addressOf(report), firstAtMonoMs: awakeMs, lastAtMonoMs: awakeMs },
      ]);
    } else if (seq > known.report.seq) {
      known.report = report;
      known.lastAtMonoMs = awakeMs;
      if (all.length > 1) this.#warnIfTwice(agent);
    }
    if (
      host !== undefined &&
      (host !== lookup(state.agentHosts ?? {}, agent)?.host || this.#hasNewId(report))
    )
      this.#due.add(agent);
    return true;
  }

  /** An identifier that has only gone, as with a link that is down, may be back after the next boot. */
  #hasNewId(report: AgentReport): boolean {
    const { state } = this.#context;
    const shared = sharedIds(lookup(state.agentHosts ?? {}, report.agent), report) ?? 0;
    return shared < (report.machineIds?.length ?? 0);
  }

  /** The configuration does not list the agent, and no ticket waits for it. */
  isStranger(agent: string): boolean {
    return this.#strangers.has(agent);
  }

  #admits(agent: string): boolean {
    const { state, options } = this.#context;
    if (listedAgents(state.config ?? options.config).has(agent) || knownAgents(state).has(agent)) {
      this.#strangers.delete(agent);
      return true;
    }
    if (this.#strangers.size >= STRANGERS_MAX) this.#forgetSilentStrangers();
    if (this.#strangers.size < STRANGERS_MAX) this.#strangers.add(agent);
    return this.#strangers.has(agent);
  }

  #forgetSilentStrangers(): void {
    const known = knownAgents(this.#context.state);
    for (const agent of this.#strangers) {
      if (this.#heard.get(agent)?.some((one) => this.#isRemembered(one)) === true) continue;
      this.#strangers.delete(agent);
      if (known.has(agent)) continue;
      for (const byAgent of [this.#heard, this.#warnedAtMonoMs, this.#due]) byAgent.delete(agent);
      this.#grantor.forget(agent);
    }
  }

  #isRemembered({ lastAtMonoMs }: AgentProcess): boolean {
    return this.#context.awakeMs - lastAtMonoMs < KEPT_LEASES * this.leaseMs;
  }

  /** The processes that have reported within a lease: those of one agent, or else all. */
  reporting(agent?: string): readonly AgentProcess[] {
    const all = agent === undefined ? [...this.#heard.values()].flat() : (this.#heard.get(agent) ?? []);
    const sinceMonoMs = this.#context.awakeMs - this.leaseMs;
    return all.filter(({ lastAtMonoMs }) => lastAtMonoMs >= sinceMonoMs);
  }

  /** Whether a process with that `copyName` is reporting. */
  isCopyReporting(name: string): boolean {
    return name.includes("@") && this.reporting().some(({ report }) => copyName(report) === name);
  }

  /**
   * Whether the report shows the agent's health. Without a leader no host can take a name over, and a takeover must
   * still see a rebooted or replaced host as up.
   */
  showsHealth(report: AgentReport): boolean {
    const { state, awakeMs, role } = this.#context;
    const hostStatus = hostStatusOf(state, report);
    const isUndecided = hostStatus === "other" || (hostStatus === "unconfirmed" && role.leader === null);
    if (!isUndecided) return hostStatus === "counts";
    const sinceMonoMs = awakeMs - RECONNECT_REPORTS * this.#grantor.terms.renewEveryMs;
    return this.#counted(report.agent).every(({ lastAtMonoMs }) => lastAtMonoMs < sinceMonoMs);
  }

  /** Whether another host, which speaks for the agent, has reported since this process began to. */
  isBesideOriginal(report: AgentReport): boolean {
    const own = this.#heard.get(report.agent)?.find((one) => one.report.incarnation === report.incarnation);
    return this.#counted(report.agent).some(({ lastAtMonoMs }) => lastAtMonoMs > (own?.firstAtMonoMs ?? 0));
  }

  /** The reporting processes of the host that speaks for the agent. */
  #counted(agent: string): readonly AgentProcess[] {
    return this.reporting(agent).filter(
      ({ report }) => hostStatusOf(this.#context.state, report) === "counts",
    );
  }

  /** A late report from before a restart does not make two processes, so both must have reported for a lease. */
  #areSideBySide(one: AgentProcess, other: AgentProcess): boolean {
    const sinceMonoMs = Math.max(one.firstAtMonoMs, other.firstAtMonoMs);
    return one !== other && Math.min(one.lastAtMonoMs, other.lastAtMonoMs) - sinceMonoMs > this.leaseMs;
  }

  /** On the leader: the machines that would take the name of the silent agent if a person accepted them. */
  unconfirmed(agent: string): readonly AgentProcess[] {
    const { state } = this.#context;
    const all = this.reporting(agent).map((one) => ({ one, status: hostStatusOf(state, one.report) }));
    if (
      this.listenedMs <= this.leaseMs ||
      all.some(({ status }) => status === "counts" || status === "other")
    )
      return [];
    return all.flatMap(({ one, status }) => (status === "unconfirmed" ? one : []));
  }

  /** What to tell people if two machines run the agent; otherwise null. Either may be the clone. */
  whyTwice(agent: string): string | null {
    const { state } = this.#context;
    const all = this.reporting(agent);
    const [named] = this.#counted(agent);
    const copy = all.find(({ report }) => hostStatusOf(state, report) === "copy");
    const hasDatabase = copy?.report.groups.some(({ data }) => data !== undefined);
    const consent = hasDatabase ? ", and then accept it if `pointsman status` asks for that" : "";
    if (copy !== undefined)
      return `agent ${agent} runs on two machines: the one at ${copy.address} gets no lease, because the other ${named === undefined ? "had the name first, and is silent now" : `had the name first, at ${named.address}`}. Find out which is the clone, and shut it down or give it an agent of its own. To use the one at ${copy.address}, reboot it once the other is off${consent}`;
    const counted = this.#counted(agent);
    const pair = counted.filter((one) => counted.some((other) => this.#areSideBySide(one, other)));
    const hosts = new Set(pair.flatMap(({ report }) => report.host ?? []));
    // The leader is about to choose one of them.
    if (hosts.size > 1) return null;
    return pair.length === 0
      ? null
      : `two processes report as agent ${agent}, at ${pair.map(({ address }) => address).join(" and ")}, and both may serve. If one machine is a copy of the other, shut it down; otherwise give each agent its own name`;
  }

  /** The agent may have no group in which the log could record the fault. */
  #warnIfTwice(agent: string): void {
    const { awakeMs } = this.#context;
    if (awakeMs - (this.#warnedAtMonoMs.get(agent) ?? Number.NEGATIVE_INFINITY) < WARN_EVERY_MS) return;
    const why = this.whyTwice(agent);
    if (why === null) return;
    this.#warnedAtMonoMs.set(agent, awakeMs);
    this.#context.warn("agent_twice", why);
  }

  /** On the leader: proposes the hosts that are due. */
  update(): void {
    for (const agent of this.#due) this.#chooseHost(agent);
    this.#due.clear();
  }

  #chooseHost(agent: string): void {
    const { state, awakeMs } = this.#context;
    const key = `agent_host ${agent}`;
    if (state.config === null || this.#context.isProposed(key)) return;
    // A standby that was off when its group left has rebooted since, and must still be told.
    const hasLeft = ({ leave }: GroupState): boolean => leave !== undefined && roleIn(leave, agent) !== null;
    if (siteOfAgent(state.config, agent) === null && !Object.values(state.retired ?? {}).some(hasLeft))
      return;
    const known = lookup(state.agentHosts ?? {}, agent);
    const { host, copies = [] } = known ?? {};
    const all = this.reporting(agent);
    const present = all.filter(({ report }) => host !== undefined && report.host === host);
    const others = all.filter(({ report }) => ![undefined, host, ...copies].includes(report.host));
    const newest = present.at(-1)?.report;
    if (newest !== undefined) {
      const beside = others.filter((one) => present.some((original) => this.#areSideBySide(one, original)));
      const found = beside.flatMap(({ report }) => report.host ?? []);
      // A copy that was made with its memory reports the same host, and the two must not take turns in the log.
      const hasChanged = present.length === 1 && this.#hasNewId(newest);
      if (found.length > 0 || hasChanged) this.#context.propose(key, this.naming(newest, found));
      return;
    }
    const heirs = others
      .filter(({ report }) => hostStatusOf(state, report) !== "unconfirmed")
      .toSorted((one, other) => (sharedIds(known, other.report) ?? 0) - (sharedIds(known, one.report) ?? 0));
    const next =
      heirs.find(({ report }) => report.groups.some(({ serving }) => serving !== null)) ?? heirs[0];
    if (next === undefined) return;
    const hasWaited =
      this.listenedMs > this.leaseMs &&
      awakeMs - next.firstAtMonoMs >= RECONNECT_REPORTS * this.#grantor.terms.renewEveryMs;
    if (host === undefined || hasWaited) this.#context.propose(key, this.naming(next.report));
  }

  /** The command that gives the agent's name to the report's host, and records further copies. */
  naming(
    { agent, host = "", machineIds }: AgentReport,
    found: readonly string[] = [],
  ): Extract<AgentCommand, { kind: "agent_host" }> {
    const { state } = this.#context;
    const { copies = [] } = lookup(state.agentHosts ?? {}, agent) ?? {};
    return {
      kind: "agent_host",
      agent,
      host,
      copies: [...new Set([...copies, ...found])].slice(-COPIES_MAX),
      ...(machineIds !== undefined && { machineIds }),
    };
  }
}
