/** A notification as text and as JSON, the same for every channel. docs/reference/events.md shows it. */
import { abridged } from "../../core/base/abridged.js";
import {
  ALL_EVENTS,
  type Alarm,
  countEvents,
  type Digest,
  type Incident,
  isCritical,
  isOutage,
  isSameIncident,
  type Notice,
  OTHER_SUBJECTS,
  OUTAGE_TEXT_MAX,
  type OwedMessage,
  RECOVERIES,
  type Severity,
  severityOf,
  severityOfNotice,
} from "../../core/model/notify.js";
import { oneLine } from "../../io/log/printable.js";
import { byImportance, inCluster, titleOf } from "./title.js";

export interface Message extends Digest, Pick<OwedMessage, "opens" | "resolves"> {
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
  /** The URL of a dashboard's first page. */
  readonly dashboard?: string | undefined;
  /** What has broken in its groups, as `status` words it when the message is sent. */
  readonly causes?: readonly Cause[];
}

export interface Cause {
  readonly code: string;
  readonly group: string;
  readonly text: string;
}

/** Room for the line that counts what was left out. Unit: bytes. */
const LAST_LINE_MAX = 400;

export function messageOf(cluster: string, receiver: string, owed: OwedMessage): Message {
  const { index, wallMs, opens = [], resolves = [] } = owed;
  const id = `${index}.${Math.round(wallMs)}.${receiver}.${cluster}`;
  return { id, cluster, receiver, wallMs, test: null, opens, resolves, ...contentOf(cluster, owed) };
}

function contentOf(cluster: string, digest: Digest): Digest & Pick<Message, "severity" | "title"> {
  const { notices, omitted } = digest;
  const severities = [
    ...notices.map(severityOfNotice),
    ...ALL_EVENTS.filter((event) => omitted[event]).map(severityOf),
  ];
  const severity = (["critical", "warning"] as const).find((one) => severities.includes(one)) ?? "info";
  return { notices, omitted, severity, title: titleOf(cluster, digest) };
}

/** The requests to a pager: one for each incident, and one for all events that no recovery will end. */
export function pagesOf(message: Message): Message[] {
  const { cluster, receiver, opens = [], resolves = [] } = message;
  if (message.test !== null || message.incident !== undefined) return [message];
  const incidentOf = (what: Incident): Incident | undefined =>
    opens.find((one) => isSameIncident(one, what)) ??
    opens.find((one) => isSameIncident(one, { event: what.event, subject: OTHER_SUBJECTS }));
  const page = (incident?: Incident): Message => {
    const fits = (what: Incident): boolean => !(what.event in RECOVERIES) && incidentOf(what) === incident;
    const unlisted = ALL_EVENTS.filter(
      (event) => message.omitted[event] && fits({ event, subject: OTHER_SUBJECTS }),
    );
    const omitted = Object.fromEntries(unlisted.map((event) => [event, message.omitted[event]]));
    const part = { ...message, ...contentOf(cluster, { notices: message.notices.filter(fits), omitted }) };
    if (incident === undefined) return part;
    const name = `${incident.event}.${incident.subject}`;
    const key = `${name}.${receiver}.${cluster}`;
    return { ...part, id: `${name}.${message.id}`, incident: { key, isOver: resolves.includes(incident) } };
  };
  const rest = page();
  return [...[...opens, ...resolves].map(page), ...(countEvents(rest) > 0 ? [rest] : [])];
}

/** The group's page if the message is about one group; else the first page. */
export function linkOf({ dashboard, notices }: Message): string | undefined {
  const [group, other] = new Set(notices.flatMap((one) => one.group ?? []));
  return dashboard && group && !other ? `${dashboard}#/groups/${encodeURIComponent(group)}` : dashboard;
}

/** The alarm of one witness, or its end. */
export function alarmMessage(cluster: string, receiver: string, witness: string, alarm: Alarm): Message {
  const { event, index, wallMs, groups, takeover, opens = [], resolves = [] } = alarm;
  const notices = (groups ?? [{ group: null, text: alarm.text }]).map(
    ({ group, ...news }): Notice => ({
      event,
      subject: group ?? witness,
      group,
      ...news,
      switch: null,
      ...(takeover && { takeover }),
      count: 1,
      firstWallMs: wallMs,
      wallMs,
    }),
  );
  const incident = { key: `no_leader.${index}.${receiver}.${cluster}`, isOver: event === "leader_back" };
  return {
    id: `${event}.${index}.${Math.round(wallMs)}.${witness}.${receiver}.${cluster}`,
    cluster,
    receiver,
    wallMs,
    ...contentOf(cluster, { notices, omitted: {} }),
    test: null,
    ...(groups === undefined ? { incident } : { opens, resolves }),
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
    title: inCluster(cluster, `test from ${witness}`),
    wallMs,
    notices: [],
    omitted: {},
    test: oneLine(`This is a test of receiver ${receiver}, requested by ${by}. Nothing has happened.`),
  };
}

