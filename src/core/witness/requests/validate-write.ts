/**
 * Turns a write that names a group into the command for the log, or into a refusal that says why not.
 *
 * The leader validates the write against what it currently knows; `apply` validates the command again at its position
 * in the log.
 */

import { assertNever } from "../../base/assert.js";
import type { SiteId } from "../../base/ids.js";
import {
  type AccessWrite,
  type ConfigWrite,
  type MemberWrite,
  type PlanPreview,
  type Refusal,
  refuse,
  type SharePreview,
  unknownGroupText,
  type WriteRequest,
} from "../../model/admin.js";
import { removedHolders, straysOf } from "../../model/agents/agent-faults.js";
import { hasUnknownFailsafe } from "../../model/agents/failsafe.js";
import type { LiveStatus } from "../../model/agents/failsafe-status.js";
import { describeLeave } from "../../model/agents/leave.js";
import type { ClusterConfig } from "../../model/config.js";
import { currentStep, lookup, runningPlan } from "../../model/group.js";
import type { Command } from "../../model/log/command.js";
import { planName } from "../../model/plan-text.js";
import type { GroupState, Plan, State } from "../../model/state.js";
import { isPlanned, isUntouched, setOf, sharesOf } from "../../model/together.js";
import { drainsOnlyRequests, previewSteps } from "../../plan/plan.js";
import {
  type Move,
  type PolicyInput,
  validateJointApproval,
  validateOwnSwitchover,
  validateSwitchover,
} from "../../policy/policy.js";
import { abortRefusal } from "../../state-machine/abort.js";
import { newConfigRefusal } from "../../state-machine/apply-config.js";
import { withHostsOff } from "../../state-machine/apply-failsafe.js";
import { isResumable } from "../../state-machine/apply-group.js";
import { adoptRefusal, changeRefusal } from "../../state-machine/config-versions.js";
import type { FailsafeMembers } from "../leases/failsafe-members.js";
import { decideCommand, leavesDownSite, type Present, policyInputOf } from "../policy-input.js";
import { withLoggedSilence } from "../status/failsafe-status.js";
import { readinessOf } from "../status/readiness.js";
import { refuseUnseenChange, seenIndexOf } from "./unseen-changes.js";
import { type Newcomers, validateAcceptHost } from "./validate-accept-host.js";
import { refuseOutdatedSource, validateRejoin } from "./validate-rejoin.js";

/** Writes that name a group. */
export type GroupWrite = Exclude<
  WriteRequest,
  { kind: "transfer" | "maintenance" | "leave" } | MemberWrite | AccessWrite | ConfigWrite
>;

/** The refusal for a group that is not configured. */
export function unknownGroup(config: ClusterConfig | null, group: string): Refusal {
  return config === null
    ? refuse("not_ready", "no configuration is replicated yet; try again")
    : refuse(
        "unknown_group",
        unknownGroupText(
          group,
          config.groups.map(({ id }) => id),
        ),
      );
}

/** The command that carries a change of the configuration. */
export function commandOfConfigWrite({ session: _, ...write }: ConfigWrite): Command {
  return write.kind === "config_adopt" ? write : { ...write, kind: "configure" };
}

/** Why the cluster would refuse the write now; null: it would not. Any witness can tell. */
export function configWriteRefusal(state: State, write: ConfigWrite): Refusal | null {
  if (write.kind === "config_adopt") return adoptRefusal(state, write);
  const refusal = changeRefusal(state, write.config.version - 1);
  if (refusal !== null) return refusal;
  const conflict = newConfigRefusal(state, write.config);
  return conflict === null ? null : refuse("config_conflict", conflict);
}

/** What a switchover to that site would do now, or null when there is no such group. Nothing is written for it. */
export function previewPlan(
  state: State,
  witnesses: State["witnesses"],
  nowMs: number,
  asked: { readonly group: string; readonly to: SiteId },
  liveStatus?: LiveStatus,
): PlanPreview | null {
  const logged = policyInputOf(state, asked.group, { witnesses, nowMs });
  if (logged === null) return null;
  const input = withLoggedSilence(state, logged);
  const { to } = asked;
  const refusalOf = (validated: ReturnType<typeof validateSwitchover>): PlanPreview["refusal"] =>
    validated.kind === "ok"
      ? null
      : { code: validated.code, message: validated.message, remedy: validated.remedy };
  const isDown = (from: SiteId | null): boolean => leavesDownSite(state, input.group, from);
  const stepsOf = (one: PolicyInput): Pick<PlanPreview, "from" | "steps"> => {
    const { from, steps } = previewSteps(one.group, one.state, to, state.history);
    const skipsDrain = drainsOnlyRequests(one.group) && isDown(from);
    return { from, steps: steps.filter(({ step }) => !(skipsDrain && step === "drain")) };
  };
  const members = [input, ...(input.partners ?? [])];
  const inOrder = setOf(input.config, asked.group).flatMap(
    ({ id }) => members.find(({ group }) => group.id === id) ?? [],
  );
  const together = inOrder.map(
    (one): SharePreview => ({
      group: one.group.id,
      after: one.group.after ?? [],
      onFailure: one.group.onFailure,
      refusal: refusalOf(validateOwnSwitchover(one, to)),
      ...stepsOf(one),
    }),
  );
  const own = stepsOf(input);
  const drainsDownSite =
    (own.from === null || isDown(own.from)) &&
    [own, ...together].some(({ from, steps }) => steps.some(({ step }) => step === "drain") && isDown(from));
  return {
    group: asked.group,
    to,
    refusal: refusalOf(validateSwitchover(input, to)),
    readiness: readinessOf({ ...state, witnesses }, logged, liveStatus),
    ...own,
    ...(drainsDownSite ? { drainsDownSite } : {}),
    ...(together.length === 0 ? {} : { together }),
  };
}

