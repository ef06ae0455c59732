/** Records a gap in the history and, unless a switch ended it or another host served, in the group's totals. */
import { formatGapLength, type GapCommand, type GapTotals, withoutOldGaps } from "../model/agents/gap.js";
import { lookup } from "../model/group.js";
import { movesOf } from "../model/move.js";
import type { GroupState, State } from "../model/state.js";
import { type AuditEvent, type Change, refused, type Stamp, withGroup } from "./change.js";

const DAY_MS = 86_400_000;
/** Maximum number of agents whose last gap a group remembers; agents come and go. */
const AGENTS_MAX = 64;

export function gap(state: State, stamp: Stamp, command: GapCommand): Change {
  const { agent, incarnation, number, ageMs, forMs } = command;
  const before = lookup(state.groups, command.group);
  if (before === undefined) return refused(`there is no group ${command.group}`);
  const { recordedGaps = [] } = before;
  const last = recordedGaps.find((one) => one.agent === agent);
  if (last?.incarnation === incarnation && number <= last.number)
    return refused("this gap is in the history already");
  const sinceMs = stamp.nowMs - ageMs;
  const recorded = { agent, incarnation, number, endedAtMs: sinceMs + forMs };
  const group = {
    ...before,
    recordedGaps: [...recordedGaps.filter((one) => one !== last), recorded].slice(-AGENTS_MAX),
  };
  // An agent that starts after its epoch has ended knows nothing about the time before.
  if (command.isEpochOver && command.bound === "at least") return withGroup(state, group);
  if (command.isCovered)
    return withGroup(state, group, eventOf(stamp, command, forMs, " while another host served"));
  const fencedAtMs = command.isEpochOver ? fenceAfter(group, command) : undefined;
  if (fencedAtMs === undefined) {
    const gaps = totalsWith(group.gaps, sinceMs, command);
    return withGroup(state, { ...group, gaps }, eventOf(stamp, command, forMs, ""));
  }
  if (fencedAtMs <= sinceMs) return withGroup(state, group);
  const beforeMs = Math.min(forMs, fencedAtMs - sinceMs);
  return withGroup(state, group, eventOf(stamp, command, beforeMs, " until a switch began"));
}

/** When the switch that ended the gap's epoch began its fence. Undefined: the epoch ended in another way. */
function fenceAfter(group: GroupState, { epoch }: GapCommand): number | undefined {
  const later = [...movesOf(group), group.plan].filter((move) => move !== null && move.epoch > epoch);
  return later.flatMap((move) => move?.steps.find(({ step }) => step === "fence")?.begunAtMs ?? [])[0];
}

function totalsWith(
  totals: GapTotals | undefined,
  sinceMs: number,
  { forMs, site, cause, bound }: GapCommand,
): GapTotals {
  const { count, totalMs, recent } = withoutOldGaps(totals ?? { count: 0, totalMs: 0 }, sinceMs);
  return {
    count: count + 1,
    totalMs: totalMs + forMs,
    recent: {
      count: (recent?.count ?? 0) + 1,
      longestMs: Math.max(recent?.longestMs ?? 0, forMs),
      // Cluster time stands still while no witness runs, so a gap may be older than that clock.
      sinceMs: recent?.sinceMs ?? Math.max(0, sinceMs),
      untilMs: Math.max(recent?.untilMs ?? 0, sinceMs + forMs),
      site,
      cause,
      ...(bound && { bound }),
    },
  };
}

function eventOf({ wallMs }: Stamp, command: GapCommand, forMs: number, until: string): AuditEvent {
  const { group, site, agent, epoch, ageMs, bound, cause } = command;
  const where = agent === site ? site : `${site} (agent ${agent})`;
  const length = `${bound === undefined ? "" : `${bound} `}${formatGapLength(forMs)}`;
  const message = `the gate of ${group} at ${where} was shut for ${length} from ${formatStart(wallMs, ageMs)}${until}, because ${cause}`;
  return { kind: "gap", group, epoch, step: null, message, detail: [], fields: { site } };
}

/** The time of day. The record itself has a date, so an earlier day is counted from that. */
function formatStart(wallMs: number, ageMs: number): string {
  const day = Math.floor((wallMs - ageMs) / DAY_MS);
  const seconds = (wallMs - ageMs - day * DAY_MS) / 1000;
  const time = [seconds / 3600, (seconds / 60) % 60, seconds % 60]
    .map((part) => String(Math.floor(part)).padStart(2, "0"))
    .join(":");
  const days = Math.floor(wallMs / DAY_MS) - day;
  return `${time} UTC${days === 0 ? "" : days === 1 ? " the day before" : ` ${days} days before`}`;
}
