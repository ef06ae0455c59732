/**
 * Answers the requests of a takeover (model/takeover.ts): first with what it would do, then by doing it.
 *
 * A switch starts only in answer to a confirmed request, because the operator's word holds only while the command runs.
 * So an interrupted takeover moves nothing later on, and repeating the command completes it.
 */

import type { SiteId } from "../../base/ids.js";
import { shortened } from "../../base/shortened.js";
import type { Detector } from "../../health/health.js";
import { type AdminResponse, type Refusal, refuse } from "../../model/admin.js";
import { straysOf } from "../../model/agents/agent-faults.js";
import { hasUnknownFailsafe } from "../../model/agents/failsafe.js";
import { knownAgents } from "../../model/agents/known-agents.js";
import { agentsAt, grantorWaitMs } from "../../model/agents/lease.js";
import type { ClusterConfig } from "../../model/config.js";
import { lossClause } from "../../model/database/text.js";
import { currentStep, lookup, runningPlan } from "../../model/group.js";
import { memberOf, votersOf } from "../../model/members.js";
import type { State } from "../../model/state.js";
import type {
  TakeoverConfirmation,
  TakeoverGroupReport,
  TakeoverReport,
  TakeoverRequest,
} from "../../model/takeover.js";
import { describeTakeover, isUpForAll, type PolicyInput, validateTakeover } from "../../policy/policy.js";
import { takenOver } from "../../state-machine/takeover.js";
import type { FailsafeMembers } from "../leases/failsafe-members.js";
import type { LeaseGrantor } from "../leases/lease-grantor.js";
import { decideCommand, policyInputOf } from "../policy-input.js";
import type { PreflightSchedule } from "../views/preflights.js";
import type { WitnessContext } from "../witness-context.js";
import type { Generations } from "./generations.js";
import type { ReachabilityCheck } from "./reachability-check.js";
import { ownRecord, servingSites, signsOfLaterSwitches, unknownServers } from "./takeover-evidence.js";

interface Parts {
  readonly reachability: ReachabilityCheck;
  readonly detector: Pick<Detector, "viewOf">;
  readonly grantor: Pick<LeaseGrantor, "leadingSinceMonoMs" | "terms">;
  readonly failsafeMembers: Pick<FailsafeMembers, "isSilent" | "hasStray">;
  readonly preflights: Pick<PreflightSchedule, "reportsOf">;
  readonly generations: Generations;
}

type Outcome = Omit<TakeoverGroupReport, "group">;

/** The most groups that a refusal names. */
const GROUPS_MAX = 3;

export class TakeoverHandler {
  readonly #context: WitnessContext;
  readonly #parts: Parts;

