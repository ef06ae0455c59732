/**
 * No data is lost without a word (S12). The log's claims, the source, the synced sites and each plan's loss, are
 * compared with what the simulated databases have really acknowledged and stored.
 */

import type { AgentEffect, AgentInput } from "../../src/core/agent/contract.js";
import { leaseTerms } from "../../src/core/model/agents/lease.js";
import { findGroup } from "../../src/core/model/config.js";
import { DISCARD_MAX, isSourceUnwatched } from "../../src/core/model/database/data.js";
import type { GroupState, Plan, State } from "../../src/core/model/state.js";
import { type Database, WRITE_BYTES, type Write } from "../hosts/database.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";
import { type Excuses, NO_EXCUSES } from "./conditions.js";
import { watchBreakdowns } from "./data-breakdowns.js";
import { isRecorded, SetbackWindow } from "./data-setbacks.js";
import { watchWrites } from "./data-writes.js";

/** A primary may write unseen for a lease and this long: its stop, and the slack of a reading. Unit: ms. */
const UNSEEN_MS = 2000;

export function watchData(world: World, hosts: Hosts, excuses: Excuses = NO_EXCUSES): void {
  for (const group of new Set(hosts.all.flatMap(({ databases }) => [...databases.keys()]))) {
    watchWrites(world, hosts, group);
    watchBreakdowns(world, hosts, group);
    const check = new DataCheck(group, hosts, excuses);
    world.watch({
      onState: ({ witness }) => void (witness && check.onState(witness.state, world.agenda.nowMs)),
    });
    const { onStep } = hosts;
    hosts.onStep = (host, input, effects) => {
      onStep(host, input, effects);
      if (host.databases.has(group) && !host.hasClonedData) check.onStep(host, input, effects);
    };
  }
}

class DataCheck {
  readonly #id: string;
  readonly #hosts: Hosts;
  readonly #excuses: Excuses;
  /** Without those whose loss was allowed. */
  #acknowledged: Write[] = [];
  /** With those. */
  readonly #everAcknowledged = new WeakSet<Write>();
  /** Every configuration so far has had `data.strict`. */
  #isStrict = true;
  /** The source's commits have begun to wait. */
  #hasWaited = false;
  #index = 0;
  #leaseMs = 0;
  /** When the primary last got a lease or a promise while its agent could read it. */
  #heardAtMs = 0;
  /** The largest `data.loss` since the present move was decided; 0: none. */
  #lossBytes = 0;
  #group: GroupState | undefined;
  /** After a restore or a takeover, the log's claims rest on an operator's word. */
  #isLogBroken = false;
  /** The sites that an operator has chosen despite their checks, since the source last changed. */
  readonly #forced = new Set<string>();
  readonly #consents = new Set<string>();
  /** By database: its `wipes` when it last had every acknowledged write. */
  readonly #wipes = new Map<Database, number>();
  /** The hosts whose agents last found that clients could not write. */
  readonly #readOnly = new Set<Host>();
  /** The hosts that have heard of no source since their database was last writable. They manage no gate for it. */
  readonly #sourceless = new Set<Host>();
  /** The group has been removed since its source last took writes, so another site may count as having more. */
  #wasRemoved = false;
  /** The epochs of the sources that were replaced in that time. An agent that is cut off still reports on one. */
  readonly #overtaken = new Set<number | undefined>();
  readonly #window = new SetbackWindow();
  /** By site: its last setback, whichever of its servers had the log then. */
  readonly #setbacks = new Map<string | undefined, number>();

  constructor(id: string, hosts: Hosts, excuses: Excuses) {
    this.#id = id;
    this.#hosts = hosts;
    this.#excuses = excuses;
    hosts.forEach((host) => {
      const jobs = host.databases.get(id);
      if (jobs === undefined) return;
      const { database } = jobs;
      if (host.hasClonedData) {
        database.onAcknowledged = () => this.#onCloneAcknowledged(host);
        return;
      }
      database.onAcknowledged = (write) => this.#onAcknowledged(database, write);
      database.onDiscarded = (writes) => this.#onDiscarded(database, writes);
      database.onDeadline = () => {
        if (jobs.isRebuilding)
          this.#fail("RebuildIsSpared", `a deadline ends the rebuild at ${database.site}`);
      };
    });
  }

