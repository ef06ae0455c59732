/**
 * The evidence on whether a group serves its clients, part by part: the gate, the database, and the site's own checks.
 *
 * Each part is known to work, known to fail, or unknown. A hold, a restore or a leave changes none of that. Without a
 * leader the replicated verdicts are old, so only what the agents say can show a failure.
 */
import type { SiteId } from "../../base/ids.js";
import { type DataWatch, type Detector, evaluateSite } from "../../health/health.js";
import type { AgentGroupReport, AgentReport } from "../../model/agents/agent.js";
import { failsafeOf } from "../../model/agents/failsafe.js";
import { listedAgents } from "../../model/agents/known-agents.js";
import { agentsAt, agentTarget, leaseTerms, needsOneAgent } from "../../model/agents/lease.js";
import { type GroupConfig, targetKey } from "../../model/config.js";
import { writesOf } from "../../model/database/writable.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { SiteVerdict, TargetVerdict } from "../../model/observation.js";
import { isServiceExpected, primaryChecks } from "../../model/primary-checks.js";
import type { GroupState } from "../../model/state.js";
import { INTERRUPTING, type ServicePart } from "../../model/status/clients.js";
import { claimsOf } from "../leases/agent-faults.js";
import type { FailureAges } from "../views/failure-ages.js";
import type { Observer } from "../views/observer.js";
import type { WitnessContext } from "../witness-context.js";
import { Misdirection } from "./misdirection.js";
import { stoppedText, whatEndsLeave } from "./stopped-text.js";

export interface PartEvidence {
  readonly part: ServicePart;
  readonly state: "works" | "fails" | "unknown";
  /** A clause about it. That of a failing database has no subject, and `database` is the site that lacks writes. */
  readonly text: string;
  readonly database?: SiteId;
  /** The part itself works, and is unknown only because clients may be sent elsewhere. */
  readonly mayBeBypassed?: true;
  /** A database's agent has seen a storage error. */
  readonly isStorage?: boolean;
  /** How long the failure has lasted, if an agent has measured that. Unit: ms. */
  readonly forMs?: number;
  /** The same with the time that its detection took, which must not hasten an alarm. Unit: ms. */
  readonly ageMs?: number;
}

type Evidence = Omit<PartEvidence, "part">;

/** One group at the site that its clients reach. */
interface Place {
  readonly group: GroupConfig;
  readonly state: GroupState;
  readonly site: SiteId;
  /** Undefined: there is no leader. */
  readonly verdict: SiteVerdict | undefined;
}

interface Heard {
  readonly report: AgentReport;
  readonly atMonoMs: number;
  /** The term in which this witness led then; null: it did not lead. */
  readonly ledTerm: number | null;
}

export class ServiceParts {
  readonly #context: WitnessContext;
  readonly #detector: Pick<Detector, "ownProbes" | "failsafesHeard">;
  readonly #data: DataWatch;
  readonly #failureAges: FailureAges;
  readonly #misdirection: Misdirection;
  /** By agent: its latest report, direct or relayed. */
  readonly #heard = new Map<string, Heard>();

  constructor(context: WitnessContext, { detector, data, failureAges, preflights, discovery }: Observer) {
    this.#context = context;
    this.#detector = detector;
    this.#data = data;
    this.#failureAges = failureAges;
    this.#misdirection = new Misdirection(context, preflights, discovery);
  }

  onReport(report: AgentReport): void {
    const { state, monoMs, isLeader, role } = this.#context;
    const last = this.#heard.get(report.agent)?.report;
    if (last?.incarnation === report.incarnation && report.seq <= last.seq) return;
    if (state.config !== null && listedAgents(state.config).has(report.agent))
      this.#heard.set(report.agent, { report, atMonoMs: monoMs, ledTerm: isLeader ? role.term : null });
  }

  /** The parts that the group has. The first that fails is the cause of the others' failures. */
  of(group: GroupConfig, state: GroupState, hasLeader: boolean): readonly PartEvidence[] {
    const { config, witnesses } = this.#context.state;
    if (group.route.length > 0) this.#misdirection.follow(state);
    const reached = state.routed?.site ?? state.ticket.site ?? state.observed?.site ?? null;
    const at = (site: SiteId): readonly PartEvidence[] => {
      const verdict = hasLeader && config ? evaluateSite(config, group, site, witnesses, state) : undefined;
      return this.#at({ group, state, site, verdict });
    };
    const unpromoted = runningPlan(state) === null && group.data && this.#data.unpromotedOf(group);
    // Until a site is known to serve, clients may reach any of them.
    const parts = reached === null ? best(group.sites.map(({ site }) => at(site))) : at(reached);
    return unpromoted
      ? [
          { part: "database", state: "fails", text: unpromoted.why, database: unpromoted.site },
          ...parts.filter(({ part }) => part !== "database"),
        ]
      : parts;
  }

