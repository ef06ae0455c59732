/**
 * The leader's part in the failsafe (model/agents/failsafe.ts): it keeps each ticket's failsafe members up to date, and
 * commits the end of former memberships, so that a later leader need not hear from their agents again.
 *
 * Safety does not depend on who is a member. The choice serves availability: a silent member would make the membership
 * useless to the holder, and could not end it for a failover.
 */
import type { AgentReport } from "../../model/agents/agent.js";
import { straysOf } from "../../model/agents/agent-faults.js";
import {
  compareVersions,
  type FailsafeMember,
  type FormerFailsafe,
  failsafeOf,
  hasUnknownFailsafe,
  involves,
  NO_VERSION,
  unaidedHolders,
} from "../../model/agents/failsafe.js";
import { agentsAt, grantorWaitMs, holdersOf, type LeaseTerms, leaseTerms } from "../../model/agents/lease.js";
import { findGroup, type GroupConfig, majority, riseMsOf } from "../../model/config.js";
import { configSourceOf } from "../../model/config-change.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import type { PolicyInput } from "../../policy/policy.js";
import type { WitnessContext } from "../witness-context.js";
import { type AgentContact, failsafeReportOf, hasEnded } from "./former-members.js";

type Context = Pick<WitnessContext, "options" | "state" | "awakeMs" | "propose" | "isProposed">;

/** What the lease grantor knows. */
export interface Contacts {
  contactOf(agent: string): AgentContact | undefined;
  readonly terms: LeaseTerms;
  /** Null: this witness does not lead. */
  readonly leadingSinceMonoMs: number | null;
}

/** What the leader knows of processes that are outside every ticket. */
export interface Strays {
  hasStray(state: GroupState): boolean;
  isCopyReporting(name: string): boolean;
}

/** No new failsafe membership is committed while this many former ones have not ended, which bounds the state. */
const FORMER_MAX = 16;
const OVERDUE_REPORTS = 2;
/** The failsafe membership stays as it is, because the leader does not know enough yet. */
const UNCHANGED = "unchanged";

export class FailsafeMembers {
  readonly #context: Context;
  readonly #contacts: Contacts;
  readonly #strays: Strays;
  #updatedAtMonoMs = Number.NEGATIVE_INFINITY;
  /** By group: when this leader first wanted to act on the verdict with that cluster time. */
  readonly #verdictsSeen = new Map<string, { readonly sinceMs: number | null; readonly atMonoMs: number }>();

  constructor(context: Context, contacts: Contacts, strays: Strays) {
    this.#context = context;
    this.#strays = strays;
    this.#contacts = contacts;
  }

  /** This leader has had no report from the agent, by any path, for longer than a lease. */
  readonly isSilent = (agent: string): boolean => {
    const { awakeMs } = this.#context;
    const contacts = this.#contacts;
    const { terms } = contacts;
    const heardMs = Math.max(
      contacts.contactOf(agent)?.arrivedAtMonoMs ?? 0,
      contacts.leadingSinceMonoMs ?? awakeMs,
    );
    return (
      awakeMs - heardMs > grantorWaitMs(terms) + terms.renewEveryMs && !this.#strays.isCopyReporting(agent)
    );
  };

  readonly isOverdue = (agent: string): boolean => {
    const { arrivedAtMonoMs = Number.NEGATIVE_INFINITY } = this.#contacts.contactOf(agent) ?? {};
    return this.#context.awakeMs - arrivedAtMonoMs > OVERDUE_REPORTS * this.#contacts.terms.renewEveryMs;
  };

  reportOf(agent: string): AgentReport | undefined {
    return this.#contacts.contactOf(agent)?.report;
  }

