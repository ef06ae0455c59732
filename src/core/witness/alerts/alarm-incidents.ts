/**
 * The incidents that one witness's own `not_served` opens at one pager, under the keys that the log uses too.
 * Without a log, the configuration's order decides which groups have their own incident, so that witnesses agree.
 */
import {
  type Alarm,
  type Incident,
  isSameIncident,
  OTHER_SUBJECTS,
  OWN_INCIDENTS_MAX,
  type ReceiverConfig,
  wantsGroup,
} from "../../model/notify.js";
import type { State } from "../../model/state.js";

export class AlarmIncidents {
  /** The subject of each group's incident. It is kept, because the configuration may change before the end. */
  private readonly subjects = new Map<string, string>();

  /** The alarm with what it opens or resolves. `open`: the groups whose earlier alarm has not been ended. */
  added(alarm: Alarm, state: State, receiver: ReceiverConfig, open: ReadonlyMap<string, unknown>): Alarm {
    const { subjects } = this;
    for (const id of subjects.keys()) if (!open.has(id)) subjects.delete(id);
    const ids = alarm.groups?.map(({ group }) => group) ?? [];
    const checked = state.config?.groups.filter(({ id, client }) => client && wantsGroup(receiver, id)) ?? [];
    const own = checked.slice(0, OWN_INCIDENTS_MAX).map(({ id }) => id);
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