  constructor(context: WitnessContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  answer(request: TakeoverRequest): AdminResponse {
    // A message in this very step may have brought a leader.
    this.#parts.generations.settle();
    const { state, self, role, raft, isStopping } = this.#context;
    // Entries that are not known to be committed may have been, and may have taken effect.
    const known = role.leader === null ? raft.latestState : state;
    if ("error" in known) return refusal(`${known.error}: upgrade ${self}`);
    const { config } = known;
    if (isStopping) return refuse("stopping", "this witness is stopping; ask another one");
    if (config === null || memberOf(known, self) === null)
      return refusal(
        `${self} has no log that makes it a member: run the command at another witness, or restore a backup`,
      );
    const sites = config.sites.map(({ id }) => id);
    if (!sites.includes(request.to))
      return refuse("unknown_site", `no site ${request.to} is configured; there are: ${sites.join(", ")}`);
    if (raft.isInstalling) return this.#waiting(request);
    const isAlone = votersOf(state).every(({ node }) => node === raft.adopted.node);
    const isUnfinished = Object.values(state.groups).some(({ takeover }) => takeover !== undefined);
    const isWanted = isUnfinished || request.confirmed !== undefined;
    if (state.takeover !== undefined && isAlone && isWanted && !raft.status().recovering)
      return this.#moveGroups(request);
    if (role.leader !== null)
      return refusal(`the cluster has a leader, ${role.leader}: move groups with \`pointsman switchover\``);
    if (!this.#parts.reachability.keepCalling(known)) return this.#waiting(request);
    const objection = this.#parts.reachability.objection();
    return objection === null ? this.#begin(request, known, config) : refusal(objection);
  }

  /** Reports what a takeover would do and, once that is confirmed, makes this witness the only voter. */
  #begin(request: TakeoverRequest, known: State, config: ClusterConfig): AdminResponse {
    const { raft, self, wallMs, moment } = this.#context;
    const { reachability, detector, preflights } = this.#parts;
    const { reports } = reachability;
    const { epochsAhead, outdated } = signsOfLaterSwitches(known, reports, preflights);
    const strays = unknownServers(known, reports);
    // As after an election, the time without a leader counts.
    const aged = { ...known, clusterTimeMs: Math.max(known.clusterTimeMs, moment.nowMs) };
    const own = {
      self,
      highestNode: reachability.highestNode,
      disk: raft.disk,
      term: raft.status().term,
      strays,
    };
    const firstState = (staysAt: ReadonlyMap<string, SiteId>, hostsOff: readonly string[]): State =>
      takenOver(aged, config, { ...own, epochsAhead, outdated, staysAt, hostsOff, by: request.by, wallMs });
    const witnesses = { [self]: ownRecord(this.#context, detector) };
    const staysAt = servingSites(this.#inputsOf({ ...firstState(new Map(), []), witnesses }), reports);
    const inputs = this.#inputsOf({ ...firstState(staysAt, []), witnesses });
    const groups = inputs.map((input) => ({
      group: input.group.id,
      ...withStrangers(preview(input, request), input.group.id, known, reports),
    }));
    // The lost majority may be alive, and would be superseded for nothing.
    if (groups.length > 0 && groups.every(({ stage }) => stage === "blocked"))
      return refusal(
        shortened(
          groups.map(({ group, message }) => `${group}: ${message}`),
          GROUPS_MAX,
        ),
      );
    const confirmation = this.#confirmationOf(inputs, request, (agent) => !reports.has(agent));
    if (request.confirmed === undefined) return this.#report("ready", groups, confirmation);
    const unvouched = notVouchedFor(confirmation, request.confirmed);
    if (unvouched !== null) return refuse("outdated", `${unvouched}; nothing was done`);
    this.#parts.generations.found(firstState(staysAt, confirmation.agents));
    return this.#waiting(request);
  }

  /** As the only voter: starts the switches that are due, and reports on all groups. */
  #moveGroups(request: TakeoverRequest): AdminResponse {
    const { state, isReady, awakeMs, self } = this.#context;
    const { grantor, failsafeMembers } = this.#parts;
    const leadingMs = awakeMs - (grantor.leadingSinceMonoMs ?? awakeMs);
    // By then every agent within reach has shut its gate, and the others count as silent.
    const hasListened = leadingMs > grantorWaitMs(grantor.terms) + grantor.terms.renewEveryMs;
    const own = lookup(state.witnesses, self);
    if (!isReady || !hasListened || own?.stale !== false || own.abstaining) return this.#waiting(request);
    const inputs = this.#inputsOf(state);
    const groups = inputs.map((input) => ({ group: input.group.id, ...this.#move(input, request) }));
    const isRunning = groups.some(({ stage }) => stage === "running");
    const stage = request.confirmed === undefined ? "ready" : isRunning ? "running" : "ended";
    return this.#report(stage, groups, this.#confirmationOf(inputs, request, failsafeMembers.isSilent));
  }

  #move(input: PolicyInput, request: TakeoverRequest): Outcome {
    const { state } = input;
    const { confirmed, by } = request;
    const { failsafeMembers } = this.#parts;
    const { isSilent } = failsafeMembers;
    if (input.group.mode === "observe") return preview(input, request);
    if (state.takeover === undefined) {
      const hold = state.mode === "hold" ? `, and the group stays on hold (${state.holdReason})` : "";
      return {
        stage: "done",
        message: `site ${state.ticket.site ?? "none"} is primary${lossClause(state.plan ?? {})}${hold}`,
      };
    }
    const plan = runningPlan(state);
    if (plan !== null)
      return {
        stage: "running",
        message: `switching to ${plan.to} (${currentStep(plan)?.step ?? "finishing"})`,
      };
    if (confirmed === undefined) return preview(input, request);
    if (state.plan !== null && state.plan.index > confirmed.index && state.plan.epoch === state.lastEpoch)
      return {
        stage: "blocked",
        message: `${state.plan.endReason}. Remove the cause, and repeat the command`,
      };
    const move = validateTakeover(input, request);
    if (typeof move === "string") return { stage: "blocked", message: move };
    const members = [input, ...(input.partners ?? [])];
    const needed = this.#confirmationOf(members, request, isSilent);
    const unvouched = notVouchedFor(needed, confirmed);
    if (unvouched !== null) return { stage: "blocked", message: unvouched };
    const heard = members.flatMap((one) => straysOf(one.state)).filter(({ agent }) => !isSilent(agent));
    // The operator's word is disproved, and must not count when that agent falls silent again.
    const alive = heard.find(({ agent }) => confirmed.agents.includes(agent));
    if (alive !== undefined) {
      const message = `the host of agent ${alive.agent} is not off, and may be serving: power it off, and repeat the command`;
      return { stage: "blocked", message };
    }
    // A plan for the site of the ticket has no fence, which would wait for a stray.
    const waiting = members.find(
      (one) => hasUnknownFailsafe(one.state) || failsafeMembers.hasStray(one.state),
    );
    if (waiting !== undefined) {
      const { former = [] } = waiting.state.failsafe ?? {};
      const isStray = (agent: string): boolean => straysOf(waiting.state).some((one) => one.agent === agent);
      const agents = needed.agents.filter(
        (agent) => isStray(agent) || former.some(({ off }) => !off?.includes(agent)),
      );
      if (agents.length > 0 && !this.#context.isProposed("hosts_off"))
        this.#context.propose("hosts_off", { kind: "hosts_off", agents, by });
      const message =
        "waiting for the agents to confirm that they do not serve. If this lasts, see `pointsman agents`";
      return { stage: "running", message };
    }
    if (!members.some(({ group }) => this.#context.isProposed(`group ${group.id}`)))
      this.#context.propose(`group ${state.id}`, decideCommand(input, move, by));
    return { stage: "running", message: "starting" };
  }

  #inputsOf(state: State): readonly PolicyInput[] {
    const { nowMs } = this.#context.moment;
    return Object.keys(state.groups).flatMap((id) => policyInputOf(state, id, { nowMs }) ?? []);
  }

  /** The lost majority may have made any site primary, so every one that cannot speak for itself must be off. */
  #confirmationOf(
    inputs: readonly PolicyInput[],
    { to }: TakeoverRequest,
    isSilent: (agent: string) => boolean,
  ): TakeoverConfirmation {
    const sites = new Set<SiteId>();
    const agents = new Set<string>();
    for (const input of inputs) {
      const { group, state } = input;
      if (state.takeover === undefined) continue;
      const listed = group.sites.flatMap(({ site }) => agentsAt(group, site));
      const strays = straysOf(state).map(({ agent }) => agent);
      for (const agent of [...listed, ...(state.ticket.lease?.agents ?? []), ...strays])
        if (isSilent(agent)) agents.add(agent);
      if (group.fence.kind === "agent") continue;
      for (const { site } of group.sites) if (site !== to && !isUpForAll(input, site)) sites.add(site);
    }
    return { sites: [...sites], agents: [...agents], index: this.#context.state.appliedIndex };
  }

  #waiting({ confirmed }: TakeoverRequest): AdminResponse {
    const nothing = { sites: [], agents: [], index: this.#context.state.appliedIndex };
    return this.#report(confirmed === undefined ? "calling" : "running", [], nothing);
  }

  #report(
    stage: TakeoverReport["stage"],
    groups: TakeoverReport["groups"],
    confirmation: TakeoverConfirmation,
  ): AdminResponse {
    const { self, state, isLeader } = this.#context;
    const { reachability } = this.#parts;
    const isCalled = stage === "ready" && !isLeader;
    const answering = isCalled ? reachability.answering : [];
    const report: TakeoverReport = {
      witness: self,
      stage,
      hasTakenOver: isLeader,
      knownUntilWallMs: state.history.at(-1)?.wallMs ?? null,
      answering,
      silent: isCalled ? reachability.others.filter((witness) => !answering.includes(witness)) : [],
      confirmation,
      groups,
    };
    return { kind: "takeover", report };
  }
}

function refusal(why: string): Refusal {
  return refuse("not_eligible", `no takeover: ${why}`);
}

/** What has fallen silent since the operator confirmed, with the remedy; null: nothing. */
function notVouchedFor(needed: TakeoverConfirmation, confirmed: TakeoverConfirmation): string | null {
  const missing = [
    ...needed.sites.filter((site) => !confirmed.sites.includes(site)).map((site) => `site ${site}`),
    ...needed.agents.filter((agent) => !confirmed.agents.includes(agent)).map((agent) => `agent ${agent}`),
  ];
  return missing.length === 0
    ? null
    : `${missing.join(", ")} fell silent after you confirmed: repeat the command`;
}

/** Names the agents that were added after this witness's log ends. They cannot serve until they are added again. */
function withStrangers(
  { stage, message }: Outcome,
  group: string,
  known: State,
  reports: ReachabilityCheck["reports"],
): Outcome {
  const agents = knownAgents(known);
  const strangers = [...reports.values()]
    .filter(({ agent, groups }) => !agents.has(agent) && groups.some((one) => one.group === group))
    .map(({ agent }) => agent);
  if (strangers.length === 0) return { stage, message };
  const remedy =
    stage === "blocked"
      ? "if the site cannot serve without it, recover with today's configuration instead (docs/incidents/restore.md)"
      : "its gate is shut first, so add it again afterwards";
  const unknown = `agent ${shortened(strangers, GROUPS_MAX)} runs, but is not in this witness's configuration`;
  return { stage, message: `${message}; ${unknown}: ${remedy}` };
}

function preview(input: PolicyInput, request: TakeoverRequest): Outcome {
  if (input.group.mode === "observe")
    return { stage: "done", message: "only observes, and is left as it is" };
  const move = validateTakeover(input, request);
  if (typeof move === "string") return { stage: "blocked", message: move };
  const { data } = input.group;
  // The lost majority may have let the primary write alone.
  const despite = data?.lossBytes === null ? "despite `loss: none`" : "beyond `data.loss`";
  const isAtRisk = data !== undefined && input.state.source?.site !== move.to;
  const risk = isAtRisk ? `; its database may lack acknowledged writes, ${despite}` : "";
  return { stage: "ready", message: describeTakeover(input, move) + risk };
}