  /** Whether a group that has never had a primary here was served before its agents shut their gates. */
  wasServed(group: GroupConfig): boolean {
    return group.sites
      .flatMap(({ site }) => this.#claimsAt(group, site))
      .some(({ seen, found }) => seen > 0 || found !== undefined);
  }

  #at(place: Place): readonly PartEvidence[] {
    const gate = this.#gate(place);
    return [
      ...(gate === undefined ? [] : [{ part: "gate" as const, ...gate }]),
      ...(place.group.data === undefined ? [] : [{ part: "database" as const, ...this.#database(place) }]),
      { part: "site", ...this.#site(place) },
    ];
  }

  /** Undefined: the agent is silent, or does not know the group. */
  #claimOf(agent: string, group: string): AgentGroupReport | undefined {
    const { state, monoMs, timings } = this.#context;
    const heard = this.#heard.get(agent);
    const { leaseMs } = leaseTerms(state.config?.timings ?? timings);
    return heard && monoMs - heard.atMonoMs <= leaseMs ? claimsOf(heard.report).get(group) : undefined;
  }

  #claimsAt(group: GroupConfig, site: SiteId): readonly AgentGroupReport[] {
    return agentsAt(group, site).flatMap((agent) => this.#claimOf(agent, group.id) ?? []);
  }

  /** Undefined: the site has no gate. */
  #gate(place: Place): Evidence | undefined {
    const { group, state, site, verdict } = place;
    const agents = agentsAt(group, site).filter((agent) => this.#mayHaveGate(agent, state));
    if (agents.length === 0) return undefined;
    const claims = agents.flatMap((agent) => this.#claimOf(agent, group.id) ?? []);
    const open = claims.filter(({ serving, ungated }) => serving !== null || ungated === true);
    if (open.length >= (needsOneAgent(group, site) ? 1 : agents.length))
      return this.#ifReached(state, site, `the gate at ${site} is open`);
    if (open.length > 0) return unknown(`only some of the hosts at ${site} are known to let clients in`);
    const successor = this.#successor(place);
    if (successor !== undefined) return unknown(`site ${successor} has taken over from ${site}`);
    if (claims.length < agents.length && !this.#haveLeasesExpired(place, agents))
      return unknown(`${this.#context.self} has no fresh report on the gate at ${site}`);
    const facts = { claims, hasLeader: verdict !== undefined, data: this.#data, detector: this.#detector };
    return fails(stoppedText(this.#context, group, site, facts));
  }

  /** What works at the site helps only the clients that are sent there. */
  #ifReached(state: GroupState, site: SiteId, text: string): Evidence {
    const why = this.#misdirection.why(state, site);
    return why === undefined ? works(text) : { ...unknown(why), mayBeBypassed: true };
  }

  /** False if the agent has left the group for good, or has not been started for it yet. */
  #mayHaveGate(agent: string, { id, leave, observed, ticket }: GroupState): boolean {
    if (this.#claimOf(agent, id) !== undefined) return true;
    if (leave?.done.includes(agent) === true) return false;
    const isNew = observed !== undefined || ticket.ungated?.agents.includes(agent) === true;
    if (!isNew || observed?.isRestored === true) return true;
    const last = this.#heard.get(agent)?.report;
    return last === undefined
      ? lookup(this.#context.state.agentHosts ?? {}, agent) !== undefined
      : claimsOf(last).has(id);
  }

  /** Another site that serves, while this witness's state may be too old to say where clients are sent. */
  #successor({ group, state, site, verdict }: Place): SiteId | undefined {
    // A running plan may have moved the traffic unnoticed. One that has ended needs a new epoch.
    const mayHaveMoved = runningPlan(state) !== null && (verdict === undefined || this.#isBehind(group));
    const knownEpoch = mayHaveMoved ? 0 : state.lastEpoch;
    return group.sites.find(
      (other) =>
        other.site !== site &&
        this.#claimsAt(group, other.site).some(({ serving }) => serving !== null && serving > knownEpoch),
    )?.site;
  }

  /** An agent has heard of later entries: a leader that cannot hear this witness sends it only heartbeats. */
  #isBehind(group: GroupConfig): boolean {
    const { state, isLeader } = this.#context;
    const isAhead = (agent: string): boolean =>
      (this.#heard.get(agent)?.report.heardIndex ?? 0) > state.appliedIndex;
    return !isLeader && group.sites.some(({ site }) => agentsAt(group, site).some(isAhead));
  }

  /** Without a failsafe, only the leader renews a lease, and the kernel shuts the gate of an agent that has died. */
  #haveLeasesExpired({ group, state, site, verdict }: Place, agents: readonly string[]): boolean {
    const { panel, former } = failsafeOf(state);
    const { lease, ungated, unconfirmed } = state.ticket;
    const isLeased = lease !== undefined && ungated === undefined && unconfirmed !== true;
    const hasFailsafe = panel !== undefined || former.length > 0;
    const mayGoOn = hasFailsafe && !agents.every((agent) => this.#hasStopped(agent, group.id));
    const mayServeUnheard = !isLeased || state.leave !== undefined || mayGoOn;
    if (!this.#context.isLeader || mayServeUnheard) return false;
    return agents.every((agent) => {
      const key = targetKey(group.id, site, agentTarget(agent));
      return verdict?.targets.some(({ target, verdict }) => target === key && verdict === "down");
    });
  }

  /** The agent last told this leader that it has no lease and wants none, and the failsafe only prolongs a lease. */
  #hasStopped(agent: string, group: string): boolean {
    const heard = this.#heard.get(agent);
    const claim = heard?.ledTerm === this.#context.role.term ? claimsOf(heard.report).get(group) : undefined;
    return claim?.serving === null && claim.renew === null && claim.ungated !== true;
  }

  #database(place: Place): Evidence {
    const { group, state, site } = place;
    const claim = this.#data.currentClaimAt(group, site);
    if (claim === undefined) return unknown(`no agent reports on the database at ${site}`);
    const writes = writesOf(claim, state.ticket.epoch);
    if (writes.state === "writable") return works(`the database at ${site} takes writes`);
    if (writes.state === "unknown" || this.#successor(place) !== undefined)
      return unknown(`the database at ${site} is not known to take writes (${writes.why})`);
    const { isStorage = false, forMs = 0 } = claim.unwritable ?? {};
    return { ...fails(writes.why), database: site, isStorage, forMs };
  }

  #site({ group, state, site, verdict }: Place): Evidence {
    const troubles = this.#claimsAt(group, site)
      .filter(({ serving }) => serving !== null)
      .map(({ trouble, running }) => trouble ?? (running === false ? "its services are stopped" : null));
    const trouble = troubles.find((one) => one !== null);
    const down = (why: string): Evidence =>
      fails(`site ${site} is down (${why})${whatEndsLeave(state)}${whereClientsGo(state, site)}`);
    if (trouble !== undefined && !troubles.includes(null)) return down(trouble);
    if (trouble !== undefined && !needsOneAgent(group, site))
      return unknown(`one host at ${site} has failed (${trouble})`);
    if (verdict === undefined) {
      const own = this.#detector.ownProbes(this.#context.state, group).find((one) => one.site === site);
      const hasAllChecks = primaryChecks(group, site).length === 0 || isServiceExpected(state, site);
      return own?.opinion === "up" && runningPlan(state) === null && hasAllChecks
        ? this.#ifReached(state, site, `the checks of ${site} pass at ${this.#context.self}`)
        : unknown(`${this.#context.self} hears no leader, and cannot tell whether ${site} serves`);
    }
    const agents = agentsAt(group, site).map((agent) => targetKey(group.id, site, agentTarget(agent)));
    // A cold standby's check cannot fail a site that is still starting, but clients need it to pass.
    const isNeeded = ({ required, atPrimary, isIdle }: TargetVerdict): boolean =>
      required || (atPrimary === true && (isIdle !== true || state.ticket.site !== null));
    const checks = verdict.targets.filter(
      (one) => isNeeded(one) && !one.isNew && !agents.includes(one.target),
    );
    const failed = checks.find((one) => one.verdict === "down");
    if (failed !== undefined) {
      const check = failed.target.slice(targetKey(group.id, site, "").length);
      const why = failed.answer ?? `a majority of the witnesses gets no answer to its check ${check}`;
      return { ...down(why), ageMs: this.#failureAges.of(failed.target) ?? 0 };
    }
    if (isCutByPlan(state, site))
      return fails(
        `Pointsman has stopped ${group.id} at ${site} for a switch to ${state.plan?.to}, which has not succeeded: see \`pointsman explain ${group.id}\``,
      );
    return checks.every((one) => one.verdict === "up") && checks.length + agents.length > 0
      ? this.#ifReached(state, site, `the checks of ${site} pass`)
      : unknown(`no majority sees the checks of ${site} pass`);
  }
}

/** Without agents, the checks of a site may still pass after a hook has stopped its service. */
function isCutByPlan({ plan, ticket }: GroupState, site: SiteId): boolean {
  if (plan === null || plan.kind === "initial" || plan.status === "done" || ticket.lease !== undefined)
    return false;
  const isPromoted = ticket.status === "held" && ticket.unpromoted !== true && ticket.site === site;
  if (isPromoted && ticket.epoch >= plan.epoch) return false;
  return plan.steps.some(({ step, status }) => INTERRUPTING.has(step) && status === "done");
}

function whereClientsGo({ ticket }: GroupState, site: SiteId): string {
  return ticket.status === "held" && ticket.site !== site ? ", and clients are still sent there" : "";
}

/** The parts of the site that is nearest to serving. */
function best(sites: readonly (readonly PartEvidence[])[]): readonly PartEvidence[] {
  return (
    sites.find((parts) => parts.every(({ state }) => state === "works")) ??
    sites.find((parts) => parts.every(({ state }) => state !== "fails")) ??
    sites[0] ??
    []
  );
}

const works = (text: string): Evidence => ({ state: "works", text });
const fails = (text: string): Evidence => ({ state: "fails", text });
const unknown = (text: string): Evidence => ({ state: "unknown", text });
