/**
 * One witness's opinion of each agent, based on the reports that it receives directly. An agent that is silent for
 * longer than its lease has lost it, unless other witnesses hear it. Like every opinion, this counts only as part of a
 * majority: a single broken link moves nothing.
 *
 * An agent that reports may still serve nobody: its host is too slow to open the gate before a lease expires, or
 * receives no replies. It is down if it has let no traffic in for longer than a lease although a leader renews it, and
 * it had served steadily under its ticket before. A site that never did is not abandoned for one that may be no better,
 * so that a group does not flap. (A switch to a site that never opens fails anyway.)
 *
 * If the site's checks use quick silence (quick-silence.ts), its agents get just one lease period on a clean link, and
 * longer on one that has had bursts of loss.
 *
 * An agent that reports a crash is down as soon as this witness has seen a check of that site fail too, unless a
 * failover can lose writes.
 *
 * No polling is needed: agents report at each renewal. Reports missed while this witness stalls do not count as
 * silence.
 */

import type { Epoch } from "../base/ids.js";
import { memoize } from "../base/memoize.js";
import type { AgentHeard } from "../model/admin.js";
import type { AgentGroupReport, AgentReply, AgentReport } from "../model/agents/agent.js";
import type { AgentFailsafe, LiveStatus } from "../model/agents/failsafe-status.js";
import { agentsAt, agentTarget, grantorWaitMs, type LeaseTerms, leaseTerms } from "../model/agents/lease.js";
import { canLoseWrites, describeChange, type ServiceChange } from "../model/agents/service-change.js";
import { type ClusterConfig, isRequiredOfPrimary, type TargetKey, targetKey } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { Evidence, Observation, Opinion } from "../model/observation.js";
import { quickSilenceOf } from "./quick-silence.js";
import type { HeardTimes } from "./unheard.js";

interface Watched {
  readonly agent: string;
  readonly group: string;
  readonly target: TargetKey;
  /** All agents of its site. */
  readonly neighbours: readonly string[];
  /** Since when the agent has been configured with these terms; before that it had no reason to report. */
  readonly sinceMonoMs: number;
  /** A required check of its site uses quick silence. */
  readonly isQuick: boolean;
  /** The checks whose refusal confirms a crash that it reports; none if a crash has to last for `confirm`. */
  readonly crashChecks: readonly TargetKey[];
}

interface Listeners {
  /** `takeFailed` has something at that time, which may be between two ticks. */
  readonly onUrgent?: (dueMs: number) => void;
  /** Whether the check, which used to pass, has begun to refuse this witness. */
  readonly isRefusing?: (check: TargetKey) => boolean;
}

/** A failure that an agent has reported. The other sites must answer after it (unheard.ts). */
interface Failure {
  /** Any answer after this time counts. */
  readonly sinceMs: number;
  /** A fresh look counts after this time. Null until the next tick: only that tells the time. */
  lookAfterMs: number | null;
  /** When the other sites are still to be asked. */
  askAfterMs: readonly number[];
}

/** The usual opinion of an agent, shared as a constant. */
const REPORTS = { opinion: "up", evidence: evidence("ok", "reports") } as const;

interface Heard {
  readonly atMonoMs: number;
  /** The longest gap between reports that was shorter than a lease; decays over time. */
  readonly gapMs: number;
  /** When its reports last began, or resumed after a gap of more than a lease. */
  readonly backAtMonoMs: number;
  readonly report: AgentReport;
  /** The groups of that report. */
  readonly claims: ReadonlyMap<string, AgentGroupReport>;
}

interface Served {
  readonly epoch: Epoch;
  readonly sinceMonoMs: number;
  /** It has served for longer than any single lease lasts. */
  readonly isSteady: boolean;
}

interface Shut {
  readonly sinceMonoMs: number;
  /** When a leader last said that the agent may serve. */
  readonly allowedAtMonoMs: number;
}

/** Serving for this many leases without a break cannot be luck on a slow host. */
const STEADY_LEASES = 2;
/** With quick silence, a witness waits this multiple of the longest gap between two reports. */
const GAP_FACTOR = 3;
/** The half-life of a gap. Unit: ms. */
const GAP_HALF_LIFE_MS = 600_000;
/** One cause may be reported this much later at another site, because agents poll what they watch. Unit: ms. */
const REPORT_LAG_MS = 80;
/** One cause may take this much longer to end a process at another site. Unit: ms. */
const SPREAD_MS = 20;

