/**
 * What disks give back, and what the replicated log and its snapshots hold: of ours, and of whoever wrote it in our
 * stead.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import fc from "fast-check";
import { EpochFile } from "../../src/agent/epoch-file.js";
import { readBackup } from "../../src/client/backup-file.js";
import { AdminError } from "../../src/client/error.js";
import { crc32c } from "../../src/core/base/crc32c.js";
import { epoch, logIndex, NO_NODE, nodeId, term, witnessId } from "../../src/core/base/ids.js";
import { decodeUtf8, encodeUtf8 } from "../../src/core/base/utf8.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { decodeState, encodeState } from "../../src/core/model/log/snapshot.js";
import type { State } from "../../src/core/model/state.js";
import type { Entry } from "../../src/core/raft/types.js";
import { apply } from "../../src/core/state-machine/apply.js";
import { applyEntry } from "../../src/core/state-machine/apply-entry.js";
import { decodeEntry, encodeEntry, entryKey, hashEntry, NO_HASH } from "../../src/format/entry-codec.js";
import { type DiskIdentity, decodeIdentity, encodeIdentity } from "../../src/format/identity.js";
import { decodeMark, encodeMark, type Mark } from "../../src/format/mark.js";
import { readSnapshotBytes, SnapshotEncoder, type SnapshotHeader } from "../../src/format/snapshot-codec.js";
import { StorageError } from "../../src/format/storage-error.js";
import { NOWHERE, verifyStorage } from "../../src/format/verify-storage.js";
import { tableProblem } from "../../src/witness/storage/table-check.js";
import { config, decideCommand, group, Log } from "../core/model/fixture.js";
import { entries, entry, hardState, IDENTITY, open, readBack, snapshotAt } from "../witness/storage/disk.js";
import { anyBytes, anyText, type Change, damage, damagedJson, nested, run, someChanges } from "./damage.js";
import { reader, thrown } from "./reader.js";
import { oneRecorded } from "./recorded.js";

const isStorageError = thrown(StorageError);
const count = fc.oneof(fc.nat(100), fc.maxSafeNat());
const hash = fc.uint8Array({ minLength: 16, maxLength: 16 });

/** The next entry for a state, as its bytes; of what was recorded, one part may be something else. */
const nextEntry = fc.record({
  state: oneRecorded("states"),
  bytes: fc.oneof(
    anyBytes(oneRecorded("entries")),
    damagedJson(
      oneRecorded("entries").map((bytes) => JSON.parse(Buffer.from(bytes.subarray(1)).toString()) as unknown),
    ).map((text) => Buffer.from(`${text.startsWith("[") ? "\x02" : "\x01"}${text}`)),
  ),
});

function applyBytes({ state, bytes }: { readonly state: State; readonly bytes: Buffer }): State | null {
  const envelopes = decodeEnvelopes(bytes);
  if ("error" in envelopes) return null;
  const at = { index: logIndex(state.appliedIndex + 1), term: state.appliedTerm };
  return applyEntry(state, at, envelopes).state;
}

/** The last epoch of a group after it left the document and came back; `name` is whatever a document may call it. */
function epochAfterReturn(name: string): readonly number[] {
  const log = new Log();
  const documents = [[group({ id: "other" }), group({ id: name })], [group({ id: "other" })]] as const;
  const configure = (version: number): boolean =>
    log.push({ kind: "configure", config: config(documents[(version + 1) % 2], { version }), hash: "h" })
      .accepted;
  configure(1);
  // Before log version 1 some names were taken for others, and old logs must be read as they were written.
  log.push({ kind: "upgrade", version: 1, nodes: log.state.members.map(({ node }) => node) });
  log.push(decideCommand({ group: name, epoch: epoch(1) }));
  log.push({ kind: "close", group: name, epoch: epoch(1), status: "failed", reason: "r", hold: null });
  const before = log.state.groups[name]?.lastEpoch ?? 0;
  if (!configure(2) || !configure(3)) return [];
  return [before, log.state.groups[name]?.lastEpoch ?? 0];
}

const anyEntry: fc.Arbitrary<Entry> = fc.record({
  term: count.map(term),
  index: count.map((n) => logIndex(Math.max(1, n))),
  type: fc.constantFrom("EntryNormal", "EntryConfChange", "EntryConfChangeV2"),
  data: fc.uint8Array({ maxLength: 60 }),
});

