/**
 * A message can wait for minutes: for its turn, for its receiver, or for a leader. So its sender compares each notice
 * with the state before every attempt. Programs still get all events; people are spared those that would mislead them.
 */

import { PRIMARY_SILENT } from "../../model/agents/failsafe.js";
import { anyGroup, awaitedAgents, type Leave } from "../../model/agents/leave.js";
import { REJOIN_WAITS } from "../../model/database/data.js";
import { lookup, runningPlan } from "../../model/group.js";
import {
  isForPeople,
  isPager,
  type Notice,
  type NotifyEvent,
  RECOVERIES,
  type ReceiverConfig,
} from "../../model/notify.js";
import type { State } from "../../model/state.js";
import { STEP_RETRIED } from "../../model/step.js";
import { notReadyText } from "../../state-machine/apply-group.js";
import { conditionHolds } from "../../state-machine/incidents.js";
import { policyInputOf } from "../policy-input.js";
import { readinessOf } from "../status/readiness.js";
import { readinessNote } from "../status/readiness-monitor.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "state" | "moment">;

/** The events that say whether a group would fail over. */
const ABOUT_FAILOVER: ReadonlySet<NotifyEvent> = new Set<NotifyEvent>([
  "switch_blocked",
  "proposal",
  "on_hold",
  "resumed",
  "not_ready",
  "ready",
]);

/** The notices as the receiver gets them now. `isKnown`: an alarm has told it the same. */
export function presentNotices(
  context: Context,
  receiver: ReceiverConfig,
  notices: readonly Notice[],
  isKnown: (notice: Notice) => boolean,
): readonly Notice[] {
  const { state } = context;
  const explained = notices.map((one) => withCause(context, one));
  // An incident keeps its title through relapses, and is resolved when it is over.
  if (isPager(receiver)) return explained;
  const marked = explained.map(
    (one): Notice => (isOutdated(context, one) ? { ...one, outdated: true } : one),
  );
  return isForPeople(receiver) ? marked.filter((one) => !isMisleading(state, one) && !isKnown(one)) : marked;
}

/** A leave is stored as a hold, and a restore or a waiting rejoin only as a lack of readiness. */
function withCause(context: Context, notice: Notice): Notice {
  const { state } = context;
  const group = anyGroup(state, notice.subject);
  if (notice.event === "on_hold" && group?.leave !== undefined) return asLeave(state, notice, group.leave);
  if (notice.event !== "not_ready" || group === undefined) return notice;
  // Its own text would only advise a resume, which is unsafe before the checks that the hold's reason names.
  if (group.notReady === "hold" && group.ticket.unconfirmed === true)
    return { ...notice, text: `${group.id} is on hold: ${group.holdReason}` };
  // The log keeps the first reason for as long as the code is the same, and notes a new code only after some seconds.
  const now = isOutdated(context, notice) ? null : presentReadiness(context, group.id);
  const text = now?.code == null ? notice.text : notReadyText(group.id, now.code, now.message);
  return { ...notice, text, ...((now?.code ?? group.notReady) === REJOIN_WAITS && { cause: REJOIN_WAITS }) };
}

function presentReadiness(
  { state, moment }: Context,
  group: string,
): ReturnType<typeof readinessNote> | null {
  const input = policyInputOf(state, group, { nowMs: moment.nowMs });
  return input && readinessNote(readinessOf(state, input));
}

/** Whether the group's leave has begun, and is not over. */
export function isLeaving({ groups }: State, id: string): boolean {
  const leave = lookup(groups, id)?.leave;
  return leave !== undefined && awaitedAgents(leave).length > 0;
}

function asLeave(state: State, notice: Notice, leave: Leave): Notice {
  const { subject } = notice;
  const isRunning = isLeaving(state, subject);
  const remarks = leave.remarks?.filter(({ agent }) => leave.off.includes(agent)) ?? [];
  const { by } = leave;
  const text = [
    `${subject} ${isRunning ? "is leaving" : "has left"} Pointsman, and no longer fails over`,
    ...(leave.site === null ? [] : [`it stays at ${leave.site}`]),
    ...(by === undefined ? [] : [`asked for by ${by}`]),
    ...(isRunning ? [`\`pointsman status ${subject}\` shows what is left to do`] : []),
    ...remarks.map(({ agent, text }) => `agent ${agent}: ${text}`),
  ].join("; ");
  return { ...notice, text, leave: isRunning ? "running" : remarks.length > 0 ? "needs_attention" : "done" };
}

function isOutdated(context: Context, notice: Notice): boolean {
  const { state } = context;
  const { event, subject, group, takeover } = notice;
  if (isMoot(state, notice)) return true;
  // Nobody knows whether the outage of a removed group has ended.
  if (group !== null && lookup(state.groups, group) === undefined) return false;
  if (event === "not_ready" && takeover) return state.groups[subject]?.takeover === undefined;
  if (event === "not_ready" && presentReadiness(context, subject)?.code === null) return true;
  if (event === "switch_blocked" && hasBegunToMove(state, notice)) return true;
  if (event === "ready" && isInTrouble(context, subject)) return true;
  const ended = RECOVERIES[event];
  if (ended !== undefined) return conditionHolds(state, ended, subject) === true;
  // A switch has failed for good, even if a later one succeeds.
  return event !== "switch_failed" && conditionHolds(state, event, subject) === false;
}

/** The note on what blocked a switch stays until that switch has ended. */
function hasBegunToMove({ groups }: State, { subject, cause, wallMs }: Notice): boolean {
  const group = lookup(groups, subject);
  if (group === undefined || cause !== undefined) return false;
  const isStuck = group.notedCode === STEP_RETRIED || group.notedCode === PRIMARY_SILENT;
  return !isStuck && wallMs < (runningPlan(group)?.startedWallMs ?? 0);
}

/** Whether it is about the failover of a group that has left or was removed. */
function isMoot({ groups }: State, { event, subject, leave }: Notice): boolean {
  if (!ABOUT_FAILOVER.has(event) || leave !== undefined) return false;
  const group = lookup(groups, subject);
  return group === undefined || group.leave !== undefined;
}

/** Good news that no longer holds, what is moot, and the traces of a takeover's own hold, which nobody asked for. */
function isMisleading(state: State, notice: Notice): boolean {
  const { event, takeover, outdated } = notice;
  if (takeover && (event === "resumed" || (event === "not_ready" && outdated))) return true;
  return outdated === true && (event in RECOVERIES || isMoot(state, notice));
}

/** The log notes a loss of readiness only after some seconds, and not at all during a switch. */
function isInTrouble({ state, moment }: Context, group: string): boolean {
  const input = policyInputOf(state, group, { nowMs: moment.nowMs });
  if (input === null || input.state.notServed !== undefined || runningPlan(input.state) !== null) return true;
  return readinessOf(state, input).state === "not_ready";
}
