/**
 * Proves from the binary log that transactions have changed no data. Whatever it does not recognise counts as a change.
 * It reads the files itself, because the server would send every event before the wanted ones, with all their text.
 */
import { stat } from "node:fs/promises";
import { readPart } from "../directory.js";
import type { Surplus } from "./dialect.js";
import { count, type Range } from "./gtids.js";

/** Types of events. */
const [QUERY, FORMAT, XID, MYSQL_GTID, TAGGED_GTID, MARIADB_GTID] = [2, 15, 16, 33, 42, 162];
/** Stop, rotate, the format, and lists of GTIDs and checkpoints. */
const BOOKKEEPING = [3, 4, FORMAT, 35, 161, 163];
/** Offsets in an event. */
const [TYPE, SERVER_ID, LENGTH, BODY] = [4, 5, 9, 19];
const [MAGIC_BYTES, CHECKSUM_BYTES, CHUNK_BYTES] = [4, 4, 2 ** 18];

/** The server runs a comment that begins with `!` or `M!`. */
const COMMENT = /^\s*\/\*(?!M?!).*?\*\//s;
/** Without `TABLE`, MariaDB's ANALYZE runs any statement. */
const HARMLESS =
  /^(FLUSH\s|(ANALYZE|OPTIMIZE)\s+TABLES?[\s`]|(BEGIN|COMMIT|DROP VIEW IF EXISTS mysql\.pointsman_test_write)$)/i;

export function isHarmless(statement: string): boolean {
  return HARMLESS.test(statement.replace(COMMENT, "").trim());
}

/** Whether the files hold each of the transactions to its end, written under one of `serverIds` and harmless. */
export async function areHarmless(
  { ranges, files }: Surplus,
  serverIds: readonly number[],
  signal: AbortSignal,
): Promise<boolean> {
  const proven = new Set<string>();
  let current: string | null = null;
  let checksumBytes = 0;
  for await (const events of eventsOf(files, signal))
    for (const event of events) {
      const type = event.readUInt8(TYPE);
      if (type === FORMAT) checksumBytes = event.at(-CHECKSUM_BYTES - 1) === 0 ? 0 : CHECKSUM_BYTES;
      if (type === TAGGED_GTID) current = null;
      else if (type === MYSQL_GTID || type === MARIADB_GTID) {
        const [stream, number] = gtidOf(event);
        const isWanted = ranges.some(
          (one) => one.first <= number && number <= one.last && one.stream.replaceAll("-", "") === stream,
        );
        current = isWanted ? `${stream} ${number}` : null;
      } else if (current !== null && !BOOKKEEPING.includes(type)) {
        const statement = statementOf(event.subarray(0, event.length - checksumBytes));
        if (!isHarmless(statement) || !serverIds.includes(event.readUInt32LE(SERVER_ID))) return false;
        if (statement !== "BEGIN") proven.add(current);
      }
    }
  // MariaDB's numbers can have gaps: it skips that of a transaction which the applier is just committing.
  const isWhole = ({ stream, last }: Range): boolean =>
    /^\d+$/.test(stream) && proven.has(`${stream} ${last}`);
  return proven.size === count(ranges) || ranges.every(isWhole);
}

function gtidOf(event: Buffer): [stream: string, number: number] {
  return event[TYPE] === MARIADB_GTID
    ? [`${event.readUInt32LE(BODY + 8)}`, Number(event.readBigUInt64LE(BODY))]
    : [event.toString("hex", BODY + 1, BODY + 17), Number(event.readBigUInt64LE(BODY + 17))];
}

/** The statement of a query or a commit; empty for any other event, such as one with rows. */
function statementOf(event: Buffer): string {
  if (event[TYPE] !== QUERY) return event[TYPE] === XID ? "COMMIT" : "";
  const [schemaBytes, statusBytes] = [event.readUInt8(BODY + 8) + 1, event.readUInt16LE(BODY + 11)];
  return event.toString("latin1", BODY + 13 + statusBytes + schemaBytes);
}

/** A chunk's events at a time. One that is longer than a chunk is cut. */
async function* eventsOf(files: readonly string[], signal: AbortSignal): AsyncGenerator<Buffer[]> {
  for (const file of files) {
    const { size } = await stat(file);
    for (let offset = MAGIC_BYTES; offset + BODY <= size;) {
      signal.throwIfAborted();
      const chunk = await readPart(file, offset, Math.min(CHUNK_BYTES, size - offset));
      if (chunk === null) throw new Error(`${file} is gone`);
      const events: Buffer[] = [];
      let at = 0;
      while (at + BODY <= chunk.length) {
        const length = chunk.readUInt32LE(at + LENGTH);
        if (length < BODY || offset + at + length > size) throw new Error(`${file} is damaged`);
        if (at > 0 && at + length > chunk.length) break;
        events.push(chunk.subarray(at, at + length));
        at += length;
      }
      offset += at;
      yield events;
    }
  }
}
