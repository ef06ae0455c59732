/**
 * Moves scheduled events with the primary.
 *
 * Replication suspends every event that it creates or alters, whether that is enabled at the source or not. So a
 * replica's agent keeps the source's statuses in a file, and applies them after a promotion.
 */
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { replaceFile } from "../../../io/files.js";
import { listed } from "../differences.js";
import { nullIfMissing } from "../directory.js";
import { missingGrants } from "./proof.js";
import type { Server } from "./server.js";
import { codeOf, quote, type Row, type Session } from "./session.js";

const FILE = "events.json";
const EVENTS = `SET time_zone = '+00:00'; SELECT event_schema db, event_name name, definer definer, status status,
  last_altered altered, character_set_client charset, collation_connection collation,
  CONVERT_TZ(execute_at, time_zone, '+00:00') <= NOW() isPast FROM information_schema.events ORDER BY db, name`;

type Event = Readonly<
  Record<"db" | "name" | "definer" | "status" | "altered" | "charset" | "collation" | "isPast", string>
>;

async function readEvents(session: Session, signal: AbortSignal): Promise<Event[]> {
  return ((await session.run(EVENTS, signal))[1] ?? []) as Event[];
}

function isSuspended({ status }: Event): boolean {
  return status.endsWith("SIDE_DISABLED");
}

/** A replica has the source's time of the last change, so a status from before that change does not apply. */
function keyOf({ db, name, altered }: Event): string {
  return JSON.stringify([db, name, altered]);
}

/** ALTER EVENT must be sent in the event's character set, or the server would misread its body from then on. */
function canAlter({ db, name, definer, charset }: Event): boolean {
  return charset.startsWith("utf8") || /^[ -~]*$/.test(db + name + definer);
}

async function statusesAt(session: Session, signal: AbortSignal): Promise<Row> {
  return Object.fromEntries((await readEvents(session, signal)).map((event) => [keyOf(event), event.status]));
}

async function storedStatuses({ place }: Server): Promise<Row> {
  const json = await readFile(join(place.stateDir, FILE), "utf8").catch(nullIfMissing);
  try {
    return { ...JSON.parse(json ?? "{}") };
  } catch {
    // A replica writes the file again, and a primary's check names the events.
    return {};
  }
}

/** For a replica: the source's statuses, if they differ from the stored ones. */
export async function changedStatuses(
  server: Server,
  own: Session,
  source: SiteId,
  signal: AbortSignal,
): Promise<Row | null> {
  const keys = (await readEvents(own, signal)).filter(isSuspended).map(keyOf);
  if (keys.length === 0) return null;
  const stored = await storedStatuses(server);
  const current = await server.remote(source, (session) => statusesAt(session, signal));
  if (keys.every((key) => current[key] === undefined || current[key] === stored[key])) return null;
  return Object.fromEntries(keys.map((key) => [key, current[key] ?? stored[key]]));
}

export async function storeStatuses({ place }: Server, statuses: Row): Promise<string> {
  await mkdir(place.stateDir, { recursive: true, mode: 0o700 });
  await replaceFile(join(place.stateDir, FILE), JSON.stringify(statuses));
  return "it is recorded which events the primary runs";
}

/** The event with its former status; null if a person must decide, as for a one-time event that may have run. */
function withStatus(event: Event, statuses: Row): Event | null {
  const status = statuses[keyOf(event)];
  const isCertain = status === "DISABLED" || (status === "ENABLED" && event.isPast !== "1");
  return isCertain && canAlter(event) ? { ...event, status } : null;
}

/** For a primary: its suspended events, with the statuses that they had at the `former` one. */
export async function eventsToResume(
  server: Server,
  own: Session,
  former: SiteId | undefined,
  signal: AbortSignal,
): Promise<Event[]> {
  const events = (await readEvents(own, signal)).filter(isSuspended);
  if (events.length === 0) return [];
  const resumable = (statuses: Row): Event[] => events.flatMap((event) => withStatus(event, statuses) ?? []);
  const known = resumable(await storedStatuses(server));
  if (known.length > 0 || former === undefined) return known;
  // Events without a stored status were changed just before the move, so the former primary is asked.
  return resumable(await server.remote(former, (session) => statusesAt(session, signal)).catch(() => ({})));
}

/** The statement is logged, which suspends the event at the old primary. */
export async function resumeEvent(server: Server, event: Event, signal: AbortSignal): Promise<string> {
  const { db, name, status } = event;
  await alter(server, event, status === "ENABLED" ? "ENABLE" : "DISABLE", signal);
  return `event ${db}.${name} is ${status.toLowerCase()}, as at the old primary`;
}

/** A copy brings events that are enabled, and replication does not say when a one-time event has run. */
export async function overdueEvents(server: Server, signal: AbortSignal): Promise<Event[]> {
  // A server whose table of events is damaged runs none.
  const events = await readEvents(server.sql, signal).catch((error: Error): Event[] => {
    if (codeOf(error) === "ER_EVENTS_DB_ERROR") return [];
    throw error;
  });
  return events.filter((event) => event.status === "ENABLED" && event.isPast === "1" && canAlter(event));
}

export function suspendEvent(server: Server, event: Event, signal: AbortSignal): Promise<void> {
  return alter(server, event, `DISABLE ON ${server.config.kind === "mysql" ? "REPLICA" : "SLAVE"}`, signal);
}

async function alter(server: Server, event: Event, change: string, signal: AbortSignal): Promise<void> {
  const { db, name, definer, charset, collation } = event;
  const at = definer.lastIndexOf("@");
  // A role has no host.
  const account = [definer.slice(0, at), definer.slice(at + 1)].filter(Boolean).map(quote).join("@");
  const target = [db, name].map((part) => `\`${part.replaceAll("`", "``")}\``).join(".");
  const session = server.session();
  try {
    await session.run(
      `SET character_set_client = ${quote(charset)}, collation_connection = ${quote(collation)}`,
      signal,
    );
    await session.run(`ALTER DEFINER = ${account} EVENT ${target} ${change}`, signal);
  } finally {
    session.end();
  }
}

function namesOf(events: readonly Event[]): string {
  return listed(events.map(({ db, name }) => `${db}.${name}`));
}

/** Names the events that did not move with this primary. */
export async function strandedEvents(server: Server, own: Session, signal: AbortSignal): Promise<string[]> {
  const stored = await storedStatuses(server);
  const events = (await readEvents(own, signal)).filter(
    (one) => isSuspended(one) && !withStatus(one, stored),
  );
  if (events.length === 0) return [];
  return [
    `some events did not move with the primary: run \`ALTER DEFINER = ... EVENT ... ENABLE\` (or DISABLE) for ${namesOf(events)}`,
  ];
}

/** Names the events that would stop after a move to this replica. */
export async function immovableEvents(
  server: Server,
  own: Session,
  source: Session,
  signal: AbortSignal,
): Promise<string[]> {
  const events = (await readEvents(own, signal)).filter(isSuspended);
  if (events.length === 0) return [];
  const stop = "would stop after a move to this site";
  if ((await missingGrants(source, ["EVENT"], signal)) !== "")
    return [
      `events (${namesOf(events)}) ${stop}: on the primary, \`GRANT EVENT ON *.*\` to ${server.config.user}`,
    ];
  const statuses = await statusesAt(source, signal);
  const odd = events.filter((event) => !canAlter(event) || statuses[keyOf(event)] === undefined);
  return odd.length === 0
    ? []
    : [`events (${namesOf(odd)}) ${stop}: create them again on the primary, in UTF-8`];
}