  #isExcused(one: Database, other: Database): boolean {
    const [host, second] = [one, other].map((database) =>
      this.#hosts.all.find(({ databases }) => databases.get(this.#id)?.database === database),
    );
    const isExcused = host !== undefined && second !== undefined && this.#excuses.excuses(host, second);
    this.#isLogBroken ||= isExcused;
    return isExcused;
  }

  get #databases(): readonly Database[] {
    return this.#hosts.databases(this.#id);
  }

  /** A leaving primary then waits for nobody, and no plan can use the synced sites any more (L1 and L2). */
  get #haveStandbysLeft(): boolean {
    const leave = this.#group?.leave;
    return leave?.standbys.every((agent) => leave.done.includes(agent) || leave.off.includes(agent)) === true;
  }

  #fail(name: string, what: string): never {
    throw new Violation(`S12 ${name}`, `${this.#id}: ${what}`);
  }

  #onCloneAcknowledged(clone: Host): void {
    if (!this.#excuses.mayPassForOriginal(clone))
      this.#fail("CloneTakesNoWrites", `${clone.machine}, a clone, acknowledges a write that no site gets`);
    this.#isLogBroken = true;
  }

  #onAcknowledged(database: Database, write: Write): void {
    const { site } = database;
    this.#everAcknowledged.add(write);
    const other = this.#databases.find((one) => one !== database && one.mayAcknowledge);
    // Nothing fences a database that no agent has managed yet.
    if (
      other !== undefined &&
      Math.max(other.leftMs, database.leftMs) < Number.POSITIVE_INFINITY &&
      !this.#isExcused(database, other)
    )
      this.#fail("OneWriter", `${site} and ${other.site} both acknowledge writes`);
    const source = this.#group?.source?.site ?? site;
    const isByHand = database.leftMs === Number.POSITIVE_INFINITY || this.#wasRemoved;
    if (this.#isLogBroken || (source !== site && isByHand)) return;
    if (this.#isStrict && this.#hasWaited && !this.#haveStandbysLeft && database.waitsFor.length === 0)
      this.#fail("StrictNeedsStandby", `${site} acknowledges a write that no other site has`);
    this.#checkResumed(database);
    if (this.#group?.source !== undefined && !database.has(this.#acknowledged.at(-1)))
      this.#fail("NothingLost", `${site} takes writes, and lacks some that were acknowledged`);
    this.#acknowledged.push(write);
    this.#checkSynced();
  }

  /** Whether a setback at one of the sites can explain the loss of these writes. */
  #isAfterSetback([first]: readonly Write[], ...sites: (string | undefined)[]): boolean {
    for (const { site, setbackAtMs } of this.#databases)
      this.#setbacks.set(site, Math.max(setbackAtMs, this.#setbacks.get(site) ?? -1));
    return sites.some((site) => (this.#setbacks.get(site) ?? -1) >= (first?.atMs ?? 0));
  }

  /** The source takes writes, perhaps after a restore. */
  #checkResumed(database: Database): void {
    const { site } = database;
    if (this.#isLogBroken || site !== this.#group?.source?.site || database.has(this.#acknowledged.at(-1)))
      return;
    const lost = this.#acknowledged.filter((write) => !database.has(write));
    if (!this.#isAfterSetback(lost, site)) return;
    const bytes = this.#window.bytesOutside(lost, this.#group.reached);
    if (bytes > this.#lossBytes)
      this.#fail("NeverGoesBack", `${site} resumes without ${bytes} bytes that the witnesses knew of`);
    if (this.#window.hasDurable(lost, this.#group.reached, database.bufferMs))
      this.#fail("ResumesOnlyAfterCrash", `${site} resumes without writes that no crash could have taken`);
    this.#acknowledged = this.#acknowledged.filter((write) => database.has(write));
  }

  #checkSynced(): void {
    const { site, synced = [] } = this.#group?.source ?? {};
    this.#checkVouched([site, ...(this.#haveStandbysLeft ? [] : synced)]);
  }

  /** A database that is being rebuilt cannot be promoted, whatever the log says. */
  #checkVouched(sites: readonly (string | undefined)[]): void {
    for (const one of this.#databases) {
      if (one.has(this.#acknowledged.at(-1))) this.#wipes.set(one, one.wipes);
      else if (
        sites.includes(one.site) &&
        !one.isHalfBuilt &&
        one.wipes === (this.#wipes.get(one) ?? 0) &&
        !this.#isAfterSetback(this.#acknowledged.slice(-1), one.site)
      )
        this.#fail("SyncedHasAll", `the log vouches for ${one.site}, which lacks acknowledged writes`);
    }
  }

  #onDiscarded({ site, diverged }: Database, writes: readonly Write[]): void {
    const acknowledged = writes.filter((write) => this.#everAcknowledged.has(write));
    const wereWaiting =
      acknowledged.length === 0 ||
      this.#isAfterSetback(acknowledged, ...this.#databases.map((one) => one.site));
    if (writes.length > DISCARD_MAX && !wereWaiting && !this.#consents.has(`${site} ${diverged?.id}`))
      this.#fail("DiscardNeedsConsent", `${site} discards ${writes.length} writes`);
    if (!this.#isLogBroken && writes.some((write) => this.#acknowledged.includes(write)))
      this.#fail("NothingLost", `${site} discards acknowledged writes that no plan has given up`);
  }

  onState({ groups, config, configHash, appliedIndex, appliedTerm }: State, nowMs: number): void {
    this.#window.onTerm(appliedTerm, nowMs);
    const group = groups[this.#id];
    // A backup from before the first primary has no ticket that would show the restore.
    if (configHash?.startsWith("restored-") && group?.ticket.status !== "held") this.#isLogBroken = true;
    const settings = config === null ? undefined : findGroup(config, this.#id);
    if (group === undefined || config === null || settings === undefined) return;
    this.#isStrict &&= settings.data?.isStrict === true;
    for (const { site, discard } of group.rejoins ?? []) this.#consents.add(`${site} ${discard}`);
    if (!this.#isLogBroken && (group.ticket.unconfirmed === true || group.takeover !== undefined)) {
      this.#isLogBroken = true;
      this.#checkVouched(group.source?.synced ?? []);
    }
    if (this.#isLogBroken || appliedIndex <= this.#index) return;
    const { site: before, epoch } = this.#group?.source ?? {};
    this.#index = appliedIndex;
    this.#group = group;
    this.#wasRemoved ||= isSourceUnwatched(group);
    this.#leaseMs = Math.max(this.#leaseMs, leaseTerms(config.timings).leaseMs);
    const { plan, source } = group;
    if (this.#wasRemoved && source?.epoch !== epoch) this.#overtaken.add(epoch);
    this.#lossBytes = Math.max(plan?.status === "done" ? 0 : this.#lossBytes, settings.data?.lossBytes ?? 0);
    if (plan?.acceptsLoss === true) this.#forced.add(plan.to);
    const database = this.#databases.find(({ site }) => site === source?.site);
    if (plan !== null && database !== undefined && database.site !== before) {
      // A restore after the promotion is no loss of the plan's. `#checkResumed` checks it against the record.
      const isKept = (write: Write): boolean =>
        database.has(write) || (database.isRestored && isRecorded(write, group.reached));
      const lost = this.#acknowledged.filter((write) => !isKept(write));
      // A copy that speaks for its original confirms the drain without the original's last writes.
      if (lost.length > 0 && !this.#excuses.isCopyMistaken) this.#checkLoss(plan, before, lost);
      this.#acknowledged = this.#acknowledged.filter(isKept);
      this.#forced.clear();
    } else if (database !== undefined && source?.epoch !== epoch && group.reached?.abandons !== undefined)
      this.#acknowledged = this.#acknowledged.filter((write) => database.has(write));
    if (source?.epoch !== epoch) this.#window.onNewSource();
    this.#checkSynced();
  }

  #checkLoss(plan: Plan, from: string | undefined, lost: Write[]): void {
    const what = `the ${plan.kind} to ${plan.to} (epoch ${plan.epoch}) loses ${lost.length} acknowledged writes`;
    const bytesBefore = (ms: number): number =>
      WRITE_BYTES * lost.filter(({ atMs }) => atMs <= (lost.at(-1)?.atMs ?? 0) - ms).length;
    const isForced = this.#forced.has(plan.to);
    if (from === undefined) {
      // No position is known before the first source, so nothing shows that its own site has gone back in time.
      const isOnlyWriter = this.#databases.every(
        ({ site, state }) => site === plan.to || state !== "primary",
      );
      const isAllowed = isForced || (isOnlyWriter && this.#isAfterSetback(lost, plan.to));
      return isAllowed ? undefined : this.#fail("FirstIsWhereDataIs", what);
    }
    if (this.#isAfterSetback(lost, from, plan.to)) {
      const isAllowed = isForced || this.#window.bytesOutside(lost, undefined) <= this.#lossBytes;
      return isAllowed ? undefined : this.#fail("ConfirmedIsThere", what);
    }
    const isPlanned = plan.kind !== "failover" && plan.leavesDownSite !== true && plan.from === from;
    if (!isForced && (isPlanned || this.#lossBytes === 0)) this.#fail("NothingLost", what);
    const { behindBytes, unseenMs } = plan.loss ?? { behindBytes: 0, unseenMs: 0 };
    if (behindBytes !== null && unseenMs !== null && bytesBefore(unseenMs) > behindBytes)
      this.#fail("LossIsTold", `${what}, and says ${JSON.stringify(plan.loss)}`);
    const unheardMs = Math.max(0, (lost.at(-1)?.atMs ?? 0) - this.#heardAtMs);
    const knownBytes = bytesBefore(unheardMs + this.#leaseMs + UNSEEN_MS);
    if (!isForced && knownBytes > this.#lossBytes) this.#fail("LossIsBounded", what);
  }

  onStep(host: Host, input: AgentInput, effects: readonly AgentEffect[]): void {
    const database = host.databases.get(this.#id)?.database;
    const isHeard =
      input.kind === "message" ||
      (input.kind === "reply" && input.reply.groups.some(({ renewed }) => renewed !== null));
    if (database?.awaitsStandby || database?.waitsFor.length) this.#hasWaited = true;
    const hadSetback = this.#isAfterSetback([], host.site);
    if (database?.mayAcknowledge) this.#checkResumed(database);
    if (isHeard && database?.mayAcknowledge && database.isAnswering) {
      this.#heardAtMs = database.machine.agenda.nowMs;
      if (input.kind === "reply") this.#window.onHeard(this.#heardAtMs - this.#leaseMs);
    }
    const behind = effects.flatMap((effect) =>
      effect.kind === "report" ? effect.report.groups.flatMap(({ data }) => data?.behind ?? []) : [],
    );
    const reply =
      input.kind === "reply" ? input.reply.groups.find(({ group }) => group === this.#id) : undefined;
    if (
      reply?.data?.source?.token &&
      reply.renewed !== null &&
      database?.mayAcknowledge &&
      behind.length === 0 &&
      this.#group?.reached?.wasRemoved !== true
    )
      this.#wasRemoved = false;
    if (reply !== undefined && reply.data?.source === undefined) this.#sourceless.add(host);
    else if (reply !== undefined && database?.state === "primary") this.#sourceless.delete(host);
    if (
      behind.some(({ epoch }) => !this.#overtaken.has(epoch)) &&
      !hadSetback &&
      !this.#isLogBroken &&
      !this.#wasRemoved &&
      database?.has(this.#acknowledged.at(-1))
    )
      this.#fail("IntactResumes", `${host.agent} says that its intact database has gone back in time`);
    if (database?.state === "primary" && !database.holdsCommits) this.#readOnly.delete(host);
    else if ("facts" in input && host.databases.size === 1) {
      const { role, holdsCommits, member } = input.facts;
      if (role === "unknown" || holdsCommits === false || member === "spare") this.#readOnly.delete(host);
      else this.#readOnly.add(host);
    }
    if (!this.#readOnly.has(host) || this.#group?.source === undefined) return;
    if (this.#isLogBroken && this.#sourceless.has(host)) return;
    if (effects.some((effect) => effect.kind === "open" && effect.group === this.#id && effect.fresh))
      this.#fail("OpensWritable", `${host.agent} opens its gate to a database that takes no writes`);
  }
}
