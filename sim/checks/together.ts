/**
 * Groups that move together do so in order, as one, or not at all (S6). Nothing moves automatically to a site under
 * maintenance, or fails back outside its window (S5). An independent implementation of the rules.
 */
import type { Command } from "../../src/core/model/log/command.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import type { GroupState, Plan, State } from "../../src/core/model/state.js";
import { type ClusterShape, WINDOW } from "../document.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

export const AS_ONE = "S6 MoveAsOne";
const IN_ORDER = "S6 MoveInOrder";
const WHEN_ALLOWED = "S5 MoveWhenAllowed";

export function watchTogether(world: World, { together, window }: ClusterShape): void {
  const ids = world.options.config.groups.map(({ id }) => id);
  const comesAfter = (later: string, earlier: string): boolean =>
    ids.indexOf(earlier) < ids.indexOf(later) &&
    (together === "chain" || (together === "star" && earlier === ids[0]));
  let before: State | null = null;
  const checked = new Set<string>();
  /** When each witness was last told that the window is open. */
  const openAtMs = new Map<Process, number>();

  const checkWritten = (process: Process, command: Command): void => {
    const decisions =
      command.kind === "decide" ? [command] : command.kind === "decide_together" ? command.decisions : [];
    const isOpen =
      world.agenda.nowMs - (openAtMs.get(process) ?? Number.NEGATIVE_INFINITY) < WINDOW.openMs / 2;
    if (window === true && decisions.some(({ plan }) => plan === "failback") && !isOpen)
      throw new Violation(WHEN_ALLOWED, `${process.id} decides a failback outside its window`);
    if (command.kind !== "close" || command.because === undefined) return;
    const { group, because } = command;
    const isCause = (state?: State | null): boolean => {
      const other = state?.groups[because]?.plan;
      return (
        other?.index === state?.groups[group]?.plan?.index &&
        ["failed", "rolled_back"].includes(other?.status ?? "")
      );
    };
    if (!isCause(process.seen) && !isCause(process.witness?.state))
      throw new Violation(
        AS_ONE,
        `the plan of ${group} is ended because of ${because}, which has not failed`,
      );
  };

  world.watch({
    onInput: (process, input) => {
      if (input.kind !== "tick") return;
      // A paused witness keeps the last value it received.
      if (input.openWindows !== undefined) openAtMs.set(process, Number.POSITIVE_INFINITY);
      else if (openAtMs.get(process) === Number.POSITIVE_INFINITY) openAtMs.set(process, world.agenda.nowMs);
    },
    onEffect: (process, effect) => {
      if (effect.kind !== "persist" || !leads(process) || (window !== true && together === undefined)) return;
      for (const { type, data, term, index } of effect.entries) {
        if (type !== "EntryNormal" || data.length === 0 || checked.has(`${term} ${index}`)) continue;
        checked.add(`${term} ${index}`);
        const envelopes = decodeEnvelopes(data);
        for (const { leader, command } of "error" in envelopes ? [] : envelopes)
          if (leader === process.id) checkWritten(process, command);
      }
    },
    onState: ({ witness }) => {
      const state = witness?.state;
      if (together === undefined || state === undefined || state.appliedIndex <= (before?.appliedIndex ?? 0))
        return;
      const former = before;
      before = state;
      if (former === null || former.groups === state.groups) return;
      for (const group of Object.values(state.groups)) {
        const [was, { plan }] = [former.groups[group.id], group];
        if (was === undefined || was === group || plan === null) continue;
        if (plan.index !== was.plan?.index) checkDecision(former, state, was, plan);
        else if (
          plan.endReason?.startsWith("it moves together") &&
          group.failedSites.length > was.failedSites.length
        )
          throw new Violation(
            AS_ONE,
            `${group.id} blames ${plan.to} for what another group did: ${plan.endReason}`,
          );
        for (const other of Object.values(state.groups))
          if (other !== group && other.plan?.index === plan.index)
            checkPair(group, plan, other, other.plan, comesAfter);
      }
    },
  });
}

function checkDecision(former: State, state: State, was: GroupState, plan: Plan): void {
  const what = `${plan.kind} of ${plan.group} to ${plan.to}`;
  if (plan.kind === "rollback") return;
  const isClosed = ({ maintenance }: State): boolean =>
    maintenance?.some(({ site }) => site === plan.to) === true;
  if (plan.kind !== "switchover" && was.ticket.site !== plan.to && isClosed(former) && isClosed(state))
    throw new Violation(WHEN_ALLOWED, `${what}, which is under maintenance`);
  if (plan.from === null || was.plan?.status !== "done") return;
  for (const other of Object.values(state.groups)) {
    const { ticket, plan: last } = former.groups[other.id] ?? other;
    const wasThere = ticket.status === "held" && ticket.site === plan.from && last?.status === "done";
    // An in-flight decision may not know about a first primary chosen just before it.
    const isKnown = last?.kind !== "initial" || (last.endedAtMs ?? 0) < plan.startedAtMs - 3000;
    if (wasThere && isKnown && (other.plan?.index ?? 0) < plan.index)
      throw new Violation(AS_ONE, `${what} leaves ${other.id} behind at ${plan.from}`);
  }
}

/** Two plans of one move. Each rule is about what `plan` has done, and what `theirs` must have done before. */
function checkPair(
  group: GroupState,
  plan: Plan,
  other: GroupState,
  theirs: Plan,
  comesAfter: (later: string, earlier: string) => boolean,
): void {
  const what = `the ${plan.kind} of ${group.id} to ${plan.to}, epoch ${plan.epoch}`;
  const isGranted = ({ ticket }: GroupState, { epoch }: Plan): boolean => ticket.epoch === epoch;
  const hasLeft = (steps: readonly string[]): boolean =>
    theirs.steps.slice(theirs.cursor).some(({ step }) => steps.includes(step));
  const hasBegun =
    isGranted(group, plan) || plan.steps.some(({ step, attempt }) => step !== "precheck" && attempt > 0);
  const isBack = plan.kind === "rollback";
  const counts = !isBack || theirs.status === "running";
  if (hasBegun && !isBack && theirs.cursor === 0)
    throw new Violation(AS_ONE, `${what} has begun, and ${other.id} has not passed its precheck`);
  const hasArrived = isGranted(other, theirs) && !hasLeft(["promote", "route", "verify"]);
  if (isGranted(group, plan) && comesAfter(group.id, other.id) && counts && !hasArrived)
    throw new Violation(IN_ORDER, `${what} has the ticket before ${other.id} serves there`);
  if (
    hasBegun &&
    plan.kind !== "failover" &&
    comesAfter(other.id, group.id) &&
    counts &&
    hasLeft(["drain", "fence"])
  )
    throw new Violation(IN_ORDER, `${what} stops it before ${other.id}, which needs it, has stopped`);
  const isPlanned = plan.kind === "switchover" || plan.kind === "failback";
  const statuses = [plan.status, theirs.status];
  if (isPlanned && statuses.includes("done") && statuses.includes("rolled_back"))
    throw new Violation(AS_ONE, `${what} is ${plan.status}, and that of ${other.id} is ${theirs.status}`);
}
