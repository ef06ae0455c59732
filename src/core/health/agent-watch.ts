/**
 * One witness's opinion of each agent, from what it hears itself: an agent that is silent for longer than its lease can
 * run has lost it, unless others hear it. Like every opinion it counts only with a majority's: one cut line moves
 * nothing.
 *
 * One that is heard may serve nobody all the same: its host is too slow to open the gate while a lease lasts, or hears
 * no answer. It is down when it has let nothing in for longer than a lease, although there is a leader who renews it,
 * and had served well under its ticket before: whoever never did is not left for a site that may be no better, so that
 * a group does not go back and forth. (A switch to a site that does not open at all fails by itself.)
 *
 * If the site's checks use quick silence (quick-silence.ts), its agents are given just one lease on a line that has
 * been clean, and longer on one that has had bursts of loss.
 *
 * Nobody has to ask: agents report at each renewal. What a stall of this witness swallowed is no agent's silence.
 */
import type { Epoch } from "../base/ids.js";
import type { AgentHeard } from "../model/admin.js";
import type { AgentGroupReport, AgentReply, AgentReport } from "../model/agent.js";
import type { ClusterConfig, TargetKey } from "../model/config.js";
import { targetKey } from "../model/config.js";
import { agentsAt, agentTarget, grantorWaitMs, type LeaseTerms, leaseTerms } from "../model/lease.js";
import type { Evidence, Observation, Opinion } from "../model/observation.js";
import { sayMs } from "./evidence-text.js";
import { quickSilenceOf } from "./quick-silence.js";
import type { HeardTimes } from "./unheard.js";

interface Watched {
  readonly agent: string;
  readonly group: string;
  readonly target: TargetKey;
  /** Since when the document names it with these terms; an agent that nobody expected had no reason to speak. */
  readonly sinceMonoMs: number;
  /** A check that its site needs is quick to call it silent. */
  readonly isQuick: boolean;
}

/** What is said of an agent in most cases; always the same. */
const REPORTS = { opinion: "up", evidence: evidence("ok", "reports") } as const;

interface Heard {
  readonly atMonoMs: number;
  /** The longest time without a report that was shorter than a lease, fading. */
  readonly gapMs: number;
  /** When its reports last began, or came again after more than a lease. */
  readonly backAtMonoMs: number;
  readonly report: AgentReport;
  /** The groups of that report. */
  readonly claims: ReadonlyMap<string, AgentGroupReport>;
}

interface Served {
  readonly epoch: Epoch;
  readonly sinceMonoMs: number;
  /** It did for longer than any one lease lasts. */
  readonly isSteady: boolean;
}

/** So many leases without a break are no lucky moment of a slow host. */
const STEADY_LEASES = 2;
/** A quick witness waits so many times the longest gap between two reports. */
const GAP_FACTOR = 3;
/** A gap counts half after this time. Unit: ms. */
const GAP_HALF_LIFE_MS = 600_000;

export class AgentWatch {
  private readonly heard = new Map<string, Heard>();
  /** Under which epoch an agent lets traffic in or last did, and since when; by agent and group. */
  private readonly served = new Map<string, Served>();
  /** Since when an agent has let nothing in although a leader says that it may, by agent and group. */
  private readonly shut = new Map<string, number>();
  /** Since when this witness listens without a gap. */
  private sinceMonoMs: number | null = null;
  private watched: {
    readonly config: ClusterConfig;
    readonly terms: LeaseTerms;
    readonly agents: readonly Watched[];
    /** Where a target stands in `agents`, and in `observations`. */
    readonly places: ReadonlyMap<TargetKey, number>;
  } | null = null;
  /** When an agent was last well, by target: its report came then. */
  private readonly wellMs = new Map<TargetKey, number>();
  /** What this witness thinks of every agent of the document, as judged last. */
  observations: readonly Observation[] = [];

  /** It stood still, or begins: who was not heard meanwhile may have spoken. */
  restart(monoMs: number): void {
    this.sinceMonoMs = monoMs;
    this.onNewLeader();
  }

  /** Nobody could be renewed for a while: agents have a whole lease again to let traffic in. */
  onNewLeader(): void {
    this.shut.clear();
  }

