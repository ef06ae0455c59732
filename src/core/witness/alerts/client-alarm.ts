/**
 * Tells people that groups are not served while the log cannot, and later that they are. Like the alarm about the
 * leader itself, it is kept in memory only. For each receiver, one attempt runs at a time and covers many groups.
 */
import { lookup } from "../../model/group.js";
import {
  type Alarm,
  type AlarmResult,
  CRITICAL_PACE,
  type Incident,
  isPager,
  isSameIncident,
  type Notice,
  OTHER_SUBJECTS,
  OWN_INCIDENTS_MAX,
  type ReceiverConfig,
  retryPauseMs,
  wantsClientEvents,
  wantsGroup,
} from "../../model/notify.js";
import type { State } from "../../model/state.js";
import type { ClientStatuses } from "../status/client-status.js";
import type { WitnessContext } from "../witness-context.js";
import { dashboardUrl } from "./notifier.js";

/** Groups that fail within this time share a message. Unit: ms. */
const LOOK_EVERY_MS = 2000;
const GROUPS_MAX = 200;

/** The alarm state that this process has reported to one receiver. */
interface DeliveryState {
  /** The groups whose alarm may have arrived, and whose end has not. True: the alarm is known to stand there. */
  readonly open: Map<string, boolean>;
  /** By group: when its last alarm was tried. */
  readonly raisedAtMonoMs: Map<string, number>;
  /** By group: when its last alarm ended, if the receiver has heard that. Unit: ms since 1970. */
  readonly endedAtWallMs: Map<string, number>;
  readonly incidents: AlarmIncidents;
  /** When a whole burst of messages is allowed again. */
  refilledAtMonoMs: number;
  /** The attempt that is running, or has failed. */
  last: { readonly alarm: Alarm; readonly attempt: number; retryAtMonoMs: number | null } | null;
}

