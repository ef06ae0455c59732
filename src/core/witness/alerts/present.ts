/**
 * A message can wait for minutes: for its turn, for its receiver, or for a leader. So its sender compares each notice
 * with the state before every attempt. Programs still get all events; people are spared those that would mislead them.
 */
import { runningPlan } from "../../model/group.js";
import { anyGroup } from "../../model/leave.js";
import {
  isForPeople,
  isMisleading,
  isPager,
  type Notice,
  RECOVERIES,
  type ReceiverConfig,
} from "../../model/notify.js";
import { conditionHolds } from "../../state-machine/incidents.js";
import { policyInputOf } from "../policy-input.js";
import { readinessOf } from "../status/readiness.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "state" | "moment">;

/** The notices as the receiver gets them now. `isKnown`: an alarm has told it the same. */
export function presentNotices(
  context: Context,
  receiver: ReceiverConfig,
  notices: readonly Notice[],
  isKnown: (notice: Notice) => boolean,
): readonly Notice[] {
  // An incident keeps its title through relapses, and is resolved when it is over.
  if (isPager(receiver)) return notices;
  const marked = notices.map((one): Notice => (isOutdated(context, one) ? { ...one, outdated: true } : one));
  return isForPeople(receiver) ? marked.filter((one) => !isMisleading(one) && !isKnown(one)) : marked;
}

function isOutdated(context: Context, { event, subject, takeover }: Notice): boolean {
  const { state } = context;
  if (event === "not_ready" && takeover) return state.groups[subject]?.takeover === undefined;
  if (event === "on_hold" && anyGroup(state, subject)?.leave?.remarks !== undefined) return false;
  if (event === "ready" && isInTrouble(context, subject)) return true;
  const ended = RECOVERIES[event];
  if (ended !== undefined) return conditionHolds(state, ended, subject) === true;
  // A switch has failed for good, even if a later one succeeds.
  return event !== "switch_failed" && conditionHolds(state, event, subject) === false;
}

/** The log notes a loss of readiness only after some seconds, and not at all during a switch. */
function isInTrouble({ state, moment }: Context, group: string): boolean {
  const input = policyInputOf(state, group, { nowMs: moment.nowMs });
  if (input === null || input.state.notServed !== undefined || runningPlan(input.state) !== null) return true;
  return readinessOf(state, input).state === "not_ready";
}