  /** An agent spoke to this witness itself. */
  onReport(report: AgentReport, monoMs: number): void {
    const last = this.heard.get(report.agent)?.report;
    // It speaks over several connections, and one may be slower.
    if (last?.incarnation === report.incarnation && report.seq < last.seq) return;
    const claims = new Map(report.groups.map((claim) => [claim.group, claim]));
    this.heard.set(report.agent, { atMonoMs: monoMs, ...this.gapsAfter(report, monoMs), report, claims });
    for (const { group, serving } of report.groups)
      this.onServing(placeOf(report.agent, group), serving, monoMs);
  }

  /** A restart, this witness's own stall, and an outage with the reconnections after it say nothing of losses. */
  private gapsAfter(
    { agent, incarnation }: AgentReport,
    monoMs: number,
  ): Pick<Heard, "gapMs" | "backAtMonoMs"> {
    const heard = this.heard.get(agent);
    if (heard === undefined || this.watched === null) return { gapMs: 0, backAtMonoMs: monoMs };
    const leaseMs = grantorWaitMs(this.watched.terms);
    const gapMs = monoMs - heard.atMonoMs;
    const fadedMs = heard.gapMs * 0.5 ** (gapMs / GAP_HALF_LIFE_MS);
    const isBack =
      gapMs > leaseMs ||
      heard.report.incarnation !== incarnation ||
      heard.atMonoMs < (this.sinceMonoMs ?? monoMs);
    if (isBack) return { gapMs: fadedMs, backAtMonoMs: monoMs };
    const { backAtMonoMs } = heard;
    return { gapMs: Math.max(fadedMs, heard.atMonoMs - backAtMonoMs < leaseMs ? 0 : gapMs), backAtMonoMs };
  }

  private onServing(place: string, epoch: Epoch | null, monoMs: number): void {
    const last = this.served.get(place);
    if (epoch === null) {
      if (last?.isSteady === false) this.served.delete(place);
      return;
    }
    this.shut.delete(place);
    const sinceMonoMs = last?.epoch === epoch ? last.sinceMonoMs : monoMs;
    const steadyMs = STEADY_LEASES * (this.watched?.terms.leaseMs ?? Number.POSITIVE_INFINITY);
    const isSteady = (last?.epoch === epoch && last.isSteady) || monoMs - sinceMonoMs > steadyMs;
    this.served.set(place, { epoch, sinceMonoMs, isSteady });
  }

  /** The leader's reply to an agent came by here. `isMoving`: a plan of that group is under way. */
  onReply({ agent, groups }: AgentReply, isMoving: (group: string) => boolean, monoMs: number): void {
    for (const { group, held, serve } of groups) {
      const place = placeOf(agent, group);
      const served = this.served.get(place);
      const mayServe = served?.isSteady === true && held === served.epoch && serve && !isMoving(group);
      if (!mayServe || this.claimOf(agent, group)?.serving !== null) this.shut.delete(place);
      else if (!this.shut.has(place)) this.shut.set(place, monoMs);
    }
  }

  /** What the agent last reported of the group. */
  claimOf(agent: string, group: string): AgentGroupReport | undefined {
    return this.heard.get(agent)?.claims.get(group);
  }

  /** What this witness thinks of one agent of the document, as judged last. */
  observationOf(target: TargetKey): Observation | undefined {
    return this.observations[this.watched?.places.get(target) ?? -1];
  }

  /** Every agent that was ever heard here, by name. */
  contacts(monoMs: number): readonly AgentHeard[] {
    return [...this.heard.values()]
      .map(({ atMonoMs, report }) => ({
        agent: report.agent,
        ageMs: Math.max(0, Math.round(monoMs - atMonoMs)),
        groups: report.groups.map(({ group, serving, trouble }) => ({ group, serving, trouble })),
      }))
      .sort((a, b) => (a.agent < b.agent ? -1 : 1));
  }

  /** Judges every agent of the document anew; true when an opinion has changed. */
  judge(config: ClusterConfig, monoMs: number): boolean {
    this.sinceMonoMs ??= monoMs;
    if (this.watched?.config === config && this.watched.agents.length === 0) return false;
    const terms = leaseTerms(config.timings);
    // The last report that could have brought a lease, and one more that may be lost.
    const patienceMs = grantorWaitMs(terms) + terms.renewEveryMs;
    const before = this.observations;
    this.observations = this.agentsOf(config, terms, monoMs).map(
      (watched): Observation => ({
        target: watched.target,
        ...this.opinionOf(watched, monoMs, patienceMs, terms),
      }),
    );
    return (
      before.length !== this.observations.length ||
      this.observations.some(({ target, opinion }, i) => {
        const old = before[i];
        return old?.target !== target || old.opinion !== opinion;
      })
    );
  }