  /** The former failsafe memberships of the group that may still be in use. `hasShutDown`: see `EndEvidence`. */
  running(state: GroupState, hasShutDown = false): readonly FormerFailsafe[] {
    const { former } = failsafeOf(state);
    if (former.length === 0) return former;
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, state.id);
    const evidence = {
      contactOf: (agent: string) => this.#contacts.contactOf(agent),
      monoMs: this.#context.awakeMs,
      leadingSinceMonoMs: this.#contacts.leadingSinceMonoMs ?? this.#context.awakeMs,
      waitMs: grantorWaitMs(this.#contacts.terms),
      maxClockDrift: this.#contacts.terms.maxClockDrift,
      hasShutDown,
    };
    const coming = this.#comingGroup(state);
    const waitMs = grantorWaitMs(leaseTerms(this.#context.options.config.timings));
    return former.filter(
      (one) =>
        !hasEnded(one, state, group, evidence) ||
        (coming !== undefined && !hasEnded(one, state, coming, { ...evidence, waitMs })) ||
        this.#mayBeRenamed(state, group) ||
        (one.members === null && this.hasStray(state)),
    );
  }

  hasStray(state: GroupState): boolean {
    return this.#strays.hasStray(state);
  }

  /**
   * A restored cluster starts with its backup's configuration, but S1 relies on its file to list all agents and to keep
   * `always`. Returns the file's version of a group with unknown failsafe memberships, while that file is not yet in
   * force.
   */
  #comingGroup(state: GroupState): GroupConfig | undefined {
    const { options, state: cluster } = this.#context;
    const isNewer =
      configSourceOf(cluster) === "files" && options.config.version > (cluster.config?.version ?? 0);
    return isNewer && hasUnknownFailsafe(state) ? findGroup(options.config, state.id) : undefined;
  }

  /** A new group may be a removed one under another name, whose agents still serve the same address. */
  #mayBeRenamed({ ticket }: GroupState, group: GroupConfig | undefined): boolean {
    if (ticket.status !== "none" || group === undefined) return false;
    const agents = group.sites.flatMap(({ site }) => agentsAt(group, site));
    return Object.values(this.#context.state.retired ?? {}).some((old) =>
      agents.some((agent) => involves(old, agent)),
    );
  }

  /** Proposes what is due, once for each round of reports. */
  update(): void {
    const { state, awakeMs } = this.#context;
    if (state.config === null) return;
    if (awakeMs - this.#updatedAtMonoMs < this.#contacts.terms.renewEveryMs) return;
    this.#updatedAtMonoMs = awakeMs;
    for (const retired of Object.values(state.retired ?? {})) this.#end(retired);
    for (const current of Object.values(state.groups)) {
      this.#end(current);
      const group = current.ticket.lease === undefined ? undefined : findGroup(state.config, current.id);
      if (group !== undefined && current.ticket.status === "held") this.#replace(group, current);
    }
  }

  #end(state: GroupState): void {
    const { former } = failsafeOf(state);
    if (former.length === 0 || this.#context.isProposed(`panel_end ${state.id}`)) return;
    const running = this.running(state);
    const numbers = former.filter((one) => !running.includes(one)).map(({ number }) => number);
    if (numbers.length > 0)
      this.#context.propose(`panel_end ${state.id}`, { kind: "panel_end", group: state.id, numbers });
  }

  #replace(group: GroupConfig, state: GroupState): void {
    const { floor, panel = null, former } = failsafeOf(state);
    const wanted = hasUnknownFailsafe(state) ? UNCHANGED : this.#wanted(group, state);
    if (wanted === UNCHANGED || JSON.stringify(wanted) === JSON.stringify(panel)) return;
    if (wanted !== null && former.length >= FORMER_MAX) return;
    // The coming fence would wait for a silent holder again, although an operator has declared its host off.
    const isLeaving = (runningPlan(state)?.to ?? state.ticket.site) !== state.ticket.site;
    if (panel === null && isLeaving && holdersOf(group, state.ticket).some(this.isSilent)) return;
    // The version rises before the first membership, so that a member never looks like an agent that has heard of none.
    this.propose(state, compareVersions(floor, NO_VERSION) === 0 ? null : wanted);
  }

  /** Gives the failsafe membership a new version, which only the present holders learn. */
  renumber(group: GroupConfig, state: GroupState): void {
    const wanted = this.#wanted(group, state);
    if (wanted !== UNCHANGED && failsafeOf(state).former.length < FORMER_MAX) this.propose(state, wanted);
  }

