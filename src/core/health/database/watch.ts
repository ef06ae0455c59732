/**
 * What one witness has heard about the groups' databases, and its opinion of each site's data (fitness.ts).
 * Only a change of opinion is written to the log, as for any other check.
 */
import { epoch as asEpoch, type Epoch, type SiteId, type WitnessId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import type { AgentReport } from "../../model/agents/agent.js";
import {
  agentsAt,
  LEASE_DEFAULTS,
  type LeaseTerms,
  leaseTerms,
  needsOneAgent,
} from "../../model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  isRequiredOfPrimary,
  type TargetKey,
  targetKey,
} from "../../model/config.js";
import {
  DATA_TARGET,
  type DataClaim,
  type DataFacts,
  type DataLoss,
  type DataReply,
  type DataStatus,
  type Expected,
  hasAllWrites,
  hasDrained,
  mayBeWritable,
  type SourceReading,
} from "../../model/database/data.js";
import { type Branch, longest, newestOf } from "../../model/database/history.js";
import { LastReading } from "../../model/database/last-reading.js";
import { lookup } from "../../model/group.js";
import { isSameOpinion, type Observation } from "../../model/observation.js";
import type { Plan, State } from "../../model/state.js";
import { type DataEvidence, type Fitness, type HeardData, heardAt } from "./evidence.js";
import { behindOf, expectedOf } from "./expected.js";
import {
  behindBytes,
  fitnessOf,
  lacksLastReading,
  showsAllConfirmed,
  whyBeyondLoss,
  whyShortOfConfirmed,
} from "./fitness.js";
import { type Unpromoted, unpromotedOf } from "./newest.js";

interface Member {
  readonly facts: DataFacts;
  /** When its agent last reported. */
  readonly atMonoMs: number;
}

interface Surroundings {
  readonly self: WitnessId;
  readonly state: State;
  readonly monoMs: number;
}

/** One agent's latest report on one group. */
interface Heard extends Pick<AgentReport, "agent" | "incarnation" | "seq"> {
  readonly atMonoMs: number;
  readonly firstAtMonoMs: number;
  readonly seen: HeardData["seen"];
  readonly claim: DataClaim | undefined;
  /** The branches that the database had when it last streamed from the source of that epoch. */
  readonly followed: { readonly epoch: Epoch; readonly branches: readonly Branch[] } | undefined;
  /** When the database last answered the agent. */
  readonly answeredAtMonoMs: number;
  /** Since when the agent has reported its database as not writable; null if it may be writable. */
  readonly readOnlySinceMonoMs: number | null;
}

/** The lower limit of `slackMs`. An agent reads its database several times in it, however often it renews. Unit: ms. */
const SLACK_MIN_MS = 1000;

const groupsWithData = memoize(({ groups }: ClusterConfig) =>
  groups.filter(({ data }) => data !== undefined),
);

export class DataWatch {
  readonly #around: Surroundings;
  /** When this witness's probes of the target began to fail; null: they pass. */
  readonly #failingSinceMs: (target: TargetKey) => number | null;
  /** By agent and group. */
  readonly #heard = new Map<string, Heard>();
  readonly #readings = new Map<string, LastReading>();
  #observations = new Map<TargetKey, Observation>();
  #sinceMonoMs: number | null = null;

  constructor(around: Surroundings, failingSinceMs: (target: TargetKey) => number | null) {
    this.#around = around;
    this.#failingSinceMs = failingSinceMs;
  }

  /** The groups that have `data`. */
  get groups(): readonly GroupConfig[] {
    const { config } = this.#around.state;
    return config === null ? [] : groupsWithData(config);
  }