export class ClientAlarm {
  readonly #context: WitnessContext;
  readonly #statuses: Pick<ClientStatuses, "of" | "unservedHere">;
  readonly #deliveries = new Map<string, DeliveryState>();
  #lookedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: WitnessContext, statuses: Pick<ClientStatuses, "of" | "unservedHere">) {
    this.#context = context;
    this.#statuses = statuses;
  }

  /** A witness that was removed raises no alarm. */
  onTick(self: { readonly isMember: boolean }): void {
    const { state, monoMs } = this.#context;
    if (state.config?.notify === undefined || monoMs - this.#lookedAtMonoMs < LOOK_EVERY_MS) return;
    this.#lookedAtMonoMs = monoMs;
    const ids = self.isMember ? this.#statuses.unservedHere() : [];
    const unserved = new Map(ids.map((id) => [id, monoMs - (this.#statuses.of(id)?.forMs ?? 0)]));
    for (const receiver of state.config.notify) this.#serve(state.config.cluster, receiver, unserved);
  }

  onResult({ receiver, isAccepted }: AlarmResult): void {
    const deliveries = this.#deliveries.get(receiver);
    if (deliveries?.last == null) return;
    const { alarm, attempt } = deliveries.last;
    deliveries.last.retryAtMonoMs = this.#context.monoMs + retryPauseMs({ attempts: attempt - 1 }, 1);
    if (!isAccepted) return;
    deliveries.last = null;
    for (const { group } of alarm.groups ?? []) {
      if (alarm.event === "served") deliveries.open.delete(group);
      else deliveries.open.set(group, true);
      if (alarm.event === "served") deliveries.endedAtWallMs.set(group, alarm.wallMs);
    }
  }

  /** Whether the log's notice only repeats an alarm. Outside a takeover, `not_served` adds that a majority agrees. */
  hasTold(receiver: string, { event, subject, takeover, wallMs }: Notice): boolean {
    if (event !== "served" && !(event === "not_served" && takeover)) return false;
    const deliveries = this.#deliveries.get(receiver);
    const sending = deliveries?.last?.alarm;
    const isEnding = sending?.event === "served" && sending.groups?.some(({ group }) => group === subject);
    const endedAtWallMs = isEnding ? sending.wallMs : deliveries?.endedAtWallMs.get(subject);
    const hasEnded = wallMs <= (endedAtWallMs ?? Number.NEGATIVE_INFINITY);
    // An alarm that stands there will be ended by this witness too.
    return hasEnded || deliveries?.open.get(subject) === true;
  }

  /** `unserved`: by group, when its outage began. */
  #serve(cluster: string, receiver: ReceiverConfig, unserved: ReadonlyMap<string, number>): void {
    const context = this.#context;
    const deliveries: DeliveryState = this.#deliveries.get(receiver.id) ?? {
      open: new Map(),
      raisedAtMonoMs: new Map(),
      endedAtWallMs: new Map(),
      incidents: new AlarmIncidents(),
      refilledAtMonoMs: 0,
      last: null,
    };
    this.#deliveries.set(receiver.id, deliveries);
    const { open, raisedAtMonoMs, last } = deliveries;
    if (last?.retryAtMonoMs === null) return;
    // Another witness may have reported the end of the earlier outage, before this one could.
    for (const [id, sinceMonoMs] of unserved)
      if (open.has(id) && sinceMonoMs > (raisedAtMonoMs.get(id) ?? sinceMonoMs)) open.set(id, false);
    const raised = [...unserved.keys()].filter((id) => open.get(id) !== true && wants(receiver, id));
    // The log would not open an incident again that it believes to be open.
    const logged = context.state.notifications?.outboxes.find((one) => one.receiver === receiver.id)?.open;
    const isOver = (id: string): boolean =>
      this.#isServed(id) &&
      !(isPager(receiver) && logged?.some(({ event, subject }) => event === "not_served" && subject === id));
    const event = raised.length > 0 ? "not_served" : "served";
    const ids = (raised.length > 0 ? raised : [...open.keys()].filter(isOver)).slice(0, GROUPS_MAX);
    if (ids.length === 0) return;
    const isRepeat =
      last?.alarm.event === event && last.alarm.groups?.map(({ group }) => group).join() === ids.join();
    if (isRepeat && context.monoMs < last.retryAtMonoMs) return;
    if (!isRepeat) {
      const { burst, gapMs } = CRITICAL_PACE;
      if (context.monoMs < deliveries.refilledAtMonoMs - (burst - 1) * gapMs) return;
      deliveries.refilledAtMonoMs = Math.max(context.monoMs, deliveries.refilledAtMonoMs) + gapMs;
    }
    const next = isRepeat
      ? { alarm: last.alarm, attempt: last.attempt + 1 }
      : {
          alarm: deliveries.incidents.added(this.#alarmOf(event, ids), context.state, receiver, open),
          attempt: 1,
        };
    for (const id of ids) open.set(id, false);
    for (const id of raised.length > 0 ? ids : []) raisedAtMonoMs.set(id, context.monoMs);
    deliveries.last = { ...next, retryAtMonoMs: null };
    context.emit({ kind: "alarm", cluster, receiver, ...next, dashboard: dashboardUrl(context) });
  }

  /** An outage that the log has too ends there first, so that `hasTold` knows the log's notice for a repeat. */
  #isServed(id: string): boolean {
    const status = this.#statuses.of(id);
    if (status === undefined) return true;
    const isLogged = !status.isLocal && lookup(this.#context.state.groups, id)?.notServed !== undefined;
    return status.state === "served" && !isLogged;
  }

  #alarmOf(event: "not_served" | "served", ids: readonly string[]): Alarm {
    const { self, state, wallMs } = this.#context;
    const claim = event === "served" ? "is served" : `is NOT SERVED, as seen from ${self}`;
    const groups = ids.map((group) => {
      const message = this.#statuses.of(group)?.message;
      return message === undefined
        ? { group, text: `${group} is no longer configured`, cause: "unchecked" as const }
        : { group, text: `${group} ${claim}: ${message}` };
    });
    return { event, index: state.appliedIndex, groups, text: groups[0]?.text ?? "", wallMs };
  }
}

function wants(receiver: ReceiverConfig, group: string): boolean {
  return wantsClientEvents(receiver) && wantsGroup(receiver, group);
}

/**
 * The incidents that one witness's own `not_served` opens at one pager, under the keys that the log uses too.
 * Without a log, the configuration's order decides which groups have their own incident, so that witnesses agree.
 */
export class AlarmIncidents {
  /** The subject of each group's incident. It is kept, because the configuration may change before the end. */
  readonly #subjects = new Map<string, string>();

  /** The alarm with what it opens or resolves. `open`: the groups whose earlier alarm has not been ended. */
  added(alarm: Alarm, state: State, receiver: ReceiverConfig, open: ReadonlyMap<string, unknown>): Alarm {
    const subjects = this.#subjects;
    for (const id of subjects.keys()) if (!open.has(id)) subjects.delete(id);
    const ids = alarm.groups?.map(({ group }) => group) ?? [];
    const wanted = state.config?.groups.filter(({ id }) => wantsGroup(receiver, id)) ?? [];
    const own = wanted.slice(0, OWN_INCIDENTS_MAX).map(({ id }) => id);
    for (const id of ids) if (!subjects.has(id)) subjects.set(id, own.includes(id) ? id : OTHER_SUBJECTS);
    const incidentsOf = (groups: readonly string[]): Incident[] =>
      [...new Set(groups.flatMap((id) => subjects.get(id) ?? []))].map((subject) => ({
        event: "not_served",
        subject,
      }));
    if (alarm.event === "not_served") return { ...alarm, opens: incidentsOf(ids) };
    // The log may have other groups in the shared incident, and then resolves it itself.
    const logged = state.notifications?.outboxes.find((one) => one.receiver === receiver.id)?.open ?? [];
    const lasting = [
      ...logged.filter(({ subject }) => subject === OTHER_SUBJECTS),
      ...incidentsOf([...open.keys()].filter((id) => !ids.includes(id))),
    ];
    return {
      ...alarm,
      resolves: incidentsOf(ids).filter((one) => !lasting.some((other) => isSameIncident(one, other))),
    };
  }
}