  /** See `HeardTimes`: an agent that is down began to fail when its next good report was due. */
  timesOf(target: TargetKey): HeardTimes | undefined {
    const opinion = this.observationOf(target)?.opinion;
    if (opinion === undefined) return undefined;
    const answeredMs = this.wellMs.get(target) ?? null;
    const dueMs = (answeredMs ?? 0) + (this.watched?.terms.renewEveryMs ?? 0);
    const isDown = opinion === "down";
    return { isDown, answeredMs, failingSinceMs: isDown ? dueMs : null };
  }

  /** Every agent of the document, once for each group that it serves. */
  private agentsOf(config: ClusterConfig, terms: LeaseTerms, monoMs: number): readonly Watched[] {
    if (this.watched?.config !== config) {
      // Until an agent hears of other terms it goes on at its old pace.
      const isSame = JSON.stringify(this.watched?.terms) === JSON.stringify(terms);
      const since = new Map(isSame ? this.watched?.agents.map((one) => [one.target, one.sinceMonoMs]) : []);
      const agents = config.groups.flatMap((group) =>
        group.sites.flatMap(({ site, targets }) =>
          agentsAt(group, site).map((agent) => {
            const target = targetKey(group.id, site, agentTarget(agent));
            const isQuick = targets.some((one) => one.required && quickSilenceOf(one) !== null);
            return { agent, group: group.id, target, sinceMonoMs: since.get(target) ?? monoMs, isQuick };
          }),
        ),
      );
      const places = new Map(agents.map(({ target }, place) => [target, place]));
      this.watched = { config, terms, agents, places };
    }
    return this.watched.agents;
  }

  private opinionOf(
    { agent, group, target, sinceMonoMs, isQuick }: Watched,
    monoMs: number,
    patienceMs: number,
    terms: LeaseTerms,
  ): { readonly opinion: Opinion; readonly evidence: Evidence } {
    const heard = this.heard.get(agent);
    const silentMs = monoMs - Math.max(heard?.atMonoMs ?? 0, this.sinceMonoMs ?? monoMs, sinceMonoMs);
    if (silentMs > (isQuick && heard !== undefined ? quickPatienceMs(heard, terms) : patienceMs)) {
      const text =
        heard === undefined
          ? `agent ${agent} has never reported here: does it run, and does its file list this witness?`
          : `agent ${agent} has not reported for ${Math.round(monoMs - heard.atMonoMs)} ms`;
      return { opinion: "down", evidence: evidence("ambiguous", text) };
    }
    if (heard === undefined) return { opinion: "unknown", evidence: evidence("start", "no report yet") };
    const claim = this.claimOf(agent, group);
    if (claim === undefined) {
      const text = `agent ${agent} does not know group ${group}: add the group to the agent's file`;
      return { opinion: "down", evidence: evidence("definite", text) };
    }
    if (claim.trouble !== null) return { opinion: "down", evidence: evidence("definite", claim.trouble) };
    // Until its last report: what it has done since is not known here.
    const shutMs = heard.atMonoMs - (this.shut.get(placeOf(agent, group)) ?? monoMs);
    if (shutMs > patienceMs + terms.renewEveryMs) {
      const text = `agent ${agent} is reporting, but has let no traffic in for ${sayMs(shutMs)} although its site holds the ticket: its host is too slow, or does not hear the leader`;
      return { opinion: "down", evidence: evidence("definite", text) };
    }
    this.wellMs.set(target, heard.atMonoMs);
    return REPORTS;
  }
}

function quickPatienceMs({ gapMs }: Heard, terms: LeaseTerms): number {
  return Math.max(grantorWaitMs(terms), GAP_FACTOR * gapMs);
}

function placeOf(agent: string, group: string): string {
  return `${agent} ${group}`;
}

function evidence(kind: Evidence["kind"], text: string): Evidence {
  return { kind, text, count: 1, falseAlarm: null, rttMs: null, loss: null };
}
