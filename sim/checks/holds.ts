/**
 * A hold ends by itself if, and only if, every hold since the last resume asked for that and has had its time. The
 * expiry does none of the other things that a resume does. Deadlines are worked out from what the clients asked for.
 */
import type { AuditRecord, GroupState, State } from "../../src/core/model/state.js";
import type { Clients } from "../clients.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "S5 HoldEndsOnTime";
/** Longer than a transfer of leadership, or the confirmation after a pause, keeps a leader from writing. */
const LATE_TICKS_MAX = 200;

export function isExpiry({ kind, message }: Pick<AuditRecord, "kind" | "message">): boolean {
  return kind === "resume" && message.startsWith("the hold of ");
}

export function watchHolds(world: World, clients: Clients): void {
  /** By group on hold: the cluster time at which it should end; infinite if it waits for a person. */
  const ends = new Map<string, number>();
  /** By leadership: the ticks on which it has left an expired hold alone. */
  const lateTicks = new WeakMap<object, number>();
  let newest: State | null = null;

  const onRecord = (record: AuditRecord): void => {
    const { group, kind, message, atMs } = record;
    if (group === null) return;
    if (isExpiry(record) && atMs < (ends.get(group) ?? Number.POSITIVE_INFINITY))
      throw new Violation(NAME, `at ${atMs} ${message}, but it should last until ${ends.get(group)}`);
    if (kind === "resume") ends.delete(group);
    if (kind !== "hold" || message.startsWith(`${group} is still on hold`)) return;
    const asked = clients.asked.find(({ name }) => message.startsWith(`${group} is on hold (${name}`));
    ends.set(group, Math.max(ends.get(group) ?? 0, atMs + (asked?.wish.holdMs ?? Number.POSITIVE_INFINITY)));
  };

  const onTick = ({ id, witness }: Process): void => {
    const context = witness?.context;
    if (context?.isReady !== true || context.state.appliedIndex !== newest?.appliedIndex) return;
    const [late] =
      [...ends].find(
        ([group, endMs]) => endMs < context.moment.nowMs && !context.isProposed(`hold ${group}`),
      ) ?? [];
    const ticks = late === undefined ? 0 : (lateTicks.get(context.role) ?? 0) + 1;
    lateTicks.set(context.role, ticks);
    if (ticks > LATE_TICKS_MAX)
      throw new Violation(NAME, `${id} leads, and does not end the hold of ${late}`);
  };

  world.watch({
    onInput: (process, { kind }) => {
      if (kind === "tick" && ends.size > 0) onTick(process);
    },
    onState: ({ witness }) => {
      const [before, state] = [newest, witness?.state];
      const seenIndex = before?.appliedIndex ?? 0;
      if (state === undefined || state.appliedIndex <= seenIndex) return;
      newest = state;
      const records = state.history.slice(state.history.findLastIndex(({ index }) => index <= seenIndex) + 1);
      for (const record of records) onRecord(record);
      if (!records.every(isExpiry)) return;
      for (const { group, message } of records) {
        const [was, is] = [before, state].map((one) => leftToPeople(one?.groups[group ?? ""]));
        if (was !== is) throw new Violation(NAME, `${message}, and that changed ${was} to ${is}`);
      }
    },
  });
}

function leftToPeople(group: GroupState | undefined): string {
  return JSON.stringify([group?.failedSites, group?.automaticAtMs, group?.ticket.unconfirmed]);
}
