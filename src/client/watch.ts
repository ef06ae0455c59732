/**
 * Follows the events of the cluster.
 *
 * The watch survives the loss of its witness: it keeps the position of the last record and resumes from there, at the
 * next address or the same one. Records have the same position on every witness, so none is lost or repeated. Role
 * changes, warnings and `routed` events are transient and are not replayed.
 */
import { isSafeToRetry } from "../core/model/code.js";
import { pause } from "../io/net/pause.js";
import type { Place, WatchQuery } from "../protocol/admin/requests.js";
import type { WatchMessage } from "../protocol/admin/wire.js";
import { connectAny } from "./connect.js";
import type { AdminConnection } from "./connection.js";
import { AdminError, errorOfRefusal } from "./error.js";
import type { Settings } from "./settings.js";

const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 3_000;

/** A position in the history: after record `seq` of that log index, or after all of its records. */
export interface Since {
  readonly index: number;
  readonly seq?: number | null;
}

export interface WatchOptions {
  /** Only events of this group. */
  readonly group?: string | null;
  /** Replay the audit records after this position first. Default: only new events. */
  readonly since?: Since | null;
  /** Ends the watch, without an error. */
  readonly signal?: AbortSignal;
}

/** Keeps one watch going over all addresses; throws `AdminError` when it is refused, or no address ever answered. */
export async function* watchEvents(
  { address: addresses, timeout, note, ...login }: Settings,
  { group, since }: WatchQuery,
  stop: AbortSignal = new AbortController().signal,
): AsyncGenerator<WatchMessage, void, undefined> {
  const { AdminClientError } = await import("./connection.js");
  let place = since;
  let everStarted = false;
  let failures = 0;
  let waitMs = RETRY_MIN_MS;

  for (let first = 0; !stop.aborted;) {
    const order = [...addresses.slice(first), ...addresses.slice(0, first)];
    let why: string;
    // If none can be reached, all of them count as failed.
    let failed = addresses.length;
    try {
      const connection = await connectAny(order, timeout, stop, login);
      const { address } = connection;
      failed = 1;
      first = (addresses.indexOf(address) + 1) % addresses.length;
      const stream = connection.watch({ group, since: place }, stop);
      // The consumer may never ask for another event.
      stop.addEventListener("abort", connection.close);
      try {
        if (stop.aborted) return;
        if (everStarted) note(`watching ${address} now, after ${formatPlace(place)}`);
        else if (group !== null) await checkGroup(connection, group, timeout);
        for (;;) {
          if (stop.aborted) return;
          const next = await stream.next();
          if (next.done === true) {
            if (stop.aborted) return;
            if (next.value !== null && !isSafeToRetry(next.value.code)) throw errorOfRefusal(next.value);
            why = next.value?.message ?? `${address} ended the watch`;
            break;
          }
          everStarted = true;
          failures = 0;
          waitMs = RETRY_MIN_MS;
          yield next.value;
          place = placeAfter(next.value) ?? place;
        }
      } finally {
        stop.removeEventListener("abort", connection.close);
        await stream.return(null);
        connection.close();
      }
    } catch (error) {
      if (!(error instanceof AdminClientError)) throw error;
      if (stop.aborted) return;
      why = error.message;
      failures += failed;
      if (!everStarted && failures >= addresses.length) throw new AdminError("unreachable", error.code, why);
    }
    if (stop.aborted) return;
    // One note for each address: a long outage is not reported every second.
    if (failures <= addresses.length) note(`${why}; trying again`);
    if (failures >= addresses.length) {
      await pause(waitMs, stop);
      waitMs = Math.min(waitMs * 2, RETRY_MAX_MS);
    } else if (failures === 0) {
      await pause(RETRY_MIN_MS, stop);
    }
  }
}

/** The position to resume from after this message; null: unchanged. */
function placeAfter(message: WatchMessage): Place | null {
  if (message.kind === "started") return { index: message.afterIndex, seq: message.afterSeq };
  if (message.kind === "audit") return { index: message.record.index, seq: message.record.seq };
  return null;
}

/** A watch of a group that is not configured would be silent for ever. */
async function checkGroup(connection: AdminConnection, group: string, timeoutMs: number): Promise<void> {
  const answer = await connection.request({ kind: "explain", group }, timeoutMs);
  if (answer.kind === "refused" && answer.code === "unknown_group") throw errorOfRefusal(answer);
}

function formatPlace(place: Place | null): string {
  if (place === null) return "now";
  return `#${place.index}${place.seq === null ? "" : `.${place.seq}`}`;
}