function refusePrimaryDown(primary: SiteId): Refusal {
  return refuse(
    "not_eligible",
    `the witnesses do not see site ${primary} as down; try again when \`pointsman status\` shows it down, or leave out --primary-down for a planned move`,
  );
}

function refusePrimaryOff(group: string): Refusal {
  return refuse(
    "not_eligible",
    `no agent that may be serving ${group} is silent (see \`pointsman agents\`). If you have just powered off its host, try again in a few seconds; otherwise leave out --primary-off`,
  );
}

/** The group needs no new plan to get to `to`: one is under way, or a restored ticket is there already. */
function isWaitingFor(state: GroupState, to: SiteId): boolean {
  const plan = runningPlan(state);
  if (plan !== null) return plan.to === to;
  return state.ticket.status === "held" && state.ticket.site === to && hasUnknownFailsafe(state);
}

/** A removed agent or a stray: declaring it off needs no switch. */
function isUnlisted({ group, state }: PolicyInput, agent: string): boolean {
  return removedHolders(group, state).includes(agent) || straysOf(state).some((one) => one.agent === agent);
}

/** `known.witnesses`: their records, minus anything this leader cannot confirm is current. `nowMs`: cluster time. */
export function validateGroupWrite(
  state: State,
  {
    failsafeMembers,
    newcomers,
    ...known
  }: Omit<Present, "nowMs"> & {
    readonly failsafeMembers?: Pick<FailsafeMembers, "isSilent" | "isOverdue" | "silentHosts">;
    readonly newcomers?: Newcomers;
  },
  nowMs: number,
  write: GroupWrite,
): Command | Refusal {
  const isSilent = (agent: string): boolean => failsafeMembers?.isSilent(agent) === true;
  const isOverdue = (agent: string): boolean => failsafeMembers?.isOverdue(agent) === true;
  const input = policyInputOf(state, write.group, { ...known, nowMs, isSilent, isOverdue });
  if (input === null) return unknownGroup(state.config, write.group);
  const { group, state: current } = input;
  const { by, ifEpoch = current.lastEpoch } = write;
  if (ifEpoch !== current.lastEpoch) {
    const message = `${group.id} has changed: its last move is number ${current.lastEpoch} now, not ${ifEpoch}; nothing was done`;
    return refuse("outdated", message);
  }
  const seenIndex = seenIndexOf(write);
  const unseen = seenIndex === undefined ? null : refuseUnseenChange(state, group.id, seenIndex);
  if (unseen !== null) return unseen;
  const data = lookup(known.liveStatus?.data ?? {}, group.id);
  switch (write.kind) {
    case "hold": {
      const { reason, forMs } = write;
      return { kind: "hold", group: group.id, by, reason, ...(forMs === undefined ? {} : { forMs }) };
    }
    case "resume":
      if (current.leave !== undefined && !isResumable(current, group))
        return refuse(
          "not_eligible",
          `${group.id} cannot be resumed: ${describeLeave(current, current.leave)}`,
        );
      if (!isResumable(current, group)) return refuse("not_held", `group ${group.id} is not on hold`);
      return refuseOutdatedSource(current, data) ?? { kind: "resume", group: group.id, by };
    case "rejoin":
      return write.acceptHost === undefined
        ? validateRejoin(current, data, write)
        : validateAcceptHost(group, newcomers, write);
    case "switchover": {
      const isOff = write.primaryOff === true;
      const members = [input, ...(input.partners ?? [])];
      const hostsOff = isOff
        ? [...new Set(members.flatMap((one) => failsafeMembers?.silentHosts(one) ?? []))]
        : undefined;
      if (hostsOff?.length === 0) return refusePrimaryOff(group.id);
      if (hostsOff !== undefined && isWaitingFor(current, write.to))
        return { kind: "hosts_off", agents: hostsOff, by };
      const unlisted = hostsOff?.filter((agent) => members.some((one) => isUnlisted(one, agent))) ?? [];
      const isAtPrimary = current.ticket.site === write.to;
      if (isAtPrimary && unlisted.length > 0) return { kind: "hosts_off", agents: unlisted, by };
      const afterOff = hostsOff && withHostsOff(state, { index: state.appliedIndex }, hostsOff);
      const vouched =
        afterOff && policyInputOf(afterOff, group.id, { ...known, nowMs, isSilent: () => false });
      const validated = validateSwitchover(vouched ?? input, write.to, write.despiteChecks);
      if (validated.kind === "refused") return refuse(validated.code, validated.message);
      const asked = write.reason === "" ? "an operator asked for it" : write.reason;
      const moveOf = ({ from, evidence, despite }: Omit<typeof validated, "kind">, why: string): Move => {
        const reason = despite === null ? why : `${why}, although site ${write.to} ${despite}`;
        const move = { from, to: write.to, reason, evidence, acceptsLoss: despite !== null };
        return { plan: "switchover", ...move, ...(write.drill === true && { cause: "drill" }) };
      };
      const others = (validated.others ?? []).map((one) => ({
        ...moveOf(one, `${asked}, together with ${group.id}`),
        group: one.group,
      }));
      const isDown = (from: SiteId | null): boolean => leavesDownSite(state, group, from);
      if (write.primaryDown === true && validated.from !== null && !isDown(validated.from))
        return refusePrimaryDown(validated.from);
      const how = {
        isDown,
        maySkipDrain: write.despiteChecks === true || write.primaryDown === true || isOff,
        hostsOff,
      };
      return decideCommand(input, { ...moveOf(validated, asked), others }, by, how);
    }
    case "approve": {
      const validated = validateJointApproval(input, write.to);
      if (validated.kind === "refused") return refuse(validated.code, validated.message);
      const approval = write.reason === "" ? `approved by ${by}` : `approved by ${by}: ${write.reason}`;
      const reason = `${validated.reason} (${approval})`;
      const others = (validated.others ?? []).map((one) => ({ ...one, reason }));
      return decideCommand(input, { ...validated, reason, others }, by, { isApproval: true });
    }
    case "reject": {
      const { proposal } = current;
      if (proposal === null) return refuse("not_proposed", `nothing of group ${group.id} waits for approval`);
      if (write.to !== undefined && write.to !== proposal.to)
        return refuse(
          "outdated",
          `what is proposed is a ${planName(proposal.plan)} to ${proposal.to}, not to ${write.to}`,
        );
      return { kind: "reject", group: group.id, proposal: proposal.index, by, reason: write.reason };
    }
    case "abort":
      return validateAbort(input, by, write.reason);
    default:
      return assertNever(write, "write");
  }
}

