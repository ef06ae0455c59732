/**
 * `hold` and `hold_timer`: how a hold begins, and what time does to it.
 *
 * A hold stops new automatic decisions and nothing else: a running plan continues to its end, because a half-finished
 * switch is worse than either outcome.
 *
 * Invariant: of overlapping holds, the one that ends last counts. So time never ends a hold that waits for a person.
 */

import { findGroup } from "../model/config.js";
import { lookup, runningPlan, workingMode } from "../model/group.js";
import { holdDueAtMs } from "../model/hold.js";
import type { CommandOf } from "../model/log/command.js";
import { planName } from "../model/plan-text.js";
import type { GroupState, State } from "../model/state.js";
import { auditEvent, type Change, refused, type Stamp, withGroup } from "./change.js";

/** The group on a hold that only a person ends. */
export function heldUntilResumed(group: GroupState, holdReason: string): GroupState {
  const held: GroupState = { ...group, mode: "hold", holdReason };
  if (group.hold === undefined) return held;
  const { untilMs: _, ...endless } = group.hold;
  return { ...held, hold: endless };
}

/** Stops automatic decisions, including a proposed one. It replaces an earlier hold, unless that one lasts longer. */
export function hold(state: State, { nowMs }: Stamp, command: CommandOf<"hold">): Change {
  const group = lookup(state.groups, command.group);
  if (group === undefined) return refused(`no group ${command.group} is configured`);
  const holdReason = command.reason === "" ? command.by : `${command.by}: ${command.reason}`;
  const { held, howLong } =
    command.forMs === undefined
      ? { held: heldUntilResumed(group, holdReason), howLong: "" }
      : heldFor(group, holdReason, nowMs, command.forMs);
  const withdrawn = group.proposal === null ? "" : "; what was proposed is withdrawn";
  const plan = runningPlan(group);
  const goesOn =
    plan === null
      ? ""
      : `; the ${planName(plan.kind)} to ${plan.to} goes on all the same: \`pointsman abort ${group.id}\` stops it`;
  return withGroup(
    state,
    { ...held, proposal: null, ...(group.takeover && { takeover: { ...group.takeover, endsHold: false } }) },
    auditEvent("hold", group.id, `${group.id} is on hold (${holdReason})${howLong}${withdrawn}${goesOn}`),
  );
}

function heldFor(
  group: GroupState,
  holdReason: string,
  nowMs: number,
  forMs: number,
): { readonly held: GroupState; readonly howLong: string } {
  const earlier = `because of an earlier hold (${group.holdReason})`;
  const earlierEndMs = group.hold?.untilMs;
  if (group.mode === "hold" && earlierEndMs === undefined)
    return {
      held: group,
      howLong: ` until \`pointsman resume ${group.id}\`, not just for ${lengthOf(forMs)}, ${earlier}`,
    };
  const untilMs = nowMs + forMs;
  if (earlierEndMs !== undefined && earlierEndMs > untilMs)
    return { held: group, howLong: ` for ${lengthOf(earlierEndMs - nowMs)}, ${earlier}` };
  return {
    held: { ...group, mode: "hold", holdReason, hold: { sinceMs: nowMs, ...group.hold, untilMs } },
    howLong: ` for ${lengthOf(forMs)}`,
  };
}

/**
 * Starts the clock of a hold without an end, reminds people of a long hold, or ends one whose time is up. Unlike
 * `resume`, that changes only the mode: nobody has looked at the failed sites or the budget.
 */
export function holdTimer(state: State, { nowMs }: Stamp, { group: id }: CommandOf<"hold_timer">): Change {
  const group = lookup(state.groups, id);
  const config = state.config === null ? undefined : findGroup(state.config, id);
  if (group?.mode !== "hold" || config === undefined) return refused(`${id} is not on hold`);
  const { hold: times, ...rest } = group;
  if (times === undefined) return withGroup(state, { ...group, hold: { sinceMs: nowMs } });
  if (nowMs < holdDueAtMs(times)) return refused(`nothing is due for the hold of ${id}`);
  if (times.untilMs !== undefined && times.untilMs <= nowMs)
    return withGroup(
      state,
      { ...rest, mode: workingMode(config), holdReason: null },
      auditEvent("resume", group.id, `the hold of ${id} has expired (${group.holdReason})`),
    );
  const hours = Math.floor((nowMs - times.sinceMs) / 3_600_000);
  const reminder = `${id} is still on hold after ${hours} h, and would not fail over (${group.holdReason}). To end the hold: pointsman resume ${id}`;
  return withGroup(
    state,
    { ...group, hold: { ...times, remindedAtMs: nowMs } },
    auditEvent("hold", group.id, reminder),
  );
}

/** "1 h 30 min". */
function lengthOf(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const parts = [
    `${Math.floor(seconds / 3600)} h`,
    `${Math.floor(seconds / 60) % 60} min`,
    `${seconds % 60} s`,
  ];
  return parts.filter((part) => !part.startsWith("0")).join(" ");
}