/** With the checksum that stands at the end made right. */
function sealed(bytes: Buffer, seed = 0): Buffer {
  if (bytes.length >= 4) bytes.writeUInt32BE(crc32c(bytes.subarray(0, -4), seed), bytes.length - 4);
  return bytes;
}

const storedEntry = fc.record({
  entry: anyEntry,
  previous: hash,
  changes: someChanges(),
  isSealed: fc.boolean(),
});

function readEntry({
  entry: one,
  previous,
  changes,
  isSealed,
}: typeof storedEntry extends fc.Arbitrary<infer T> ? T : never) {
  const key = entryKey(one.index);
  const value = damage(encodeEntry(one, previous), changes);
  return decodeEntry(key, isSealed ? sealed(value, crc32c(key)) : value, previous);
}

const position = fc.record({ index: count.map(logIndex), term: count.map(term), hash });
const mark: fc.Arbitrary<Mark> = fc.record({
  diskId: fc.uuid(),
  sequence: count,
  hardState: fc.record({ term: count.map(term), vote: count.map(nodeId), commit: count.map(logIndex) }),
  base: position,
  last: position,
  recovering: fc.option(fc.record({ ackedIndex: count.map(logIndex), term: count.map(term) })),
  previousDigest: hash,
  node: count.map(nodeId),
});
const markBytes = fc
  .tuple(anyBytes(mark.map(encodeMark)), fc.boolean())
  .map(([bytes, isSealed]) => (isSealed ? sealed(bytes) : bytes));

const identity = fc.record({
  cluster: fc.string(),
  witness: fc.string(),
  diskId: fc.uuid(),
  adopted: fc.option(
    fc.record({
      node: count,
      bootstrap: fc.array(fc.string(), { maxLength: 3 }),
      founders: fc.option(fc.array(fc.string(), { maxLength: 3 })),
    }),
  ),
});
/** Text with a wrong checksum, and text with a right one that may say anything. */
const identityText = fc.oneof(
  anyText(
    identity.map((one) => encodeIdentity(one as DiskIdentity)),
    ['"format":2', '"format":3', "null", "[]"],
  ),
  damagedJson(identity.map((one) => ({ format: 2, ...one })))
    .filter(isJson)
    .map((text) => {
      const fields = JSON.parse(text) as object;
      const checksum = crc32c(Buffer.from(text)).toString(16).padStart(8, "0");
      return JSON.stringify({ ...fields, checksum });
    }),
);

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const snapshotHeader = {
  ...snapshotAt(7, 3),
  data: undefined,
  cluster: "acme",
  diskId: "d",
  origin: "taken",
};
const snapshotFile = fc
  .record({
    header: damagedJson(fc.constant(snapshotHeader)).filter(isJson),
    parts: fc.array(fc.uint8Array({ maxLength: 30 }), { maxLength: 3 }),
    changes: fc.oneof(fc.constant([]), someChanges(2)),
  })
  .map(({ header, parts, changes }) => {
    const encoder = new SnapshotEncoder();
    const first = encoder.header({ ...(JSON.parse(header) as SnapshotHeader) });
    return damage(
      Buffer.concat([first, ...parts.map((part) => encoder.part(part)), encoder.trailer()]),
      changes,
    );
  });

/** A log of ten entries in two terms, as rows with the mark that was written with them. */
const TEN = [...entries(1, 5, 1), ...entries(6, 10, 4)];
const DISK: DiskIdentity = { ...IDENTITY, diskId: "6a7e3a0c-7c5b-4a1e-9a53-0d9d0f5f2f11", adopted: null };

function rowsOf(log: readonly Entry[]): {
  readonly rows: (readonly [Uint8Array, Uint8Array])[];
  readonly last: Mark["last"];
} {
  let last: Mark["last"] = NOWHERE;
  const rows = log.map((one) => {
    const row = [entryKey(one.index), encodeEntry(one, last.hash)] as const;
    last = { index: one.index, term: one.term, hash: hashEntry(one, last.hash) };
    return row;
  });
  return { rows, last };
}

function markOf(sequence: number, log: readonly Entry[]): Mark {
  const { last } = rowsOf(log);
  return {
    diskId: DISK.diskId,
    sequence,
    hardState: hardState(4, 2, 8),
    base: NOWHERE,
    last,
    recovering: null,
    previousDigest: NO_HASH,
    node: NO_NODE,
  };
}

