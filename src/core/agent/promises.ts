/**
 * One agent's part in one group's failsafe (model/agents/failsafe.ts): the promises that it gives as a failsafe member,
 * and the ones that it collects as a holder.
 *
 * Invariants, which docs/internals/protocol.md builds on:
 * - the membership version only rises, and no promise below it is given or used; it is forgotten only with the token;
 * - a holder uses a membership only after a leader has granted it a lease, so never one from a deposed leader alone;
 * - a lease needs the promise of every member, each for that very lease request.
 */
import type { AgentGroupReply } from "../model/agents/agent.js";
import {
  compareVersions,
  type FailsafeMember,
  type FailsafeReport,
  type MemberAnswer,
  type MembershipVersion,
  NO_VERSION,
  type PromiseRequest,
} from "../model/agents/failsafe.js";
import { holderTimerMs, type LeaseTerms } from "../model/agents/lease.js";
import { TICK_MAX_MS } from "./contract.js";
import type { PromisesHandover } from "./handover-state.js";

/** When a member was first asked, and when it last answered on any path and on the direct one. */
interface Contact {
  readonly askedAtMonoMs: number;
  answeredAtMonoMs: number;
  directAtMonoMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

export class Promises {
  readonly #group: string;
  readonly #token: number | null;
  floor: MembershipVersion;
  #isConfirmed: boolean;
  /** The failsafe membership in the leader's last reply; null: the reply had none. */
  #membership: { readonly number: MembershipVersion; readonly members: readonly FailsafeMember[] } | null =
    null;
  /** When a promise was last given or used: below the current membership version, and at it. A start counts as one. */
  #belowAtMonoMs: number;
  #lastAtMonoMs: number;
  /** The members that have promised for the lease request with that number, under the current version. */
  #collected = { ask: 0, from: new Set<string>() };
  #lastGrant: { readonly ask: number; readonly atMonoMs: number };
  readonly #contacts = new Map<string, Contact>();

  /** `token`: null if the group is not in the agent's file. `note`: the previous process's handover state. */
  constructor(group: string, token: number | null, monoMs: number, note?: PromisesHandover) {
    this.#group = group;
    this.#token = note?.token ?? token;
    this.floor = note?.floor ?? NO_VERSION;
    this.#isConfirmed = note?.isConfirmed ?? false;
    this.#belowAtMonoMs = monoMs;
    this.#lastAtMonoMs = monoMs;
    this.#lastGrant = { ask: 0, atMonoMs: monoMs - (note?.sinceGrantMs ?? 0) };
  }

  /** Takes the membership version, members and grant from the leader's reply. Returns true if the version rose. */
  onReply({ floor = NO_VERSION, panel, renewed }: AgentGroupReply, monoMs: number): boolean {
    this.#membership = panel === undefined ? null : { number: floor, members: panel };
    if (renewed !== null) {
      this.#isConfirmed = true;
      if (renewed !== this.#lastGrant.ask) this.#lastGrant = { ask: renewed, atMonoMs: monoMs };
    }
    return this.#raise(floor);
  }

  #raise(floor: MembershipVersion): boolean {
    if (compareVersions(floor, this.floor) <= 0) return false;
    this.floor = floor;
    this.#belowAtMonoMs = this.#lastAtMonoMs;
    this.#collected = { ask: 0, from: new Set() };
    return true;
  }

  /** As a member: whether to promise for that lease request. */
  give({ panel, token }: PromiseRequest, monoMs: number): boolean {
    if (token !== this.#token || compareVersions(panel, this.floor) < 0) return false;
    this.#raise(panel);
    this.#lastAtMonoMs = monoMs;
    return true;
  }

  /** The failsafe members whose promises this holder may use; null: none. */
  get #members(): readonly FailsafeMember[] | null {
    const panel = this.#membership;
    if (panel === null || !this.#isConfirmed) return null;
    return compareVersions(panel.number, this.floor) < 0 ? null : panel.members;
  }

  /** As a holder: a request for each member that has not yet promised for lease request number `ask`. */
  requestsFor(
    ask: number,
    monoMs: number,
  ): readonly { readonly member: FailsafeMember; readonly ask: PromiseRequest }[] {
    const group = this.#group;
    const panel = this.#membership;
    const missing = (this.#members ?? []).filter(({ agent }) => !this.#hasPromised(agent, ask));
    return missing.map((member) => {
      if (!this.#contacts.has(member.agent))
        this.#contacts.set(member.agent, {
          askedAtMonoMs: monoMs,
          answeredAtMonoMs: NEVER,
          directAtMonoMs: NEVER,
        });
      return { member, ask: { group, panel: panel?.number ?? NO_VERSION, token: member.token, ask } };
    });
  }

  /** A promise for this incarnation has arrived. `pending`: the lease request that awaits an answer, if any. */
  onPromise(
    from: string,
    promise: PromiseRequest,
    pending: number | null,
    isDirect: boolean,
    monoMs: number,
  ): void {
    const isListed = this.#members?.some(({ agent, token }) => agent === from && token === promise.token);
    if (isListed !== true || compareVersions(promise.panel, this.floor) < 0) return;
    const contact = this.#contacts.get(from);
    if (contact !== undefined) contact.answeredAtMonoMs = monoMs;
    if (contact !== undefined && isDirect) contact.directAtMonoMs = monoMs;
    if (promise.ask !== pending) return;
    if (this.#collected.ask !== pending) this.#collected = { ask: pending, from: new Set() };
    this.#collected.from.add(from);
  }

  #hasPromised(agent: string, ask: number): boolean {
    return this.#collected.ask === ask && this.#collected.from.has(agent);
  }

  /** Whether the members' promises replace the leader's answer to that lease request. If so, they count as used. */
  use(ask: number, monoMs: number): boolean {
    const isComplete = this.#members?.every(({ agent }) => this.#hasPromised(agent, ask)) === true;
    if (isComplete) this.#lastAtMonoMs = monoMs;
    return isComplete;
  }

  report(isServing: boolean, terms: LeaseTerms, monoMs: number): FailsafeReport {
    const group = this.#group;
    const token = this.#token;
    const { floor } = this;
    const members = this.#members;
    for (const agent of this.#contacts.keys())
      if (!members?.some((member) => member.agent === agent)) this.#contacts.delete(agent);
    const isRecent = (atMonoMs: number): boolean => monoMs - atMonoMs < holderTimerMs(terms);
    const answers = [...this.#contacts].flatMap(([agent, contact]): MemberAnswer[] => {
      if (isRecent(contact.directAtMonoMs)) return [{ agent, path: "direct" }];
      if (isRecent(contact.answeredAtMonoMs)) return [{ agent, path: "relayed" }];
      return isRecent(contact.askedAtMonoMs) ? [] : [{ agent, path: "none" }];
    });
    // A promise is stamped with the last tick, which may be a little earlier.
    const quietMs = Math.max(0, monoMs - this.#belowAtMonoMs - TICK_MAX_MS);
    const isInUse = isServing && members !== null && !isRecent(this.#lastGrant.atMonoMs);
    return { group, floor, quietMs, token, isInUse, answers };
  }

  note(monoMs: number): PromisesHandover {
    const token = this.#token;
    const isConfirmed = this.#isConfirmed;
    const { floor } = this;
    return { token, floor, isConfirmed, sinceGrantMs: monoMs - this.#lastGrant.atMonoMs };
  }
}
