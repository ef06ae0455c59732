/** Everything that a witness sends to people: the log's notifications, and its own alarms while it has no leader. */
import type { Alarm, AlarmResult } from "../../model/notify.js";
import { ClientStatuses } from "../status/client-status.js";
import type { Observer } from "../views/observer.js";
import type { WitnessContext } from "../witness-context.js";
import { ClientAlarm } from "./client-alarm.js";
import { LeaderAlarm } from "./leader-alarm.js";
import { Notifier } from "./notifier.js";

export class Alerts {
  readonly notifier: Notifier;
  readonly leaderAlarm: LeaderAlarm;
  /** Whether each group is served. This only informs people: no switch depends on it. */
  readonly clientStatuses: ClientStatuses;
  readonly #clientAlarm: ClientAlarm;

  constructor(context: WitnessContext, observer: Observer) {
    this.leaderAlarm = new LeaderAlarm(context);
    this.clientStatuses = new ClientStatuses(context, observer);
    this.#clientAlarm = new ClientAlarm(context, this.clientStatuses);
    this.notifier = new Notifier(context, (receiver, notice) => this.#clientAlarm.hasTold(receiver, notice));
  }

  onTick(gapMs: number, leaderContactAgeMs: number | null): void {
    this.notifier.onTick();
    this.leaderAlarm.onTick(gapMs, leaderContactAgeMs);
    this.clientStatuses.onTick(this.leaderAlarm.silentMs);
    this.#clientAlarm.onTick(this.leaderAlarm);
  }

  onAlarmed(alarm: Alarm, result: AlarmResult): void {
    if (alarm.groups === undefined) this.leaderAlarm.onResult(result);
    else this.#clientAlarm.onResult(result);
  }

  /** On the leader: logs which groups are served, and the progress of notifications. */
  propose(): void {
    this.clientStatuses.propose();
    this.notifier.propose();
  }
}
