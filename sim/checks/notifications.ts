/**
 * People are notified (S7). Compares what the receivers got with the audit records:
 *
 * - Once a majority is healed, each receiver that some witness can reach gets every subscribed event exactly once.
 * - A message never changes, and is repeated only if its answer was lost, or its sender had time to report but
 *   was prevented from doing so.
 * - Messages are spaced out, and a flapping cause produces only a few.
 */

import {
  type Digest,
  isCritical,
  isOutage,
  type NotifyEvent,
  OUTAGE_RESERVE,
  REPORT_WITHIN_MS,
  type ReceiverConfig,
} from "../../src/core/model/notify.js";
import { fieldsOf } from "../../src/core/model/old-records.js";
import { isNote } from "../../src/core/model/record.js";
import type { AuditRecord, State } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { Fate, NotifyEffect } from "../world/receivers.js";
import type { World } from "../world.js";
import { isGapOutsideSwitch } from "./gaps.js";
import { Paging, RESOLVED } from "./paging.js";
import { isFinding } from "./set-aside.js";

const TOLD = "S7 PeopleAreTold";
const ONCE = "S7 ToldOnce";
const FEW = "S7 FewMessages";
/** A flap window, a claim that expires, and some rounds of attempts, by clocks that may run at half speed. */
const TOLD_WITHIN_MS = 240_000;
const WARNING = { key: "token ci", subject: "token ci", text: "token ci expires" };

/** The events that can be derived from an audit record alone. */
const RECORDS: readonly (readonly [NotifyEvent, (record: AuditRecord) => boolean])[] = [
  ["switch_begun", ({ kind, message }) => kind === "decision" && !message.startsWith("first switch ")],
  [
    "switch_done",
    ({ kind, group, message }) => kind === "plan_done" && !message.startsWith(`${group} started `),
  ],
  ["switch_failed", ({ kind }) => kind === "plan_failed" || kind === "plan_rolled_back"],
  ["data_set_aside", isFinding],
  ["gate_gap", isGapOutsideSwitch],
  ["on_hold", ({ kind }) => kind === "hold"],
  ["resumed", ({ kind }) => kind === "resume"],
  ["proposal", ({ kind, message }) => kind === "proposal" && message.includes(" waits for approval: ")],
  ["witness_lost", (record) => record.kind === "witness" && fieldsOf(record).result === "silent"],
  [
    "not_ready",
    ({ kind, group, message }) => isNote({ kind }) && message.startsWith(`${group} is not ready `),
  ],
  ["ready", ({ kind, group, message }) => isNote({ kind }) && message.startsWith(`${group} is ready `)],
];

/** Such a failover is reported as failed only during an upgrade. */
function isCalledOff({ kind, message }: AuditRecord): boolean {
  return (
    kind === "plan_rolled_back" &&
    /^failover .*(was called off|moves together with .* rolled back)/.test(message)
  );
}

const IMPLIED_BY: Partial<Record<NotifyEvent, NotifyEvent>> = {
  data_set_aside: "switch_done",
  gate_gap: "not_ready",
};

interface Sent {
  readonly receiver: ReceiverConfig;
  readonly index: number;
  readonly digest: Digest;
  /** The cluster time of its first claim; null: the first attempt was never started. */
  readonly madeAtMs: number | null;
  /** It counts against the limit on critical messages, and not against that on routine ones. */
  readonly isUrgent: boolean;
  isReceived: boolean;
  /** The last attempt whose sender was told that the receiver has the message. */
  accepted: { readonly claimedAtMs: number; readonly calm: string | null } | null;
}

export class Notifications {
  readonly #world: World;
  readonly #stormMs: number;
  readonly #sent = new Map<string, Sent>();
  readonly #paging = new Paging();
  #starts = 0;