const damagedDisk = fc.record({
  /** How many entries LevelDB has, and of the mirror's slots. */
  log: fc.nat(12),
  slots: fc.tuple(fc.option(fc.integer({ min: 5, max: 8 })), fc.option(fc.integer({ min: 5, max: 8 }))),
  mark: fc.option(fc.integer({ min: 5, max: 9 })),
  lost: fc.array(fc.nat(11), { maxLength: 2 }),
  row: fc.tuple(fc.nat(11), someChanges(2)),
  snapshots: fc.array(
    fc.record({ index: fc.integer({ min: 1, max: 12 }), origin: fc.constantFrom("taken", "received") }),
    {
      maxLength: 2,
    },
  ),
});
type DamagedDisk = typeof damagedDisk extends fc.Arbitrary<infer T> ? T : never;

function judgeDisk({ log, slots, mark: sequence, lost, row: [at, changes], snapshots }: DamagedDisk) {
  const found = [...TEN, entry(11, 6), entry(12, 6)].slice(0, log);
  const rows = rowsOf(found).rows.map(
    ([key, value], i) => [key, i === at ? damage(value, changes) : value] as const,
  );
  const bytesOf = (n: number | null): Uint8Array | null => (n === null ? null : encodeMark(markOf(n, TEN)));
  return verifyStorage({
    identity: DISK,
    slots: [bytesOf(slots[0]), bytesOf(slots[1])],
    log: {
      identity: encodeIdentity(DISK),
      mark: bytesOf(sequence),
      rows: rows.filter((_, i) => !lost.includes(i)),
      problem: null,
    },
    logProblem: null,
    snapshots: snapshots.map(({ index, origin }) => ({
      index: logIndex(index),
      term: term(index > 5 ? 4 : 1),
      origin,
    })) as never,
  });
}

let table: Promise<Buffer> | null = null;

/** A table of LevelDB, as our storage has it written. */
async function oneTable(): Promise<Buffer> {
  const { storage } = await open("data");
  await storage.append({ hardState: hardState(1, 1, 0), entries: entries(1, 120, 1) });
  await storage.close();
  await readBack("data");
  const name = readdirSync("data/log").find((file) => file.endsWith(".ldb"));
  assert.ok(name !== undefined);
  return readFileSync(`data/log/${name}`);
}

const epochs = damagedJson(
  fc.record(
    {
      cluster: fc.constant("c"),
      agent: fc.constant("a"),
      epochs: fc.dictionary(fc.constantFrom("shop", "mail", "constructor", "__proto__", "toString"), count),
      own: fc.dictionary(fc.constantFrom("shop", "constructor"), count),
    },
    { requiredKeys: ["cluster", "agent", "epochs"] },
  ),
);

async function openEpochs(
  text: string,
): Promise<Record<string, { readonly seen: number; readonly own: number }>> {
  await writeFile("epochs.json", text);
  const { memory } = await EpochFile.open(".", { cluster: "c", agent: "a" });
  return memory;
}

/** A backup whose checksums fit, whatever its frames say. */
function backupOf(frames: readonly Uint8Array[]): Buffer {
  const parts = frames.flatMap((bytes) => {
    const head = Buffer.alloc(8);
    head.writeUInt32BE(bytes.length, 0);
    head.writeUInt32BE(crc32c(bytes), 4);
    return [head, bytes];
  });
  const body = Buffer.concat([Buffer.from("PMBACK\r\n"), ...parts]);
  const trailer = Buffer.alloc(8, 0xff);
  trailer.writeUInt32BE(frames.length - 1, 4);
  return Buffer.concat([body, trailer, createHash("sha256").update(body).digest()]);
}

const backup = fc
  .record({ state: oneRecorded("states"), at: fc.nat(3), changes: someChanges(2), after: someChanges(1) })
  .chain(({ state, at, changes, after }) => {
    const { appliedIndex: index, appliedTerm } = state;
    const header = { format: 1, cluster: "c", witness: "w", index, term: appliedTerm, wallMs: 1 };
    return damagedJson(fc.constant(header)).map((text) => {
      const frames = [Buffer.from(text), ...encodeState(state)];
      return damage(backupOf(frames.map((bytes, i) => (i === at ? damage(bytes, changes) : bytes))), after);
    });
  });