/**
 * One line for each event, and the link, in at most `maxBytes` (1200 or more): outages first, then the rest in order.
 * If not all fit, the most important are kept and a line counts the others. `plain` disarms markup in quoted text.
 */
export function linesOf(
  message: Message,
  maxBytes = Number.POSITIVE_INFINITY,
  plain = (text: string): string => text,
): string[] {
  const { notices, omitted, test } = message;
  if (test !== null) return [plain(test)];
  const link = linkOf(message);
  const left = { ...omitted };
  const kept = new Map<Notice, string>();
  let room = maxBytes - LAST_LINE_MAX - (link?.length ?? 0);
  for (const notice of notices.toSorted(byImportance)) {
    let line = plain(lineOf(notice));
    // The most important event is shortened rather than left out.
    if (kept.size === 0) line = fitted(line, room - 1);
    room -= Buffer.byteLength(line) + 1;
    if (room >= 0) kept.set(notice, line);
    else left[notice.event] = (left[notice.event] ?? 0) + notice.count;
  }
  const causes = causesIn(message)
    .map(({ group, text }) => plain(`Now, for ${group}: ${oneLine(text, OUTAGE_TEXT_MAX)}.`))
    .filter((line) => {
      room -= Buffer.byteLength(line) + 1;
      return room >= 0;
    });
  const counts = ALL_EVENTS.flatMap((event) => (left[event] ? [`${left[event]} ${event}`] : []));
  const isFirst = (one: Notice): number => Number(isOutage(one) && !one.outdated);
  return [
    ...notices.toSorted((a, b) => isFirst(b) - isFirst(a)).flatMap((notice) => kept.get(notice) ?? []),
    ...causes,
    ...(counts.length === 0 ? [] : [`Not listed: ${counts.join(", ")}. See: pointsman history`]),
    ...(link === undefined ? [] : [link]),
  ];
}

/** A pager's message is divided among its incidents. */
function causesIn({ causes = [], notices }: Message): Cause[] {
  return causes.filter(({ group }) => notices.some((one) => one.group === group));
}

function fitted(line: string, maxBytes: number): string {
  let short = line;
  while (Buffer.byteLength(short) > maxBytes && short.length > 1)
    short = abridged(line, Math.floor(0.95 * short.length));
  return short;
}

function lineOf(notice: Notice): string {
  const { count, firstWallMs, wallMs, outdated, leave } = notice;
  const remarks = [
    ...(outdated ? ["no longer so"] : []),
    // A leave's text describes the present, however many events it stands for.
    ...(count === 1 || leave ? [] : [`${count} times since ${clock(firstWallMs)}`]),
  ];
  const when = clock(wallMs) + (remarks.length === 0 ? "" : ` (${remarks.join("; ")})`);
  const line = `${when}: ${oneLine(notice.text, 2 * OUTAGE_TEXT_MAX)}`;
  const advice = adviceOn(notice);
  return advice === "" ? line : `${line.replace(/\.$/, "")}.${advice}`;
}

function adviceOn(notice: Notice): string {
  const { event, group, outdated } = notice;
  if (outdated) return "";
  if (event === "proposal") return ` To approve: pointsman approve ${group} --to ${notice.switch?.to}`;
  if (!isCritical(notice)) return "";
  return ` See: pointsman ${group === null ? "status" : `explain ${group}`}`;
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
    link: linkOf(message),
    events: notices.map(({ firstWallMs, wallMs, ...notice }) => ({
      ...notice,
      severity: severityOfNotice(notice),
      firstTime: isoTime(firstWallMs),
      time: isoTime(wallMs),
    })),
    omitted,
    causes: causesIn(message),
  };
}

export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

/** With the date, as a message may come days late. */
function clock(wallMs: number): string {
  return `${isoTime(wallMs).slice(0, 19).replace("T", " ")} UTC`;
}