  /** Makes a receiver unreliable during the storm, and has every witness warn about the same token halfway through. */
  constructor(world: World, stormMs: number) {
    this.#world = world;
    this.#stormMs = stormMs;
    world.receivers.unreliableUntilMs = stormMs;
    world.receivers.onAttempt = (effect, witness, fate) => this.#onAttempt(effect, witness, fate);
    world.watch({
      onStart: () => void this.#starts++,
      onState: ({ witness }) => void (witness && this.#paging.onState(witness.state)),
    });
    world.agenda.in(stormMs / 2, () => this.#warn());
  }

  /** To be called when a majority is healed. */
  finish(records: () => readonly AuditRecord[]): void {
    const world = this.#world;
    const receivers = (world.options.config.notify ?? []).filter(({ id }) => id !== "gone");
    this.#warn();
    // A witness that stays cut off may keep causing events, so only those up to now must be delivered.
    const due = records();
    const untilMs = world.agenda.nowMs + TOLD_WITHIN_MS;
    for (;;) {
      const [untold] = receivers.flatMap((receiver) => this.#compare(receiver, due, (a, b) => a < b));
      const state = this.#newest();
      const open = state && this.#paging.unresolved(state);
      if (untold === undefined && open === undefined) break;
      if (world.agenda.nowMs > untilMs)
        throw new Violation(
          untold ? TOLD : RESOLVED,
          `${untold ?? `${open} stays open`}; ${JSON.stringify(state?.notifications)}`,
        );
      world.run(250);
    }
    const [twice] = receivers.flatMap((receiver) => this.#compare(receiver, records(), (a, b) => a > b));
    if (twice !== undefined) throw new Violation(ONCE, twice);
  }

  #warn(): void {
    for (const process of this.#world.processes)
      this.#world.input(process, process.incarnation, { kind: "credentials", warnings: [WARNING] });
  }

  #newest(): State | undefined {
    const states = this.#world.processes.flatMap(({ witness }) => witness?.state ?? []);
    return states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
  }

  /** One line for each kind of event that the receiver got the wrong number of times. */
  #compare(
    { id, events, groups }: ReceiverConfig,
    records: readonly AuditRecord[],
    isWrong: (told: number, happened: number) => boolean,
  ): string[] {
    const got = [...this.#sent.values()].filter(
      ({ receiver, isReceived }) => receiver.id === id && isReceived,
    );
    const wanted = records.filter(({ group }) => group === null || groups.length === 0 || group === "shop");
    const counts = RECORDS.map(([event, fits]) => [event, wanted.filter(fits).length] as const);
    return [...counts, ["credentials", 1] as const].flatMap(([event, count]) => {
      let told = 0;
      for (const { digest } of got) {
        told += digest.omitted[event] ?? 0;
        for (const notice of digest.notices) if (notice.event === event) told += notice.count;
      }
      const least = count - (event === "switch_failed" ? wanted.filter(isCalledOff).length : 0);
      const happened = events.includes(IMPLIED_BY[event] ?? event)
        ? Math.min(count, Math.max(least, told))
        : 0;
      return isWrong(told, happened) ? [`${id} was notified of ${event} ${told} times, not ${happened}`] : [];
    });
  }

  #onAttempt(effect: NotifyEffect, witness: string, fate: Fate): void {
    const { receiver, message } = effect;
    const state = this.#world.processes.find(({ id }) => id === witness)?.witness?.state;
    this.#paging.onAttempt(effect);
    const name = `message ${message.index} to ${receiver.id}`;
    const digest = { notices: message.notices, omitted: message.omitted };
    const sent = this.#sent.get(name) ?? {
      receiver,
      index: message.index,
      digest,
      madeAtMs: message.attempts === 1 ? message.sinceMs : null,
      isUrgent: message.notices.some(isCritical) || isPromptEnd(effect, state),
      isReceived: false,
      accepted: null,
    };
    if (!this.#sent.has(name)) this.#checkDistance(sent);
    this.#sent.set(name, sent);
    if (JSON.stringify(sent.digest) !== JSON.stringify(digest))
      throw new Violation(ONCE, `${name} has changed`);
    const { accepted } = sent;
    const calm = this.#calm();
    if (accepted !== null) {
      // By cluster time, since the clocks of the witnesses may run at any speed.
      const apartMs = Math.abs(message.sinceMs - accepted.claimedAtMs);
      if (apartMs < REPORT_WITHIN_MS || (calm !== null && calm === accepted.calm))
        throw new Violation(ONCE, `${witness} sends ${name} again, by a claim ${apartMs} ms from the last`);
    }
    if (fate === "accepted") sent.accepted = { claimedAtMs: message.sinceMs, calm };
    if (sent.isReceived || (fate !== "accepted" && fate !== "unanswered")) return;
    sent.isReceived = true;
    this.#paging.onReceived(effect);
  }

  /**
   * Null while something may keep a witness from reporting; else a text that stays the same as long as no witness is
   * restarted or replaced.
   */
  #calm(): string | null {
    const { agenda, network, processes } = this.#world;
    const isCalm = processes.every(
      (one) =>
        one.witness !== null &&
        !one.paused &&
        one.stuck === null &&
        one.disksLost === 0 &&
        processes.every((other) => one === other || network.isSound(one.id, other.id)),
    );
    return isCalm && agenda.nowMs > this.#stormMs
      ? JSON.stringify([this.#starts, this.#newest()?.members])
      : null;
  }

  #checkDistance(next: Sent): void {
    const { receiver, madeAtMs, digest, isUrgent } = next;
    if (madeAtMs === null) return;
    const earlier = [...this.#sent.values()].filter(
      (one) => one.receiver.id === receiver.id && one.index < next.index && one.isUrgent === isUrgent,
    );
    const within = (ms: number): Sent[] =>
      earlier.filter((one) => one.madeAtMs !== null && madeAtMs - one.madeAtMs < ms);
    // The gaps in a burst are 2, 4, 8 and 16 times the gathering time. Four critical messages may come on top.
    const burst = within(30 * receiver.gatherMs).length;
    const reserve = digest.notices.some(isOutage) ? OUTAGE_RESERVE : 0;
    if (isUrgent ? burst >= 8 + reserve : within(2 * receiver.gatherMs).length > 0 || burst >= 4)
      throw new Violation(FEW, `message ${next.index} to ${receiver.id} follows the others too soon`);
    const witness = onlyWitnessOf(digest);
    // Three changes in each of two adjacent windows.
    const same = within(receiver.flapWindowMs).filter((one) => onlyWitnessOf(one.digest) === witness);
    if (witness !== null && same.length > 6)
      throw new Violation(
        FEW,
        `${receiver.id} gets ${same.length + 1} messages about ${witness} in one window`,
      );
  }
}

/** Whether the message only ends outages, and has not taken a routine message's turn. */
function isPromptEnd(
  { receiver, message: { notices, sinceMs } }: NotifyEffect,
  state: State | undefined,
): boolean {
  const pace = state?.notifications?.outboxes.find((one) => one.receiver === receiver.id)?.pace;
  return notices.length > 0 && notices.every(({ event }) => event === "served") && pace?.lastAtMs !== sinceMs;
}

/** The witness, if the message is only about its loss and return; otherwise null. */
function onlyWitnessOf({ notices }: Digest): string | null {
  const subject = notices[0]?.subject ?? null;
  return notices.every((one) => one.event.startsWith("witness_") && one.subject === subject) ? subject : null;
}