/**
 * Refuses to take a group back to a site that was down when the switchover began, and has not recovered. Not part of
 * `abortRefusal`, which has to keep accepting what older leaders wrote to the log.
 */
function refuseReturnToDownSite(input: PolicyInput, { index }: Plan): Refusal | null {
  let refusal: Refusal | null = null;
  for (const { group, state, verdicts } of [input, ...(input.partners ?? [])]) {
    const { plan } = state;
    if (plan?.index !== index) continue;
    if (plan.aborted !== null) return null;
    const step = plan.status === "running" ? currentStep(plan)?.step : undefined;
    // No group is promoted yet, and the operator may want to start again without the drain.
    if (step === "precheck" || step === "drain") return null;
    // Only an abort ends these retries.
    if (step !== undefined && group.steps?.[step]?.onFailure === "retry") return null;
    const hasRecovered = verdicts.some(({ site, verdict }) => site === plan.from && verdict === "up");
    if (plan.leavesDownSite === true && plan.from !== null && !hasRecovered)
      refusal ??= refuse(
        "too_late",
        `${state.id} cannot go back to site ${plan.from}, which has not recovered. The switchover to ${plan.to} continues`,
      );
  }
  return refusal;
}

/** The command that stops the group's move, or why it cannot be stopped. Stopping one plan of a move stops them all. */
export function validateAbort(input: PolicyInput, by: string, reason: string): Command | Refusal {
  const { state, partners = [] } = input;
  const plan = runningPlan(state);
  const noWayBack = plan === null ? null : refuseReturnToDownSite(input, plan);
  if (noWayBack !== null) return noWayBack;
  const shares = plan === null ? [] : sharesOf(plan, partners);
  const abort = ({ id, lastEpoch }: GroupState): Command => ({
    kind: "abort",
    group: id,
    epoch: lastEpoch,
    by,
    reason,
  });
  const refusal = abortRefusal(state);
  if (refusal !== null) {
    // This group may have finished and only be waiting for another one.
    const other =
      plan?.aborted === null && isPlanned(plan)
        ? shares.find((one) => abortRefusal(one.state) === null)
        : undefined;
    return other === undefined ? refuse(refusal.code, refusal.message) : abort(other.state);
  }
  const begun = shares.find((share) => !isPlanned(share.plan) && !isUntouched(share))?.plan;
  return begun === undefined
    ? abort(state)
    : refuse(
        "too_late",
        `${state.id} moves together with ${begun.group}, whose ${begun.kind} has no way back`,
      );
}