/** The parts of a state, whose first says anything in the right form. */
const stateParts = oneRecorded("states").chain((state) => {
  const [head = new Uint8Array(), ...history] = encodeState(state);
  const value: unknown = JSON.parse(Buffer.from(head.subarray(1)).toString());
  return damagedJson(fc.constant(value)).map((text) => [Buffer.from(`\x01${text}`), ...history]);
});

export const readers = [
  reader({
    name: "log entries, applied",
    inputs: nextEntry,
    call: applyBytes,
    holds: (after, { state }) => assert.ok(after === null || after.appliedIndex === state.appliedIndex + 1),
  }),
  reader({
    name: "groups that leave and come back",
    inputs: fc.oneof(
      fc.constantFrom(...Object.getOwnPropertyNames(Object.prototype)),
      fc.stringMatching(/^[a-z]{1,9}$/),
    ),
    call: epochAfterReturn,
    holds: ([before, after]) => assert.equal(after, before, "its epochs begin anew"),
  }),
  reader({
    name: "log entries on disk",
    inputs: storedEntry,
    call: readEntry,
    holds: (found, { changes, entry: one }) => {
      if (changes.length === 0) assert.ok("entry" in found && found.entry.index === one.index);
    },
  }),
  reader({
    name: "marks on disk",
    inputs: markBytes,
    call: decodeMark,
    holds: (found) => assert.ok(found === null || decodeMark(encodeMark(found)) !== null),
  }),
  reader({
    name: "identity files",
    inputs: identityText,
    call: decodeIdentity,
    holds: (found) => {
      if (typeof found === "object" && found !== null)
        assert.deepEqual(decodeIdentity(encodeIdentity(found)), found);
    },
    worst: { "lists in each other": (size) => nested(size), blanks: (size) => run(" ", size) },
  }),
  reader({ name: "snapshot files", inputs: snapshotFile, call: readSnapshotBytes }),
  reader({
    name: "damaged disks",
    inputs: damagedDisk,
    call: judgeDisk,
    refuses: isStorageError,
    holds: ({ mark: found }) =>
      assert.ok(found.hardState.term >= 4, "a lower term than the one that was promised"),
  }),
  reader({
    name: "tables of LevelDB",
    inputs: someChanges(3),
    call: async (changes: readonly Change[]) => {
      table ??= oneTable();
      return tableProblem(damage(await table, changes));
    },
    holds: (problem, changes) => {
      if (changes.length === 0) assert.equal(problem, null);
    },
  }),
  reader({
    name: "epoch files of agents",
    inputs: epochs,
    call: openEpochs,
    refuses: isStorageError,
    holds: (memory) => {
      for (const { seen, own } of Object.values(memory))
        assert.ok(Number.isSafeInteger(seen) && Number.isSafeInteger(own));
    },
    weight: 20,
  }),
  reader({
    name: "backup files",
    inputs: backup,
    call: async (bytes) => {
      await writeFile("backup", bytes);
      return readBackup("backup");
    },
    refuses: thrown(AdminError),
    weight: 20,
  }),
  reader({
    name: "states in parts",
    inputs: stateParts,
    call: decodeState,
    holds: (state) => {
      if ("error" in state) return assert.notEqual(state.error, "");
      const at = { index: logIndex(state.appliedIndex + 1), term: state.appliedTerm };
      const command = { kind: "hold", group: "none", by: "ann", reason: "r" } as const;
      apply(state, at, { atMs: 1, wallMs: 1, leader: witnessId("w-a"), request: null, command });
    },
  }),
  reader({
    name: "UTF-8",
    inputs: anyBytes(fc.string({ unit: "binary", maxLength: 40 }).map((text) => Buffer.from(text))),
    call: decodeUtf8,
    holds: (text, bytes) => {
      let expected: string | null = null;
      try {
        expected = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
      } catch {
        // It is none.
      }
      assert.equal(text, expected);
      if (text !== null) assert.ok(Buffer.from(encodeUtf8(text)).equals(bytes));
    },
    worst: {
      "four bytes a character": (size) => Buffer.from(run("😀", size)),
      "ASCII and other characters in turns": (size) => Buffer.alloc(size, "a€"),
      garbage: (size) => Buffer.alloc(size, 0xf0),
    },
    limit: 1 << 20,
  }),
];
