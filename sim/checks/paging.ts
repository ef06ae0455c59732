/**
 * What is urgent goes first, and what is over is resolved (S7), once the log has the version for it:
 *
 * - A failover or a failed switch can be sent within a second, whatever routine messages are owed.
 * - An outage does not wait for the message in flight, if that is about anything else.
 * - A receiver that asks for a pause gets it.
 * - A pager's incident is resolved when its condition has ended, and not before.
 */
import {
  claimableAtMs,
  type Incident,
  isCritical,
  type Outbox,
  type ReceiverConfig,
} from "../../src/core/model/notify.js";
import type { State } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import { type NotifyEffect, RETRY_AFTER_MS } from "../world/receivers.js";

const FIRST = "S7 CriticalGoesFirst";
export const RESOLVED = "S7 IncidentsEnd";

export class Paging {
  /** The incidents that the pager has open, by event and subject. */
  readonly #open = new Map<string, Incident>();
  /** By attempt: the cluster time of its claim. */
  readonly #claimedAtMs = new Map<string, number>();
  #newestIndex = 0;

  onState(state: State): void {
    const { config, notifications, clusterTimeMs, appliedIndex } = state;
    if (appliedIndex <= this.#newestIndex) return;
    this.#newestIndex = appliedIndex;
    if (config === null) return;
    for (const receiver of config.notify ?? []) {
      const outbox = notifications?.outboxes.find((one) => one.receiver === receiver.id);
      if (outbox === undefined) continue;
      const { notices, message, pause, refilledAtMs = 0 } = outbox;
      const early = message?.index === appliedIndex && message.resolves?.find((one) => lasts(state, one));
      // Another command of the same entry may have brought the condition back.
      if (early && !notices.some(({ event }) => event === early.event))
        throw new Violation(RESOLVED, `${early.event} of ${early.subject} is resolved while it lasts`);
      checkOutage(outbox, receiver, config.witnesses.length);
      const urgent = notices.find((one) => one.switch?.epoch != null && isCritical(one));
      const isInOrder =
        message?.notices.some((one) => isCritical(one) || one.event === "served") ||
        (message?.claim && message.resolves?.some(({ event }) => isCritical({ event, switch: null })));
      if (urgent === undefined || isInOrder) continue;
      const dueMs = Math.max(
        clusterTimeMs + 1000,
        refilledAtMs - 45_000,
        pause ? pause.sinceMs + pause.forMs : 0,
      );
      const lateMs = (claimableAtMs(outbox, receiver, config.witnesses.length) ?? Infinity) - dueMs;
      if (lateMs > 0)
        throw new Violation(FIRST, `${urgent.event} for ${receiver.id} waits ${lateMs} ms too long`);
    }
  }

  onAttempt({ receiver, message }: NotifyEffect): void {
    const { index, attempts, sinceMs, error } = message;
    const name = `message ${index} to ${receiver.id}`;
    const apartMs = sinceMs - (this.#claimedAtMs.get(`${name} ${attempts - 1}`) ?? -Infinity);
    if (error?.endsWith("throttled") && apartMs < RETRY_AFTER_MS)
      throw new Violation("S7 FewMessages", `${name} is repeated after ${apartMs} ms, despite Retry-After`);
    this.#claimedAtMs.set(`${name} ${attempts}`, sinceMs);
  }

  /** The message has reached its receiver for the first time. */
  onReceived({ message }: NotifyEffect): void {
    for (const one of message.opens ?? []) this.#open.set(`${one.event} of ${one.subject}`, one);
    for (const one of message.resolves ?? []) this.#open.delete(`${one.event} of ${one.subject}`);
  }

  /** An incident that the pager has open although its condition has ended, and does not flap. */
  unresolved(state: State): string | undefined {
    const causes = state.notifications?.outboxes.flatMap((one) => (one.open ? one.causes : [])) ?? [];
    const flaps = ({ subject }: Incident): boolean =>
      causes.some(({ cause, count }) => count > 3 && cause.endsWith(` ${subject}`));
    return [...this.#open].find(([, one]) => lasts(state, one) === false && !flaps(one))?.[0];
  }
}

function checkOutage(outbox: Outbox, receiver: ReceiverConfig, witnesses: number): void {
  const { outageAtMs, message, overtaken, pause, refilledAtMs = 0 } = outbox;
  const isInOrder =
    message?.resolves?.length || message?.notices.some(({ event }) => event.endsWith("served"));
  if (outageAtMs === undefined || overtaken !== undefined || isInOrder) return;
  const dueMs = Math.max(outageAtMs, refilledAtMs - 75_000, pause ? pause.sinceMs + pause.forMs : 0);
  const lateMs = (claimableAtMs(outbox, receiver, witnesses) ?? Infinity) - dueMs;
  if (lateMs > 0) throw new Violation(FIRST, `not_served for ${receiver.id} waits ${lateMs} ms too long`);
}

/** Undefined: this checker does not know the condition. */
function lasts({ witnesses, groups }: State, { event, subject }: Incident): boolean | undefined {
  if (subject === "*") return undefined;
  if (event === "witness_lost") return witnesses[subject]?.stale === true;
  return event === "on_hold" ? groups[subject]?.mode === "hold" : undefined;
}