  get #terms(): LeaseTerms {
    const { config } = this.#around.state;
    return config === null ? LEASE_DEFAULTS.wan : leaseTerms(config.timings);
  }

  /** Takes in an agent's report, whether it came directly or was passed on. */
  onReport({ agent, incarnation, seq, groups }: AgentReport): void {
    const { state, monoMs } = this.#around;
    for (const group of this.groups) {
      const site = group.sites.find((at) => agentsAt(group, at.site).includes(agent))?.site;
      const last = this.#heard.get(`${agent} ${group.id}`);
      if (site === undefined || (last?.incarnation === incarnation && seq <= last.seq)) continue;
      const { data, serving = null, seen = asEpoch(0) } = groups.find((one) => one.group === group.id) ?? {};
      const answeredAtMonoMs = data?.facts.role === "unknown" ? (last?.answeredAtMonoMs ?? monoMs) : monoMs;
      // One slow answer, or an agent that has just restarted, changes no opinion.
      const isBrief = data?.facts.role === "unknown" && monoMs - answeredAtMonoMs < this.#terms.leaseMs;
      const isReadOnly = data !== undefined && !mayBeWritable(data.facts);
      const source = lookup(state.groups, group.id)?.source;
      const isFollowing = source !== undefined && data?.facts.following === source.site;
      this.#heard.set(`${agent} ${group.id}`, {
        agent,
        incarnation,
        seq,
        atMonoMs: monoMs,
        firstAtMonoMs: last?.firstAtMonoMs ?? monoMs,
        seen: [last?.seen[0] ?? seen, seen],
        followed: isFollowing
          ? { epoch: source.epoch, branches: newestOf(data.facts.history) }
          : last?.followed,
        claim: isBrief ? withLastAnswer(data, last?.claim) : data,
        answeredAtMonoMs,
        readOnlySinceMonoMs: isReadOnly ? (last?.readOnlySinceMonoMs ?? monoMs) : null,
      });
      const reading = this.#readings.get(group.id) ?? new LastReading();
      this.#readings.set(group.id, reading);
      reading.hear(data?.reading, source, monoMs);
      if (site === source?.site && serving !== null && this.#managers(group, site).length === 0)
        reading.onUnread(monoMs);
    }
  }

  /** The reports of the site's agents that have a database. */
  #managers(group: GroupConfig, site: SiteId): readonly (Heard & Member)[] {
    return agentsAt(group, site)
      .flatMap((agent) => this.#heard.get(`${agent} ${group.id}`) ?? [])
      .flatMap((heard) => (heard.claim === undefined ? [] : { ...heard, facts: heard.claim.facts }));
  }

  /** The readings of the site's servers whose agents are reporting. */
  currentFactsAt(group: GroupConfig, site: SiteId): readonly Member["facts"][] {
    return this.#managers(group, site)
      .filter(({ atMonoMs }) => this.#around.monoMs - atMonoMs <= this.#terms.leaseMs)
      .map(({ facts }) => facts);
  }

  /** The agents at a site whose drain or promotion a plan waits for. */
  awaited(group: GroupConfig, site: SiteId, agents: readonly string[]): readonly string[] {
    const managers = this.#managers(group, site);
    const speaker = speakerOf(managers, this.#terms.leaseMs)?.agent;
    if (speaker === undefined || !agents.includes(speaker) || areRivals(managers)) return agents;
    if (needsOneAgent(group, site)) return [speaker];
    return agents.filter((agent) => agent === speaker || !managers.some((one) => one.agent === agent));
  }

  claimAt(group: GroupConfig, site: SiteId): DataClaim | undefined {
    const heard = this.#heardOf(group, site);
    return "claim" in heard ? heard.claim : undefined;
  }

  /** Like `claimAt`, but undefined once the agent is silent, and defined even while its database does not answer. */
  currentClaimAt(group: GroupConfig, site: SiteId): DataClaim | undefined {
    const { leaseMs } = this.#terms;
    const speaker = speakerOf(this.#managers(group, site), leaseMs);
    return speaker && this.#around.monoMs - speaker.atMonoMs <= leaseMs ? speaker.claim : undefined;
  }

  #heardOf(group: GroupConfig, site: SiteId): HeardData | Fitness {
    const { monoMs } = this.#around;
    const managers = this.#managers(group, site);
    const first = speakerOf(managers, this.#terms.leaseMs);
    if (areRivals(managers))
      return { opinion: "down", text: `two agents at ${site} have a \`database\`: keep one` };
    const isUnread =
      first?.claim?.facts.role === "unknown" && monoMs - first.answeredAtMonoMs < this.#terms.leaseMs;
    if (first?.claim !== undefined && !isUnread) {
      const { claim, seen, followed } = first;
      const source = lookup(this.#around.state.groups, group.id)?.source;
      return {
        claim,
        ageMs: Math.round(monoMs - first.atMonoMs),
        knownMs: monoMs - first.firstAtMonoMs,
        seen,
        followed: followed !== undefined && followed.epoch === source?.epoch ? followed.branches : [],
      };
    }
    return !isUnread && agentsAt(group, site).every((agent) => this.#heard.has(`${agent} ${group.id}`))
      ? {
          opinion: "down",
          text: `no agent at ${site} has a \`database\` for ${group.id}: add it to the agent's file`,
        }
      : { opinion: "unknown", text: `nothing is known about the database at ${site}` };
  }

  readingOf(group: string): SourceReading | undefined {
    const { state, monoMs } = this.#around;
    return this.#readings.get(group)?.of(lookup(state.groups, group)?.source, monoMs);
  }

  /** The parts of a reply to the group's agents that are not in the log. */
  forAgents(id: string): Pick<DataReply, "reading" | "expected"> {
    const group = this.groups.find((one) => one.id === id);
    const evidence = group === undefined ? null : this.#evidenceOn(group);
    if (evidence?.state.source === undefined) return {};
    const { reading } = evidence;
    return { ...(reading && { reading }), expected: this.#expected(evidence) };
  }

  unpromotedOf(group: GroupConfig): Unpromoted | undefined {
    const evidence = this.#evidenceOn(group);
    return evidence === null ? undefined : unpromotedOf(evidence);
  }

  #expected(evidence: DataEvidence): Expected {
    return expectedOf(evidence, (site) => fitnessOf(evidence, site).opinion === "up");
  }

  #evidenceOn(group: GroupConfig): DataEvidence | null {
    const state = lookup(this.#around.state.groups, group.id);
    if (state === undefined || group.data === undefined) return null;
    const reading = this.readingOf(group.id);
    const readAtMonoMs = this.#around.monoMs - (reading?.ageMs ?? 0);
    const at = group.sites.find(({ site }) => site === state.source?.site);
    // A database that hangs cannot be read, but then its checks show when it failed.
    const workedMs = (at?.targets ?? []).filter(isRequiredOfPrimary).flatMap(({ id, intervalMs }) => {
      const sinceMs = at === undefined ? null : this.#failingSinceMs(targetKey(group.id, at.site, id));
      return sinceMs === null ? [] : [sinceMs - intervalMs - readAtMonoMs];
    });
    return {
      group,
      limits: group.data,
      state,
      sites: new Map(group.sites.map(({ site }) => [site, this.#heardOf(group, site)])),
      reading,
      unreadMs: Math.min(reading?.unreadMs ?? 0, ...workedMs),
      slackMs: Math.max(SLACK_MIN_MS, 2 * this.#terms.renewEveryMs),
      leaseMs: this.#terms.leaseMs,
      awakeMs: this.#around.monoMs - (this.#sinceMonoMs ?? this.#around.monoMs),
    };
  }

  /** Re-evaluates every site; returns true if an opinion has changed. */
  evaluate(): boolean {
    this.#sinceMonoMs ??= this.#around.monoMs;
    this.#forgetRemoved();
    const before = this.#observations;
    if (before.size === 0 && this.groups.length === 0) return false;
    const all = this.groups.flatMap((group) => {
      const evidence = this.#evidenceOn(group);
      return evidence === null ? [] : group.sites.map(({ site }) => this.#observe(evidence, site));
    });
    this.#observations = new Map(all.map((one) => [one.target, one]));
    return all.some((one) => !isSameOpinion(before.get(one.target), one));
  }

  /**
   * Forgets the groups that have lost their `data`. Their reports are ignored from then on, so the last ones would be
   * outdated when `data` returns.
   */
  #forgetRemoved(): void {
    if (this.#readings.size === 0) return;
    const ids = new Set(this.groups.map(({ id }) => id));
    for (const id of this.#readings.keys()) {
      if (ids.has(id)) continue;
      this.#readings.delete(id);
      for (const key of this.#heard.keys()) if (key.endsWith(` ${id}`)) this.#heard.delete(key);
    }
  }

  #observe(evidence: DataEvidence, site: SiteId): Observation {
    const { self, state, monoMs } = this.#around;
    const target = targetKey(evidence.group.id, site, DATA_TARGET);
    const epoch = evidence.state.source?.epoch ?? 0;
    const logged = lookup(state.witnesses, self)?.observations[target];
    // Before its restart, this witness may have heard a later reading than any that is still passed on.
    const isSecondHand =
      monoMs - (evidence.reading?.ageMs ?? Number.POSITIVE_INFINITY) < (this.#sinceMonoMs ?? monoMs);
    const wasUnfit = epoch > 0 && logged?.opinion === "down" && logged.evidence.epoch === epoch;
    const fitness = fitnessOf(evidence, site);
    // The logged reason may no longer hold, as when the server has been started since.
    const hasNewReason = fitness.opinion !== "up" && heardAt(evidence, site) !== undefined;
    const { opinion, text }: Fitness =
      wasUnfit && isSecondHand && !hasAllWrites(evidence.state, site)
        ? { opinion: "down", text: hasNewReason ? fitness.text : logged.evidence.text }
        : fitness;
    const kind = opinion === "up" ? "ok" : opinion === "down" ? "definite" : "start";
    return {
      target,
      opinion,
      evidence: { kind, text, count: 1, falseAlarm: null, rttMs: null, loss: null, epoch },
    };
  }

  observationOf(target: TargetKey): Observation | undefined {
    return this.#observations.get(target);
  }

  /**
   * What the plan loses if it gets the ticket now, and why that is more than allowed. Null: the data stays where it is.
   */
  evaluateGrant(
    group: GroupConfig,
    plan: Plan,
  ): { readonly loss: DataLoss; readonly excess: string | null } | null {
    const evidence = this.#evidenceOn(group);
    const source = evidence?.state.source;
    if (evidence === null || source === undefined || source.site === plan.to) return null;
    const outcomeOf = (name: string) => plan.steps.find(({ step }) => step === name)?.outcome;
    const isSynced = hasAllWrites(evidence.state, plan.to);
    const isWhole =
      plan.acceptsLoss === true
        ? isSynced && showsAllConfirmed(evidence, plan.to)
        : isSynced || (hasDrained(plan, source) && !lacksLastReading(evidence, plan.to));
    if (isWhole)
      return {
        loss: { behindBytes: 0, unseenMs: 0 },
        excess: isSynced ? whyShortOfConfirmed(evidence, plan.to) : null,
      };
    const { monoMs } = this.#around;
    const { reading } = evidence;
    // Only an agent that has released the ticket is known not to have started its database again.
    const isReleased = outcomeOf("fence")?.code === "released" && plan.from === source.site;
    const ends = this.#managers(group, source.site).map((one) => one.readOnlySinceMonoMs ?? monoMs);
    const endMonoMs = isReleased && ends.length > 0 ? Math.max(...ends) : monoMs;
    const writtenMs = (reading?.ageMs ?? 0) - (monoMs - endMonoMs);
    // One renewal allows for the reading's time in transit.
    const unseenMs =
      reading === undefined
        ? null
        : Math.ceil((writtenMs < 0 ? reading.ageMs : writtenMs) + this.#terms.renewEveryMs);
    const isChecked = plan.acceptsLoss !== true && plan.kind !== "rollback" && plan.from !== null;
    return {
      loss: { behindBytes: behindBytes(evidence, plan.to), unseenMs },
      excess: isChecked ? whyBeyondLoss(evidence, plan.to) : null,
    };
  }

  /** The group's data as `status` shows it; undefined if the group has no `data`. */
  statusOf(group: GroupConfig): DataStatus | undefined {
    const evidence = this.#evidenceOn(group);
    if (evidence === null) return undefined;
    const sites = group.sites.map(({ site }) => {
      const { claim, ageMs = null } = heardAt(evidence, site) ?? {};
      const seen = this.#observe(evidence, site);
      return {
        site,
        facts: claim?.facts ?? null,
        ageMs,
        behindBytes: site === evidence.state.source?.site ? null : behindBytes(evidence, site),
        isSynced: evidence.state.source?.synced.includes(site) === true,
        unfit: seen.opinion === "up" ? null : seen.evidence.text,
        ...(claim?.rejoinFailure && { rejoinFailure: claim.rejoinFailure }),
      };
    });
    const behind = behindOf(evidence);
    if (behind === undefined) return { ...evidence.limits, sites };
    const { reached, elsewhere } = this.#expected(evidence);
    return { ...evidence.limits, sites, behind: { ...behind, abandons: longest(reached, elsewhere) } };
  }
}

/**
 * Which agent speaks for a site whose servers elect a leader among themselves (docs/internals/protocol.md, C7).
 * Silence is measured against the other members, so a site that is lost as a whole keeps its speaker.
 */
function speakerOf<M extends Member>(members: readonly M[], silentMs: number): M | undefined {
  const latestMs = Math.max(...members.map(({ atMonoMs }) => atMonoMs));
  return members
    .filter(({ atMonoMs }) => latestMs - atMonoMs <= silentMs)
    .sort(({ facts: one }, { facts: other }) => rank(one) - rank(other) || other.position - one.position)[0];
}

/**
 * Keeps the last facts through a brief silence, with their write failure: without it, the primary would seem to take
 * writes again.
 */
function withLastAnswer(claim: DataClaim, last: DataClaim | undefined): DataClaim {
  const unwritable = claim.unwritable ?? last?.unwritable;
  return { ...claim, facts: last?.facts ?? claim.facts, ...(unwritable && { unwritable }) };
}

function rank({ role, member, diverged }: DataFacts): number {
  if (role === "primary") return 0;
  if (member === "spare") return 4;
  // A server that waits for consent comes early, because an operator can consent only to what the witnesses show.
  if (diverged?.isWaiting === true) return 1;
  return member === "leader" ? 2 : 3;
}

/** Whether a site has several servers that do not elect a leader among themselves. */
function areRivals(members: readonly Member[]): boolean {
  return (
    members.length > 1 && members.some(({ facts }) => facts.role !== "unknown" && facts.member === undefined)
  );
}