export class AgentWatch {
  readonly #heard = new Map<string, Heard>();
  /** Under which epoch an agent lets traffic in or last did, and since when; by agent and group. */
  readonly #served = new Map<string, Served>();
  /** Since when an agent has let nothing in although a leader says that it may, by agent and group. */
  readonly #shut = new Map<string, Shut>();
  /** By configured agent: why this witness refused it, unless it has reported since. */
  readonly refusals = new Map<string, string>();
  /** Since when this witness has been listening without interruption. */
  #sinceMonoMs: number | null = null;
  #watched: {
    readonly config: ClusterConfig;
    readonly terms: LeaseTerms;
    readonly agents: readonly Watched[];
    /** A target's index in `agents` and in `observations`. */
    readonly places: ReadonlyMap<TargetKey, number>;
  } | null = null;
  /** By target: when the agent's last healthy report arrived. */
  readonly #healthyMs = new Map<TargetKey, number>();
  /** By agent and group: when the last report with a fresh look at its processes arrived. */
  readonly #lookedMs = new Map<string, number>();
  readonly #failures = new Map<TargetKey, Failure>();
  readonly #listeners: Listeners;
  #lastFailsafes: LiveStatus["agents"] = {};
  /** This witness's latest opinion of every configured agent. */
  observations: readonly Observation[] = [];

  constructor(listeners: Listeners = {}) {
    this.#listeners = listeners;
  }

  /** This witness has started or was paused, so it may have missed reports. */
  restart(monoMs: number): void {
    this.#sinceMonoMs = monoMs;
    this.onNewLeader();
  }

  /** No lease could be renewed for a while: agents get another full lease period to let traffic in. */
  onNewLeader(): void {
    this.#shut.clear();
  }

  /** An agent has reported directly to this witness. */
  onReport(report: AgentReport, monoMs: number): void {
    this.refusals.delete(report.agent);
    const last = this.#heard.get(report.agent)?.report;
    // An agent reports over several connections, so reports may arrive out of order.
    if (last?.incarnation === report.incarnation && report.seq < last.seq) return;
    for (const { group, looks = 0 } of last?.incarnation === report.incarnation ? report.groups : [])
      if (looks > (this.claimOf(report.agent, group)?.looks ?? 0))
        this.#lookedMs.set(placeOf(report.agent, group), monoMs);
    const claims = new Map(report.groups.map((claim) => [claim.group, claim]));
    this.#heard.set(report.agent, { atMonoMs: monoMs, ...this.#gapsAfter(report, monoMs), report, claims });
    for (const { group, serving } of report.groups)
      this.#onServing(placeOf(report.agent, group), serving, monoMs);
  }

  /** A restart, this witness's own stall, and an outage with its reconnections say nothing about packet loss. */
  #gapsAfter({ agent, incarnation }: AgentReport, monoMs: number): Pick<Heard, "gapMs" | "backAtMonoMs"> {
    const heard = this.#heard.get(agent);
    if (heard === undefined || this.#watched === null) return { gapMs: 0, backAtMonoMs: monoMs };
    const leaseMs = grantorWaitMs(this.#watched.terms);
    const gapMs = monoMs - heard.atMonoMs;
    const fadedMs = heard.gapMs * 0.5 ** (gapMs / GAP_HALF_LIFE_MS);
    const isBack =
      gapMs > leaseMs ||
      heard.report.incarnation !== incarnation ||
      heard.atMonoMs < (this.#sinceMonoMs ?? monoMs);
    if (isBack) return { gapMs: fadedMs, backAtMonoMs: monoMs };
    const { backAtMonoMs } = heard;
    return { gapMs: Math.max(fadedMs, heard.atMonoMs - backAtMonoMs < leaseMs ? 0 : gapMs), backAtMonoMs };
  }

  #onServing(place: string, epoch: Epoch | null, monoMs: number): void {
    const last = this.#served.get(place);
    if (epoch === null) {
      if (last?.isSteady === false) this.#served.delete(place);
      return;
    }
    this.#shut.delete(place);
    const sinceMonoMs = last?.epoch === epoch ? last.sinceMonoMs : monoMs;
    const steadyMs = STEADY_LEASES * (this.#watched?.terms.leaseMs ?? Number.POSITIVE_INFINITY);
    const isSteady = (last?.epoch === epoch && last.isSteady) || monoMs - sinceMonoMs > steadyMs;
    this.#served.set(place, { epoch, sinceMonoMs, isSteady });
  }

  /** The leader's reply to an agent passed through this witness. `isMoving`: that group has a running plan. */
  onReply({ agent, groups }: AgentReply, isMoving: (group: string) => boolean, monoMs: number): void {
    for (const { group, held, serve } of groups) {
      const place = placeOf(agent, group);
      const served = this.#served.get(place);
      const mayServe = served?.isSteady === true && held === served.epoch && serve && !isMoving(group);
      const sinceMonoMs = this.#shut.get(place)?.sinceMonoMs ?? monoMs;
      if (!mayServe || this.claimOf(agent, group)?.serving !== null) this.#shut.delete(place);
      else this.#shut.set(place, { sinceMonoMs, allowedAtMonoMs: monoMs });
    }
  }

  /** The agent's latest report on the group. */
  claimOf(agent: string, group: string): AgentGroupReport | undefined {
    return this.#heard.get(agent)?.claims.get(group);
  }

  /** Whether the agent has reported within the last lease that its gate for the group is open. */
  hearsServing(agent: string, group: string, monoMs: number): boolean {
    const ageMs = monoMs - (this.#heard.get(agent)?.atMonoMs ?? Number.NEGATIVE_INFINITY);
    return ageMs <= (this.#watched?.terms.leaseMs ?? 0) && this.claimOf(agent, group)?.serving != null;
  }

  /** The checks that would confirm the crashes in that agent's latest report. */
  crashChecksOf(agent: string): readonly TargetKey[] {
    if (this.#heard.get(agent)?.report.groups.some(crashOf) !== true) return [];
    return (this.#watched?.agents ?? []).flatMap((one) =>
      one.agent === agent && crashOf(this.claimOf(agent, one.group)) ? one.crashChecks : [],
    );
  }

  /** This witness's latest opinion of one configured agent. */
  observationOf(target: TargetKey): Observation | undefined {
    return this.observations[this.#watched?.places.get(target) ?? -1];
  }

  /** Every agent that has ever reported here, sorted by name. A group that has left it is no longer one of its own. */
  contacts(monoMs: number): readonly AgentHeard[] {
    return [...this.#heard.values()]
      .map(({ atMonoMs, report }) => ({
        agent: report.agent,
        ageMs: Math.max(0, Math.round(monoMs - atMonoMs)),
        groups: heldGroups(report).map(
          ({ group, serving, trouble, unit, running, ungated, ports, data }) => ({
            group,
            serving,
            trouble,
            ...(unit && { unit }),
            ...(running === undefined ? {} : { running }),
            ...(ungated && { ungated }),
            ...(ports && { ports }),
            ...(data?.facts.whyAsynchronous && { whyAsynchronous: data.facts.whyAsynchronous }),
          }),
        ),
      }))
      .sort((a, b) => (a.agent < b.agent ? -1 : 1));
  }

  /** What the configured agents that are not silent say about the failsafe. Computed only for a reader. */
  failsafes(monoMs: number): LiveStatus["agents"] {
    if (this.#watched === null) return this.#lastFailsafes;
    const { agents, terms } = this.#watched;
    const byGroup = new Map<string, AgentFailsafe[]>();
    for (const { agent, group } of agents) {
      const heard = this.#heard.get(agent);
      if (heard === undefined || monoMs - heard.atMonoMs > grantorWaitMs(terms) + terms.renewEveryMs)
        continue;
      byGroup.set(group, [...(byGroup.get(group) ?? []), failsafeIn(heard, group)]);
    }
    const lists = [...byGroup].map(([group, list]) => {
      const last = lookup(this.#lastFailsafes, group);
      return [
        group,
        last !== undefined && JSON.stringify(last) === JSON.stringify(list) ? last : list,
      ] as const;
    });
    this.#lastFailsafes = Object.fromEntries(lists);
    return this.#lastFailsafes;
  }

  /** Re-evaluates every configured agent; returns true if an opinion has changed. */
  evaluate(config: ClusterConfig, monoMs: number): boolean {
    this.#sinceMonoMs ??= monoMs;
    if (this.#watched?.config === config && this.#watched.agents.length === 0) return false;
    const terms = leaseTerms(config.timings);
    // The last report that could have brought a lease, and one more that may be lost.
    const timeoutMs = grantorWaitMs(terms) + terms.renewEveryMs;
    const before = this.observations;
    this.observations = this.#agentsOf(config, terms, monoMs).map(
      (watched): Observation => ({
        target: watched.target,
        ...this.#opinionOf(watched, monoMs, timeoutMs, terms),
      }),
    );
    for (const [i, { target, opinion, evidence: why }] of this.observations.entries()) {
      if (opinion === "up") this.#failures.delete(target);
      else if (why.kind === "definite" && before[i]?.target === target && before[i].opinion === "up") {
        // The report may have arrived up to a tick after `monoMs`.
        const sinceMs = monoMs + config.timings.tickMs + REPORT_LAG_MS;
        this.#failures.set(target, { sinceMs, lookAfterMs: null, askAfterMs: [] });
        this.#listeners.onUrgent?.(monoMs);
      }
    }
    return (
      before.length !== this.observations.length ||
      this.observations.some(({ target, opinion }, i) => {
        const old = before[i];
        return old?.target !== target || old.opinion !== opinion;
      })
    );
  }

  /**
   * Call this at each tick. Returns each agent that has reported a failure twice: when a fresh look at the other sites
   * would count, and when any answer would.
   */
  takeFailed(monoMs: number): readonly TargetKey[] {
    const due: TargetKey[] = [];
    for (const [target, failure] of this.#failures) {
      if (failure.lookAfterMs === null) {
        failure.lookAfterMs = monoMs + SPREAD_MS;
        failure.askAfterMs = [failure.lookAfterMs, failure.sinceMs];
        for (const afterMs of failure.askAfterMs) this.#listeners.onUrgent?.(afterMs + 1);
      }
      if (failure.askAfterMs.some((afterMs) => monoMs > afterMs)) due.push(target);
      failure.askAfterMs = failure.askAfterMs.filter((afterMs) => monoMs <= afterMs);
    }
    return due;
  }

  /** See `HeardTimes`: a silent agent began to fail when its next good report was due. */
  timesOf(target: TargetKey): HeardTimes | undefined {
    const opinion = this.observationOf(target)?.opinion;
    const watched = this.#watched?.agents[this.#watched.places.get(target) ?? -1];
    if (opinion === undefined || watched === undefined) return undefined;
    const answeredMs = this.#healthyMs.get(target) ?? null;
    const dueMs = (answeredMs ?? 0) + (this.#watched?.terms.renewEveryMs ?? 0);
    const isDown = opinion === "down";
    const { sinceMs = dueMs, lookAfterMs = null } = this.#failures.get(target) ?? {};
    return {
      isDown,
      answeredMs,
      failingSinceMs: isDown ? sinceMs : null,
      lookedMs: this.#lookedMs.get(placeOf(watched.agent, watched.group)) ?? Number.NEGATIVE_INFINITY,
      ...(lookAfterMs !== null && { lookAfterMs }),
    };
  }

  /** Every configured agent, once for each group that it serves. */
  #agentsOf(config: ClusterConfig, terms: LeaseTerms, monoMs: number): readonly Watched[] {
    if (this.#watched?.config !== config) {
      // An agent keeps its old reporting interval until it learns of new terms.
      const isSame = JSON.stringify(this.#watched?.terms) === JSON.stringify(terms);
      const since = new Map(isSame ? this.#watched?.agents.map((one) => [one.target, one.sinceMonoMs]) : []);
      const agents = config.groups.flatMap((group) =>
        group.sites.flatMap(({ site, targets }) =>
          agentsAt(group, site).map((agent, _, neighbours) => {
            const target = targetKey(group.id, site, agentTarget(agent));
            const isQuick = targets.some((one) => isRequiredOfPrimary(one) && quickSilenceOf(one) !== null);
            const waits = group.data?.confirmsCrash || canLoseWrites(config, group.id);
            const crashChecks = waits ? [] : targets.filter(isRequiredOfPrimary);
            return {
              agent,
              group: group.id,
              target,
              neighbours,
              sinceMonoMs: since.get(target) ?? monoMs,
              isQuick,
              crashChecks: crashChecks.map(({ id }) => targetKey(group.id, site, id)),
            };
          }),
        ),
      );
      const places = new Map(agents.map(({ target }, place) => [target, place]));
      this.#watched = { config, terms, agents, places };
    }
    return this.#watched.agents;
  }

  #opinionOf(
    { agent, group, target, neighbours, sinceMonoMs, isQuick, crashChecks }: Watched,
    monoMs: number,
    timeoutMs: number,
    terms: LeaseTerms,
  ): { readonly opinion: Opinion; readonly evidence: Evidence } {
    const heard = this.#heard.get(agent);
    const silentMs = monoMs - Math.max(heard?.atMonoMs ?? 0, this.#sinceMonoMs ?? monoMs, sinceMonoMs);
    if (silentMs > (isQuick && heard !== undefined ? quickSilenceLimitMs(heard, terms) : timeoutMs)) {
      const cause = this.refusals.has(agent)
        ? "it is refused"
        : "does it run, and does its file list this witness?";
      const text =
        heard === undefined ? `agent ${agent} has never reported here: ${cause}` : `agent ${agent} is silent`;
      return { opinion: "down", evidence: evidence("ambiguous", text) };
    }
    if (heard === undefined) return { opinion: "unknown", evidence: evidence("start", "no report yet") };
    const claim = this.claimOf(agent, group);
    if (claim === undefined) {
      const text = `agent ${agent} does not know group ${group}: add the group to the agent's file`;
      return { opinion: "down", evidence: evidence("definite", text) };
    }
    if (claim.trouble !== null) return { opinion: "down", evidence: evidence("definite", claim.trouble) };
    const crash = crashOf(claim);
    if (crash && crashChecks.some((check) => this.#listeners.isRefusing?.(check)))
      return {
        opinion: "down",
        evidence: evidence("definite", `${describeChange(crash)}, and its check fails`),
      };
    const shared =
      claim.data?.facts.member === "spare" && this.#leadersTrouble(neighbours, group, monoMs - timeoutMs);
    if (shared) return { opinion: "down", evidence: evidence("definite", shared) };
    const shut = this.#shut.get(placeOf(agent, group));
    // A lost leader's last reply may arrive late. Blaming the agent from then on would block a takeover for its site.
    const isRenewed = shut !== undefined && heard.atMonoMs - shut.allowedAtMonoMs <= timeoutMs;
    // Measured up to its last report: what it has done since is unknown here.
    const shutMs = isRenewed ? heard.atMonoMs - shut.sinceMonoMs : 0;
    if (shutMs > timeoutMs + terms.renewEveryMs) {
      const text = `agent ${agent} is reporting, but lets no traffic in although its site is primary: its host is too slow, or does not hear the leader`;
      return { opinion: "down", evidence: evidence("definite", text) };
    }
    this.#healthyMs.set(target, heard.atMonoMs);
    return REPORTS;
  }

  /** A site elects no other server while its leader runs, so a spare does not make up for the leader's full disk. */
  #leadersTrouble(agents: readonly string[], group: string, sinceMonoMs: number): string | null {
    for (const agent of agents) {
      const { data, trouble } = this.claimOf(agent, group) ?? {};
      const isCurrent = (this.#heard.get(agent)?.atMonoMs ?? 0) >= sinceMonoMs;
      if (isCurrent && trouble && data?.facts.role === "primary" && data.unwritable?.isStorage)
        return `agent ${agent} has the site's leader, and ${trouble}`;
    }
    return null;
  }
}

/** An agent of 0.5.0 reports only its database's. */
function crashOf(claim: AgentGroupReport | undefined): ServiceChange | undefined {
  if (claim?.service?.state === "crashed") return claim.service;
  return claim?.data?.hasCrashed ? { state: "crashed", what: "the database" } : undefined;
}

const failsafesOf = memoize(
  (report: AgentReport) => new Map(report.failsafe?.map((one) => [one.group, one])),
);

function failsafeIn({ report, claims }: Heard, group: string): AgentFailsafe {
  const [gate, own] = [claims.get(group), failsafesOf(report).get(group)];
  const facts = {
    agent: report.agent,
    isServing: gate?.serving != null,
    ...(gate?.serving === null && gate.ungated !== true && { isShut: true as const }),
    ...(gate?.unit && { unit: gate.unit }),
    isInWitness: report.inWitness === true,
  };
  if (gate === undefined || own === undefined) return { ...facts, claim: "missing" };
  return { ...facts, claim: { floor: own.floor, isInUse: own.isInUse, answers: own.answers } };
}

function quickSilenceLimitMs({ gapMs }: Heard, terms: LeaseTerms): number {
  return Math.max(grantorWaitMs(terms), GAP_FACTOR * gapMs);
}

function placeOf(agent: string, group: string): string {
  return `${agent} ${group}`;
}

function evidence(kind: Evidence["kind"], text: string): Evidence {
  return { kind, text, count: 1, falseAlarm: null, rttMs: null, loss: null };
}

function heldGroups({ groups, left = [] }: AgentReport): AgentReport["groups"] {
  const gone = new Set(left.flatMap(({ group, isDone }) => (isDone ? group : [])));
  return groups.filter(({ group }) => !gone.has(group));
}