  /** Proposes that failsafe membership in place of the current one; null: none. */
  propose(state: GroupState, members: readonly FailsafeMember[] | null): void {
    const key = `panel ${state.id}`;
    if (this.#context.isProposed(key)) return;
    const after = failsafeOf(state).floor;
    this.#context.propose(key, { kind: "panel", group: state.id, epoch: state.ticket.epoch, after, members });
  }

  /** The failsafe membership that the ticket should have; null: none. */
  #wanted(group: GroupConfig, state: GroupState): readonly FailsafeMember[] | null | typeof UNCHANGED {
    if (group.fence.kind !== "agent" || group.failsafe === "off") return null;
    // A holder that cannot learn of a new membership would lose the old one, and one that does not serve needs none.
    if (!holdersOf(group, state.ticket).some((agent) => this.#isServing(agent, state))) return UNCHANGED;
    if (group.failsafe === "always") return [];
    const others = group.sites.flatMap(({ site }) =>
      site === state.ticket.site ? [] : agentsAt(group, site),
    );
    const members: FailsafeMember[] = [];
    let isComplete = true;
    for (const agent of others.filter((one) => !this.isSilent(one))) {
      const report = this.#contacts.contactOf(agent)?.report;
      const own = report === undefined ? undefined : failsafeReportOf(report, group.id);
      if (report !== undefined && (own === undefined || own.token === null)) return null;
      if (
        report === undefined ||
        own?.token == null ||
        compareVersions(own.floor, failsafeOf(state).floor) !== 0
      )
        isComplete = false;
      else
        members.push({
          agent,
          token: own.token,
          ...(report.address === undefined ? {} : { address: report.address }),
        });
    }
    return !isComplete ? UNCHANGED : members.length === 0 ? null : members;
  }

  /** The agent has just reported that it serves under the ticket. */
  #isServing(agent: string, { id, ticket }: GroupState): boolean {
    const contact = this.#contacts.contactOf(agent);
    if (
      contact === undefined ||
      this.#context.awakeMs - contact.arrivedAtMonoMs > 2 * this.#contacts.terms.renewEveryMs
    )
      return false;
    return contact.report.groups.some(({ group, serving }) => group === id && serving === ticket.epoch);
  }

  /** The agents whose hosts an operator means by `--primary-off`: the silent ones that may be serving. */
  silentHosts({ group, state }: PolicyInput): readonly string[] {
    const groups = hasUnknownFailsafe(state) ? [group, this.#comingGroup(state) ?? group] : [];
    const all = groups.flatMap((one) => one.sites.flatMap(({ site }) => agentsAt(one, site)));
    const strays = straysOf(state).map(({ agent }) => agent);
    return [...new Set([...(state.ticket.lease?.agents ?? []), ...all, ...strays])].filter(this.isSilent);
  }

  /**
   * Whether policy may take the ticket from a primary that is down. With `failsafe: always`, a cut link must not cost
   * a healthy primary its ticket, but checks fail before agents count as silent, and pass only some time after the
   * link is back. So the holders must have been reporting while the checks went on failing.
   */
  mayLeave({ config, group, state, verdicts }: PolicyInput): boolean {
    const holders = unaidedHolders(state);
    const verdict = verdicts.find(({ site }) => site === state.ticket.site);
    if (holders.length === 0 || verdict?.verdict !== "down") return true;
    const { awakeMs, state: cluster } = this.#context;
    const known = this.#verdictsSeen.get(group.id);
    const seen = known?.sinceMs === verdict.sinceMs ? known : { sinceMs: verdict.sinceMs, atMonoMs: awakeMs };
    this.#verdictsSeen.set(group.id, seen);
    // A refusal has crossed the link, so it is not the link's fault.
    const isRefused = verdict.targets.some(({ target, required, down }) => {
      const kindAt = (id: string) => lookup(cluster.witnesses, id)?.observations[target]?.evidence.kind;
      const definite = down.filter((id) => kindAt(id) === "definite");
      return required && definite.length >= majority(config);
    });
    const targets = group.sites.find(({ site }) => site === verdict.site)?.targets ?? [];
    const riseMs = Math.max(0, ...targets.map(riseMsOf));
    const forMs = isRefused ? 0 : riseMs + grantorWaitMs(this.#contacts.terms);
    return holders.every((agent) => {
      const contact = this.#contacts.contactOf(agent);
      if (contact === undefined) return false;
      const sinceMonoMs = Math.max(
        seen.atMonoMs + config.timings.tickMs,
        isRefused ? 0 : contact.steadySinceMonoMs,
      );
      return contact.arrivedAtMonoMs > sinceMonoMs + forMs;
    });
  }
}
