/**
 * The leader's duties besides replication: it proposes the witnesses' observations, makes decisions and drives plans.
 *
 * It reads the replicated state and proposes the next command. No step runs before its `begin` is committed and
 * applied. It keeps only state that no successor needs: the steps it is running itself, and outcomes not yet in the
 * log. If it dies, the next leader finds the step begun and restarts it.
 *
 * An event costs work only for the groups it affects, so anything that can change a group's evaluation must touch that
 * group (due-groups.ts).
 */

import { assert } from "../../base/assert.js";
import type { Term, WitnessId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import { type DataWatch, evaluateGroup } from "../../health/health.js";
import { straysOf } from "../../model/agents/agent-faults.js";
import { hasUnknownFailsafe, PRIMARY_SILENT } from "../../model/agents/failsafe.js";
import { allWatched } from "../../model/agents/lease.js";
import { movingWith } from "../../model/agents/service-change.js";
import { type ClusterConfig, findGroup, type GroupConfig, groupOfTarget } from "../../model/config.js";
import { configSourceOf } from "../../model/config-change.js";
import { currentStep } from "../../model/group.js";
import { type Command, groupOfCommand, isMemberCommand } from "../../model/log/command.js";
import type { SiteVerdict } from "../../model/observation.js";
import { planName } from "../../model/plan-text.js";
import type { GroupState, Plan, StepKey, StepOutcome, StepRecord } from "../../model/state.js";
import { describeOutage } from "../../model/status/move-outage.js";
import { STEP_RETRIED } from "../../model/step.js";
import { setOf } from "../../model/together.js";
import { turnsOf } from "../../model/turns.js";
import {
  evaluateOutcome,
  nextAction,
  outcomeWithAgents,
  outcomeWithService,
  type PlanInput,
  retryNote,
  unlessSiteDown,
} from "../../plan/plan.js";
import {
  decide,
  isAtRest,
  newServingSite,
  noteOf,
  type PolicyInput,
  whyPromisesRun,
} from "../../policy/policy.js";
import { newConfigRefusal } from "../../state-machine/apply-config.js";
import type { FailsafeMembers } from "../leases/failsafe-members.js";
import type { GapRecords } from "../leases/gap-records.js";
import { dueLease } from "../leases/lease-adoption.js";
import type { LeaseGrantor } from "../leases/lease-grantor.js";
import type { Founder } from "../members/bootstrap.js";
import type { BootstrapDriver } from "../members/bootstrap-driver.js";
import type { LeadershipTransfer } from "../members/leadership-transfer.js";
import type { Upgrade } from "../members/upgrade.js";
import { decideCommand, policyInputOf } from "../policy-input.js";
import type { FailoverWaits } from "../views/failover-waits.js";
import type { HeldRestarts } from "../views/held-restarts.js";
import type { CurrentRecords, Views } from "../views/views.js";
import type { Moment, WitnessContext } from "../witness-context.js";
import { DueGroups } from "./due-groups.js";
import { lookAhead } from "./look-ahead.js";
import type { NewSiteWatch } from "./new-site-watch.js";
import type { OutageMeter } from "./outage-meter.js";
import { byPriority, RouteSlots } from "./route-slots.js";

type Context = Pick<
  WitnessContext,
  "self" | "options" | "state" | "moment" | "openWindows" | "emit" | "warn" | "propose" | "isProposed"
>;

/** The other witness components that the reconciler uses. */
interface Parts {
  readonly views: Views;
  readonly grantor: Pick<LeaseGrantor, "evaluate" | "asking" | "reportOf" | "shutdownOf">;
  readonly gaps: Pick<GapRecords, "ofSwitch">;
  readonly outages: Pick<OutageMeter, "measure">;
  readonly failsafeMembers: Pick<
    FailsafeMembers,
    "running" | "hasStray" | "isSilent" | "isOverdue" | "mayLeave"
  >;
  readonly newSite: Pick<NewSiteWatch, "evaluate">;
  readonly data: Pick<DataWatch, "evaluateGrant" | "awaited">;
  readonly restarts: Pick<HeldRestarts, "isRestarting">;
  readonly waits: Pick<FailoverWaits, "of">;
  readonly bootstrap: Pick<BootstrapDriver, "founders">;
  readonly upgrade: Pick<Upgrade, "waitsFor">;
  readonly leadershipTransfer: Pick<LeadershipTransfer, "yieldAfterFailure">;
}

type DriveInput = PolicyInput & Pick<PlanInput, "isComplete">;

/** This witness's local configuration, to be proposed. */
interface OwnConfig {
  readonly command: Extract<Command, { kind: "configure" }>;
  /** The cluster's founders, while no configuration is replicated yet. */
  readonly founders: readonly Founder[];
}

/** A step key as text, for sets. */
function keyText(key: StepKey): string {
  return `${key.group}:${key.epoch}:${key.step}:${key.attempt}`;
}

const targetsOf = memoize((config: ClusterConfig) => new Set(allWatched(config).map(({ key }) => key)));

export class Reconciler {
  /** Called before each evaluation of a group, so that the simulator can count them. */
  onEvaluation: ((input: PolicyInput) => void) | null = null;
  readonly #context: Context;
  readonly #parts: Parts;
  #leadingSince: Moment | null = null;
  /** By group: the last attempt begun in this leadership, when, and its outcome. Only the latest attempt counts. */
  readonly #mine = new Map<string, string>();
  readonly #committedAtMs = new Map<string, number>();
  readonly #outcomes = new Map<string, StepOutcome>();
  readonly #running = new Map<string, StepKey>();
  /** The running steps that have been cancelled. */
  readonly #stopping = new Set<string>();
  readonly #due = new DueGroups();
  #slots = new RouteSlots();
  /** The groups whose steps have ended since outcomes were last processed. */
  #ended: string[] = [];
  /** Cache by group, cleared when the group is touched, so a waiting group is not re-evaluated from the records. */
  readonly #verdicts = new Map<
    string,
    { readonly verdicts: readonly SiteVerdict[]; readonly isComplete: boolean }
  >();
  /** The inputs shared by all groups at the last evaluation. When they change, every group is re-evaluated. */
  #evaluatedWith: { readonly config: ClusterConfig; readonly witnesses: string } | null = null;
  #reconciledAtMonoMs: number | null = null;
  /** Why this witness's own configuration was refused, as last reported. */
  #refusal: string | null = null;

  constructor(context: Context, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  get groupsWithRouteSlots(): readonly string[] {
    return this.#slots.admitted;
  }

  /** Called on becoming leader, or on being confirmed as leader after a pause. Only views from now on count. */
  begin(): void {
    this.#leadingSince = this.#context.moment;
    this.#evaluatedWith = null;
  }

  /** Called on losing leadership: running steps are cancelled and their outcomes are ignored. */
  end(): void {
    this.#leadingSince = null;
    for (const key of this.#running.values()) this.#context.emit({ kind: "cancel", key });
    this.#running.clear();
    this.#stopping.clear();
    this.#mine.clear();
    this.#committedAtMs.clear();
    this.#outcomes.clear();
    this.#due.clear();
    this.#verdicts.clear();
    this.#slots = new RouteSlots();
    this.#ended = [];
  }

  /** The group's state has changed, or a witness's view of it has. */
  touch(group: string): void {
    if (this.#leadingSince === null) return;
    this.#verdicts.delete(group);
    this.#due.touch(group);
    const { config } = this.#context.state;
    if (config !== null) for (const { id } of setOf(config, group)) this.#due.touch(id);
  }

  /** An agent has reported, and a step may be waiting for that. */
  onAgentReport(): void {
    this.#due.touchWaiting();
  }

  /** A command was applied. One that was not `accepted` has changed nothing, and may be malformed. */
  onApplied(command: Command, accepted: boolean): void {
    if (this.#leadingSince === null) return;
    const group = groupOfCommand(command);
    if (group !== null) this.touch(group);
    else if (command.kind === "observe" && accepted) {
      for (const { target } of command.observations) this.touch(groupOfTarget(target));
      for (const report of command.preflights ?? []) this.touch(report.group);
    } else if (command.kind === "decide_together" && accepted)
      for (const decision of command.decisions) this.touch(decision.group);
    else if (
      ["upgrade", "maintenance", "decide", "hosts_off"].includes(command.kind) ||
      isMemberCommand(command)
    )
      this.#evaluatedWith = null;
  }

  /** A `begin` was applied. If this leader wrote it during its current leadership, it runs the step. */
  onBegun(key: StepKey, leader: WitnessId, entryTerm: Term, ownTerm: Term): void {
    if (this.#leadingSince === null || leader !== this.#context.self || entryTerm !== ownTerm) return;
    this.#mine.set(key.group, keyText(key));
    this.#committedAtMs.set(key.group, this.#context.moment.nowMs);
    this.#outcomes.delete(key.group);
  }

  /** A step that this leader ran has ended. */
  onActuated(key: StepKey, outcome: StepOutcome): void {
    const text = keyText(key);
    this.#running.delete(text);
    this.#stopping.delete(text);
    if (this.#mine.get(key.group) !== text) return;
    this.#outcomes.set(key.group, outcome);
    this.#ended.push(key.group);
  }

  /** The witnesses' records, minus anything this leader cannot confirm is current. `of`: see `Views.currentRecords`. */
  currentRecords(of?: GroupConfig | null): CurrentRecords {
    const sinceMonoMs = this.#leadingSince?.monoMs ?? Number.POSITIVE_INFINITY;
    const { state, moment } = this.#context;
    return this.#parts.views.currentRecords(state.witnesses, sinceMonoMs, moment.monoMs, of);
  }

  /** Does everything that is due and returns the groups it evaluated. */
  reconcile(): readonly GroupConfig[] {
    const since = this.#leadingSince;
    if (since === null) return [];
    const { config } = this.#context.state;
    this.#configure();
    // A decision made now would follow the new configuration in the log but be based on the old one.
    if (config === null || this.#context.isProposed("configure")) return [];
    this.#touchDue(config);
    this.#observe(config, since.monoMs);
    const groups = this.#due.take().flatMap((id) => findGroup(config, id) ?? []);
    for (const group of groups.sort(byPriority)) this.#evaluate(config, group);
    for (const group of this.#slots.admit(config)) this.#evaluate(config, group);
    return groups;
  }

  /** Touches the groups that are due for a reason other than an event of their own. */
  #touchDue(config: ClusterConfig): void {
    const { monoMs } = this.#context.moment;
    const isTick = monoMs !== this.#reconciledAtMonoMs;
    this.#reconciledAtMonoMs = monoMs;
    if (isTick) this.#due.touchWaiting();
    // Each log entry costs a write on every witness, so the outcomes of many steps are processed as a batch.
    if (isTick || this.#ended.length >= this.#running.size)
      for (const group of this.#ended.splice(0)) this.#due.touch(group);
    const witnesses = conditionOf(this.currentRecords(null));
    if (this.#evaluatedWith?.config === config && this.#evaluatedWith.witnesses === witnesses) return;
    if (this.#evaluatedWith?.config !== config) {
      this.#parts.views.compareAll();
      this.#slots.forgetWaiting();
      for (const group of this.#mine.keys())
        if (findGroup(config, group) === undefined) this.#slots.release(group);
    }
    const isOnlyConfig = this.#evaluatedWith?.witnesses === witnesses;
    this.#evaluatedWith = { config, witnesses };
    // Applying a large configuration is slow enough already. But moving groups must requeue for their route slots.
    const mayWait = (id: string): boolean =>
      isOnlyConfig && this.#context.state.groups[id]?.plan?.status !== "running";
    const ids = config.groups.map(({ id }) => id);
    this.#verdicts.clear();
    this.#due.touchSoon(ids.filter(mayWait));
    for (const id of ids) if (!mayWait(id)) this.touch(id);
  }

  /** Does what the group needs next, and notes whether that may change with time. */
  #evaluate(config: ClusterConfig, group: GroupConfig): void {
    const { state, moment } = this.#context;
    const current = state.groups[group.id];
    this.#due.setWaiting(group.id, current !== undefined);
    if (current === undefined || this.#context.isProposed(`group ${group.id}`)) return;
    const lease = dueLease(state, group, current, this.#parts.grantor);
    if (lease !== null) return void this.#context.propose(`group ${group.id}`, lease);
    let isComplete = true;
    const present = {
      nowMs: moment.nowMs,
      openWindows: this.#context.openWindows,
      isSilent: this.#parts.failsafeMembers.isSilent,
      isOverdue: this.#parts.failsafeMembers.isOverdue,
      shutdownOf: this.#parts.grantor.shutdownOf,
      waits: this.#parts.waits.of(movingWith(config, group.id)),
    };
    const input = policyInputOf(state, group.id, present, (member, standing) => {
      const evaluated = this.#verdictsOf(config, member, standing);
      isComplete &&= evaluated.isComplete;
      return { verdicts: evaluated.verdicts, heard: this.#parts.views.newest(moment.monoMs, member.id) };
    });
    if (input === null) return;
    if (current.plan?.status === "running") return this.#drive({ ...input, isComplete }, current.plan);
    this.#slots.release(group.id);
    // A partner's pending proposal may be the decision for all of them.
    if (input.partners?.some((one) => this.#context.isProposed(`group ${one.group.id}`))) return;
    this.onEvaluation?.(input);
    const isDone = this.#decide(input, isComplete);
    if (isDone && isAtRest(input) && current.ticket.ungated === undefined)
      this.#due.setWaiting(group.id, false);
  }

  /** Proposes what differs between the views of the witnesses and their records. */
  #observe(config: ClusterConfig, sinceMonoMs: number): void {
    const { state, moment } = this.#context;
    const { viewTimeoutMs } = config.timings;
    const at = {
      monoMs: moment.monoMs,
      sinceMonoMs,
      viewTimeoutMs,
      configVersion: config.version,
      targets: targetsOf(config),
    };
    for (const { id } of config.witnesses) {
      const key = `observe ${id}`;
      if (this.#context.isProposed(key)) continue;
      const command = this.#parts.views.dueCommand(id, state, at);
      if (command !== null) this.#context.propose(key, command);
    }
  }

  #verdictsOf(config: ClusterConfig, group: GroupConfig, current: GroupState) {
    let evaluated = this.#verdicts.get(group.id);
    if (evaluated === undefined) {
      const { witnesses, isComplete } = this.currentRecords(group);
      evaluated = { verdicts: evaluateGroup(config, group, witnesses, current), isComplete };
      this.#verdicts.set(group.id, evaluated);
    }
    return evaluated;
  }

  /**
   * Why this witness's newer local configuration may not replace the replicated one, with the remedy. Null if it may,
   * or is not newer. Any witness can answer, because this depends only on replicated state.
   */
  configRefusal(): string | null {
    const own = this.#newerConfig();
    return own === null ? null : this.#refusalOf(own);
  }

  /**
   * The command that installs this witness's local configuration; null if that is not newer than the replicated one.
   */
  #newerConfig(): OwnConfig | null {
    const { state, options } = this.#context;
    const { config, configHash: hash } = options;
    if (configSourceOf(state) === "cluster") return null;
    if (state.config !== null && state.config.version >= config.version) return null;
    const founders = state.config === null ? this.#parts.bootstrap.founders : [];
    return {
      founders,
      command: { kind: "configure", config, hash, disks: founders.map(({ disk }) => disk) },
    };
  }

  #refusalOf({ founders, command }: OwnConfig): string | null {
    const { config } = command;
    const refusal = newConfigRefusal(this.#context.state, config) ?? foundersRefusal(founders, config);
    if (refusal !== null) return refusal;
    const older = this.#parts.upgrade.waitsFor(command);
    if (older === null) return null;
    // Only the leader hears from every member.
    const which = this.#leadingSince === null ? "`pointsman members` shows which one does not" : older;
    return `every member has to run the new release first (${which})`;
  }

  /** Proposes this leader's own configuration when it is newer than the replicated one. */
  #configure(): void {
    if (this.#context.isProposed("configure")) return;
    const own = this.#newerConfig();
    if (own === null) return;
    const { config } = own.command;
    const refusal = this.#refusalOf(own);
    if (refusal === null) this.#context.propose("configure", own.command);
    else if (refusal !== this.#refusal) {
      const message = `the configuration of this leader, version ${config.version}, is not used: ${refusal}`;
      this.#context.warn("config_refused", message);
    }
    this.#refusal = refusal;
  }

  /**
   * Decides on a group without a running plan. `isComplete`: every witness that is not stale has been heard from in
   * this leadership. Returns true when there is nothing to write.
   */
  #decide(input: PolicyInput, isComplete: boolean): boolean {
    const { group, state: current } = input;
    const propose = (command: Command): void => void this.#context.propose(`group ${group.id}`, command);
    const serving = isComplete ? newServingSite(input) : null;
    if (serving !== null) {
      propose({ kind: "serving", group: group.id, ...serving });
      return false;
    }
    if ([input, ...(input.partners ?? [])].some((one) => this.#isDownForRestart(one))) return false;
    const decision = decide(input);
    if (decision.kind === "switch") {
      const others = input.partners?.filter((one) =>
        decision.others?.some((move) => move.group === one.group.id),
      );
      const leaving =
        decision.plan === "rollback" || decision.from === null ? [] : [input, ...(others ?? [])];
      // Ask about every group, because the first question starts that group's wait.
      if (leaving.map((one) => this.#parts.failsafeMembers.mayLeave(one)).every(Boolean))
        this.#advance({ ...input, isComplete }, decideCommand(input, decision, "policy"));
      return false;
    }
    // A leader that has not heard from everyone yet would report a problem when it merely lacks information.
    if (!isComplete) return true;
    // The operator who is taking over needs no page about the hold that this causes.
    if (current.takeover !== undefined) return true;
    if (decision.kind === "propose") {
      const { plan, from, to, reason, evidence } = decision;
      propose({
        kind: "propose",
        group: group.id,
        after: current.lastEpoch,
        plan,
        from,
        to,
        reason,
        evidence,
      });
      return false;
    }
    if (decision.kind === "withdraw") {
      const { proposal, reason } = decision;
      propose({ kind: "withdraw", group: group.id, proposal: proposal.index, reason });
      return false;
    }
    const { standing, withheld } = decision;
    const noted = standing.noteworthy ? standing.code : null;
    if (noted === current.notedCode) return true;
    const [message, { evidence }] = [noteOf(input, standing), standing];
    propose({ kind: "note", group: group.id, code: noted, message, evidence, ...(withheld && { withheld }) });
    return false;
  }

  #isDownForRestart({ group, state, verdicts }: PolicyInput): boolean {
    const isFailing = verdicts.some(({ site, verdict }) => site === state.ticket.site && verdict !== "up");
    return isFailing && this.#parts.restarts.isRestarting(group, true);
  }

  /** Proposes a command of the group's plan, and those that can follow it at once. */
  #advance(input: DriveInput, command: Command): void {
    const { config, group } = input;
    if (!this.#context.propose(`group ${group.id}`, command)) return;
    const state = lookAhead(this.#context, input.state, command);
    if (state?.plan == null) return;
    const verdicts = evaluateGroup(config, group, this.currentRecords(group).witnesses, state);
    this.#drive({ ...input, state, verdicts }, state.plan);
  }

  /** Does what the running plan needs next. */
  #drive(input: DriveInput, plan: Plan): void {
    const { config, group } = input;
    const { monoMs } = this.#context.moment;
    const leadingMs = monoMs - (this.#leadingSince?.monoMs ?? monoMs);
    const propose = (command: Command): void => this.#advance(input, command);
    const { grantor, failsafeMembers, data } = this.#parts;
    const holders = grantor.evaluate(
      group,
      input.state,
      plan,
      (hasShutDown) => failsafeMembers.running(input.state, hasShutDown).length > 0,
      data,
    );
    const agents = {
      ...holders,
      fenced: () => (failsafeMembers.hasStray(input.state) ? null : holders.fenced()),
    };
    const seen = { ...input, agents, newSite: this.#parts.newSite.evaluate(input, plan) };
    const turns = turnsOf(this.#context.state, config, plan);
    const ended = this.#outcomeOf(plan);
    if (ended !== null || currentStep(plan)?.step !== "route") this.#slots.release(group.id);
    // If discovery found nothing, the witnesses' observations decide the precheck.
    const hasDiscovered = ended?.key.step === "precheck" && ended.outcome.kind === "done";
    if (ended !== null && !hasDiscovered) {
      // A plan that is being stopped does not wait for the agents' part.
      const outcome =
        plan.aborted === null
          ? unlessSiteDown(
              seen,
              plan,
              ended.key.step,
              outcomeWithService(seen, plan, ended.record, outcomeWithAgents(seen, ended.record, ended)),
            )
          : ended.outcome;
      if (outcome === null) return;
      const { next } = evaluateOutcome(group, turns, plan, ended.key, outcome);
      propose({ kind: "finish", key: ended.key, outcome, next });
      return;
    }
    const action = nextAction({
      ...seen,
      evaluateLoss: () => this.#parts.data.evaluateGrant(group, plan),
      hasDiscovered,
      isPartnerPending:
        input.partners?.some((one) => this.#context.isProposed(`group ${one.group.id}`)) === true,
      turns,
      me: this.#context.self,
      mine: (key) => this.#mine.get(key.group) === keyText(key),
      committedAtMs: this.#committedAtMs.get(group.id),
      takeoverMs: config.timings.electionMaxMs,
      // Uses the local monotonic clock: cluster time jumps when a new leader learns its predecessor's timestamps.
      leaderSinceMs: input.nowMs - leadingMs,
    });
    if (action.kind !== "begin" && action.kind !== "run" && action.kind !== "stop")
      this.#slots.release(group.id);
    switch (action.kind) {
      case "begin":
        if (this.#noteRetries(input, plan, action.key, turns)) return;
        // Hand over before a retry: on a slow link the retry is due as soon as the failure is committed.
        if (this.#parts.leadershipTransfer.yieldAfterFailure(group.id)) return;
        if (action.key.step === "route" && !this.#slots.acquire(group, action.key.attempt))
          return this.#due.setWaiting(group.id, false);
        return propose({ kind: "begin", key: action.key, leader: this.#context.self });
      case "run":
        return this.#run(action.key, action.deadlineMs, plan, input);
      case "stop":
        return this.#stop(action.key);
      case "finish":
        // An overdue step is abandoned: whatever is still running must not overlap with the next attempt.
        this.#abandon(action.key);
        return propose({ kind: "finish", key: action.key, outcome: action.outcome, next: action.next });
      case "grant":
        return propose({
          kind: "grant",
          group: group.id,
          epoch: action.epoch,
          site: action.site,
          ...(action.loss && { loss: action.loss }),
        });
      case "close": {
        const gapMs =
          action.status === "done" ? this.#parts.gaps.ofSwitch(group, input.state, plan) : undefined;
        const outage = action.status === "done" ? this.#parts.outages.measure(input, plan) : undefined;
        if (outage === "pending") return;
        return propose({
          kind: "close",
          group: group.id,
          epoch: plan.epoch,
          status: action.status,
          reason: outage === undefined ? action.reason : `${action.reason}; ${describeOutage(outage)}`,
          hold: action.hold,
          ...(action.because === undefined ? {} : { because: action.because }),
          ...(gapMs !== undefined && { gapMs }),
          ...(outage && { outage }),
        });
      }
      case "wait":
        return this.#noteSilentPrimary(input, plan);
    }
  }

  /** Notifies operators of a fence that has waited two leases for former failsafe memberships: it has no deadline. */
  #noteSilentPrimary(input: PolicyInput, plan: Plan): void {
    const { group, state, nowMs } = input;
    const { step, begunAtMs } = currentStep(plan) ?? {};
    const { waitMs = 0, stopMs = 0 } = state.ticket.lease ?? {};
    const isLate = nowMs - (begunAtMs ?? nowMs) > 2 * waitMs + stopMs;
    if (step !== "fence" || !isLate || state.notedCode === PRIMARY_SILENT) return;
    const isBlocked =
      state.ticket.lease?.agents.some(this.#parts.failsafeMembers.isSilent) === true ||
      hasUnknownFailsafe(state);
    const why =
      straysOf(state)[0]?.message ??
      (isBlocked && this.#parts.failsafeMembers.running(state).length > 0
        ? whyPromisesRun(input, plan.to)
        : null);
    if (why === null) return;
    const message = `the ${planName(plan.kind)} to ${plan.to} is waiting: ${why}`;
    this.#context.propose(`group ${group.id}`, {
      kind: "note",
      group: group.id,
      code: PRIMARY_SILENT,
      message,
      evidence: [],
    });
  }

  /**
   * Before attempt `key`, proposes a note that its step keeps failing, which notifies operators, or clears the note
   * about an earlier step so that this one can notify too. Returns false if neither is due.
   */
  #noteRetries({ group, state }: PolicyInput, plan: Plan, key: StepKey, turns: number): boolean {
    const note = (code: string | null, message: string): boolean =>
      this.#context.propose(`group ${group.id}`, {
        kind: "note",
        group: group.id,
        code,
        message,
        evidence: [],
      });
    if (state.notedCode === STEP_RETRIED) return key.attempt === 1 && note(null, `${key.step} is next`);
    const message = retryNote(group, plan, turns);
    return message !== null && note(STEP_RETRIED, message);
  }

  #run(key: StepKey, deadlineMs: number, plan: Plan, { group, state }: PolicyInput): void {
    const text = keyText(key);
    if (this.#running.has(text) || this.#outcomes.has(key.group)) return;
    const step = plan.steps[plan.cursor];
    assert(
      step?.status === "begun" && step.step === key.step && step.attempt === key.attempt,
      () => `${text} runs, and the log has ${step?.step}, attempt ${step?.attempt}, ${step?.status}`,
    );
    this.#running.set(text, key);
    const former = state.outdated?.former === undefined ? {} : { formerRecords: state.outdated.former };
    this.#context.emit({ kind: "actuate", key, plan, group, routed: state.routed, ...former, deadlineMs });
  }

  /** Cancels a running step, once; its outcome arrives as usual. A step that never started ends immediately. */
  #stop(key: StepKey): void {
    const text = keyText(key);
    if (!this.#running.has(text)) {
      const message = "stopped before it ran; nothing was done";
      this.onActuated(key, { kind: "failed", code: "aborted", message, retriable: false, detail: "" });
    } else if (!this.#stopping.has(text)) {
      this.#stopping.add(text);
      this.#context.emit({ kind: "cancel", key });
    }
  }

  #abandon(key: StepKey): void {
    this.#stopping.delete(keyText(key));
    if (this.#running.delete(keyText(key))) this.#context.emit({ kind: "cancel", key });
  }

  /** The outcome of the plan's current step, if this leader ran it and it is not in the log yet. */
  #outcomeOf(plan: Plan): { key: StepKey; record: StepRecord; outcome: StepOutcome } | null {
    const record = plan.steps[plan.cursor];
    if (record === undefined || record.status !== "begun") return null;
    const key = { group: plan.group, epoch: plan.epoch, step: record.step, attempt: record.attempt };
    const outcome = this.#mine.get(key.group) === keyText(key) ? this.#outcomes.get(key.group) : undefined;
    return outcome === undefined ? null : { key, record, outcome };
  }
}

/** The first configuration must list the cluster's founders, because their positions are their node ids. */
function foundersRefusal(founders: readonly Founder[], { witnesses }: ClusterConfig): string | null {
  const names = founders.map(({ witness }) => witness).join(", ");
  if (names === "" || names === witnesses.map(({ id }) => id).join(", ")) return null;
  return `the cluster began with the witnesses ${names}, in this order: name these, then add or remove others by \`pointsman members\``;
}

/** The inputs shared by every group's verdicts, as a string: whose opinions count, and since when. */
function conditionOf({ witnesses, isComplete }: CurrentRecords): string {
  let text = `${isComplete}`;
  for (const { witness, stale, abstaining, sinceMs } of Object.values(witnesses))
    text += ` ${witness} ${stale} ${abstaining} ${sinceMs}`;
  return text;
}
