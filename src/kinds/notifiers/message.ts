/** A notification as text and as JSON, the same for every channel. docs/notify.md shows it. */
import { shortened } from "../../core/base/shortened.js";
import {
  ALL_EVENTS,
  type Alarm,
  type Digest,
  type Notice,
  type NotifyEvent,
  type OwedMessage,
  type Severity,
  severityOf,
} from "../../core/model/notify.js";
import { oneLine } from "../../io/log/printable.js";

export interface Message extends Digest {
  /** The same for every attempt, at every witness. */
  readonly id: string;
  readonly cluster: string;
  readonly receiver: string;
  /** The severity of its most severe event. */
  readonly severity: Severity;
  /** One line, made of names and fixed words only. */
  readonly title: string;
  /** When it was made. Unit: ms since 1970. */
  readonly wallMs: number;
  /** Not null: it is a test, and this is all its text. */
  readonly test: string | null;
  /** Present if a later message ends this one's incident, or this one ends it. All witnesses use the same `key`. */
  readonly incident?: { readonly key: string; readonly isOver: boolean };
}

const HEADINGS: Readonly<Record<NotifyEvent, string>> = {
  not_served: "NOT SERVED",
  served: "served again",
  no_leader: "NO LEADER heard",
  switch_failed: "switch FAILED",
  switch_blocked: "cannot fail over",
  proposal: "switch needs approval",
  on_hold: "on hold",
  not_ready: "not ready to fail over",
  witness_lost: "witness lost",
  credentials: "credentials need attention",
  switch_done: "switch done",
  switch_begun: "switch started",
  resumed: "resumed",
  ready: "ready again",
  witness_back: "witness back",
  leader_back: "leader heard again",
};

/** Maximum number of event kinds in a title, and of subjects for each. */
const TITLE = { events: 3, subjects: 3 } as const;
/** Unit: characters. */
const LINE_MAX = 600;
/** Room for the line that counts what was left out. Unit: characters. */
const LAST_LINE_MAX = 400;

export function messageOf(cluster: string, receiver: string, owed: OwedMessage): Message {
  const { notices, omitted, index, wallMs } = owed;
  const events = ALL_EVENTS.filter(
    (event) => omitted[event] !== undefined || notices.some((one) => one.event === event),
  );
  const headings = events.slice(0, TITLE.events).map((event) => heading(event, owed));
  return {
    id: `${index}.${Math.round(wallMs)}.${receiver}.${cluster}`,
    cluster,
    receiver,
    severity: events[0] === undefined ? "info" : severityOf(events[0]),
    title: oneLine(`${cluster}: ${[...headings, ...(events.length > TITLE.events ? ["…"] : [])].join("; ")}`),
    wallMs,
    notices,
    omitted,
    test: null,
  };
}

/** The alarm of one witness, or its end. */
export function alarmMessage(cluster: string, receiver: string, witness: string, alarm: Alarm): Message {
  const { event, index, text, wallMs } = alarm;
  const notice = {
    event,
    subject: witness,
    group: null,
    text,
    switch: null,
    count: 1,
    firstWallMs: wallMs,
    wallMs,
  };
  return {
    id: `${event}.${index}.${Math.round(wallMs)}.${witness}.${receiver}.${cluster}`,
    cluster,
    receiver,
    severity: severityOf(event),
    title: oneLine(`${cluster}: ${HEADINGS[event]} by ${witness}`),
    wallMs,
    notices: [notice],
    omitted: {},
    test: null,
    incident: { key: `no_leader.${index}.${receiver}.${cluster}`, isOver: event === "leader_back" },
  };
}

/** What `pointsman notify test` sends. `by`: who asked. */
export function testMessage(cluster: string, receiver: string, witness: string, by: string): Message {
  const wallMs = Date.now();
  return {
    id: `test.${wallMs}.${witness}.${receiver}.${cluster}`,
    cluster,
    receiver,
    severity: "info",
    title: `${cluster}: test from ${witness}`,
    wallMs,
    notices: [],
    omitted: {},
    test: oneLine(`This is a test of receiver ${receiver}, requested by ${by}. Nothing has happened.`),
  };
}

function heading(event: NotifyEvent, { notices, omitted }: Digest): string {
  const subjects = notices.flatMap((one) => (one.event === event ? [one.subject] : []));
  const more = omitted[event];
  if (more === undefined) return `${HEADINGS[event]} (${shortened(subjects, TITLE.subjects)})`;
  const named = notices.reduce((sum, one) => sum + (one.event === event ? one.count : 0), 0);
  return `${HEADINGS[event]} (${named + more} times)`;
}

/**
 * The events in order, one per line, in at most `maxChars` (1200 or more). If not all fit, the most severe are
 * kept and a last line counts the others.
 */
export function linesOf({ notices, omitted, test }: Message, maxChars = Number.POSITIVE_INFINITY): string[] {
  if (test !== null) return [test];
  const left = { ...omitted };
  const kept = new Map<Notice, string>();
  let room = maxChars - LAST_LINE_MAX;
  const rank = ({ event }: Notice): number => ALL_EVENTS.indexOf(event);
  for (const notice of notices.toSorted((a, b) => rank(a) - rank(b))) {
    const line = lineOf(notice);
    room -= line.length + 1;
    if (room >= 0) kept.set(notice, line);
    else left[notice.event] = (left[notice.event] ?? 0) + notice.count;
  }
  const counts = ALL_EVENTS.flatMap((event) => (left[event] ? [`${left[event]} ${event}`] : []));
  return [
    ...notices.flatMap((notice) => kept.get(notice) ?? []),
    ...(counts.length === 0 ? [] : [`Not listed: ${counts.join(", ")}. See: pointsman history`]),
  ];
}

function lineOf(notice: Notice): string {
  const { event, group, text, count, firstWallMs, wallMs } = notice;
  const repeats = count === 1 ? "" : ` (${count} times since ${clock(firstWallMs)})`;
  const next =
    event === "proposal"
      ? ` To approve: pointsman approve ${group} --to ${notice.switch?.to}`
      : severityOf(event) === "critical"
        ? ` See: pointsman ${group === null ? "status" : `explain ${group}`}`
        : "";
  const sentence = oneLine(`${clock(wallMs)}${repeats}: ${text}`, LINE_MAX);
  return next === "" ? sentence : `${sentence.replace(/\.$/, "")}.${next}`;
}

/** Names are stable; new ones may be added. `attempt` counts from 1. */
export function jsonOf(message: Message, witness: string, attempt: number): object {
  const { id, cluster, receiver, severity, title, notices, omitted, test } = message;
  return {
    id,
    cluster,
    receiver,
    severity,
    title,
    text: [title, ...linesOf(message)].join("\n"),
    time: isoTime(message.wallMs),
    witness,
    attempt,
    test: test !== null,
    ...(message.incident === undefined ? {} : { incident: message.incident.key }),
    events: notices.map(({ firstWallMs, wallMs, ...notice }) => ({
      ...notice,
      severity: severityOf(notice.event),
      firstTime: isoTime(firstWallMs),
      time: isoTime(wallMs),
    })),
    omitted,
  };
}

export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

/** With the date, as a message may come days late. */
function clock(wallMs: number): string {
  return `${isoTime(wallMs).slice(0, 19).replace("T", " ")} UTC`;
}
