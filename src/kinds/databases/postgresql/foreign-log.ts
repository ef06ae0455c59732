/**
 * Removes the timelines that a start has fetched from a shared archive, although they fork before what this server has
 * applied. They would hide its own log from the count. Patroni drops the guard of recovery.ts when it starts a server.
 */
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import type { Server } from "./server.js";
import { parseHistory } from "./wal.js";

const RECOVERED = /^Minimum recovery ending location: +(?!0\/0+$)(\w+)\/(\w+)\n.*timeline: +(\d+)/m;
const CHECKPOINT = /^Latest checkpoint location: +(\w+)\/(\w+).*?'s TimeLineID: +(\d+)/ms;

function timelineOf(name: string): number {
  return Number.parseInt(name.slice(0, 8), 16);
}

export async function removeForeignLog(server: Server, signal: AbortSignal): Promise<void> {
  const newest = (await list(server.path("pg_wal"))).findLast((name) => name.endsWith(".history"));
  if (newest === undefined) return;
  const program = await server.program("pg_controldata");
  const control = await server.shell("pg_controldata", 'exec "$1" .', [program], { signal });
  const [, high = "", low = "", own] = RECOVERED.exec(control) ?? CHECKPOINT.exec(control) ?? [];
  if (own === undefined || control.includes("WARNING"))
    throw new DatabaseError(`pg_controldata cannot read ${server.path("global/pg_control")}`);
  const applied = Number.parseInt(high + low.padStart(8, "0"), 16);
  const history = parseHistory(await server.text(`pg_wal/${newest}`), timelineOf(newest));
  const at = history.findIndex(({ timeline, end }) => timeline === Number(own) && end < applied);
  if (at < 0) return;

  await server.halt(0, signal);
  const foreign = history.slice(at + 1).map(({ timeline }) => timeline);
  const names = (await list(server.path("pg_wal"))).filter(
    (name) => /^[0-9A-F]{8}/.test(name) && foreign.includes(timelineOf(name)),
  );
  const others = names.filter((name) => name !== newest);
  // Only a primary's crash recovery gets as far as fetching segments.
  if (others.some((name) => name.length === 24)) await server.seal(true);
  await server.shell("removing another site's log", 'cd pg_wal; rm -f "$@"; sync .', [...others, newest]);
}
