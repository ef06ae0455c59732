/**
 * The durable log of one witness: entries, hard state, snapshots, and the proof that none of it was lost.
 *
 * LevelDB holds the log, and is not trusted: one flipped bit makes it open without an error, shorter and with an older
 * vote (measured, docs/internals/decisions.md, "The disk"). So every entry carries a checksum and the hash of its
 * predecessor, and a mark of all that was acknowledged is stored both in LevelDB and in a mirror next to it.
 * `openStorage` compares them and has one of three outcomes: everything is there; something acknowledged is missing
 * (`recovering`: do not vote, do not acknowledge); or it throws, for a directory that must not be used. The proof is in
 * verify-storage.ts. A snapshot replaces the log before its base, in a file of its own (snapshot-files.ts); nothing is
 * cut before it is durable.
 *
 *   identity.json   cluster, witness, disk, node id    mirror.a, mirror.b   the newest mark, alternating
 *   log/            LevelDB                            lock/                held while a process uses the directory
 *   snapshots/      <index>-<term>.snap, the newest two
 *   log.damaged/, snapshots/damaged.snap    the last ones replaced, kept for inspection; may be removed
 */
import { randomUUID } from "node:crypto";
import { readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { type LogIndex, logIndex, NO_NODE, term } from "../../core/base/ids.js";
import type { Adopted, StateSnapshot } from "../../core/witness/contract.js";
import { encodeEntry, entryKey, HASH_LENGTH } from "../../format/entry-codec.js";
import {
  checkIdentity,
  type DiskIdentity,
  decodeIdentity,
  encodeIdentity,
  FORMAT,
  type StorageIdentity,
} from "../../format/identity.js";
import { decodeMark, encodeMark, type Position } from "../../format/mark.js";
import { type StartupState, startupStateFrom } from "../../format/startup-state.js";
import { StorageError, storageError } from "../../format/storage-error.js";
import {
  NOWHERE,
  type Slot,
  type Verification,
  type VerifiedLog,
  verifyStorage,
} from "../../format/verify-storage.js";
import { ensureDirectory, exists, replaceFile, syncDirectory } from "../../io/files.js";
import { type AppendWrite, BatchWriter, type WriterStats } from "./batch-writer.js";
import { DiskCheck } from "./disk-check.js";
import { LogStore, lockDirectory, type OpenedLog, openExisting } from "./log-store.js";
import { Mirror, readSlots } from "./mark-files.js";
import { SnapshotFiles } from "./snapshot-files.js";

/** The directory and its owner. */
export interface OpenOptions {
  /** Created if only its last path component is missing. */
  readonly directory: string;
  readonly identity: StorageIdentity;
}

/** See `WriterStats`. */
export type StorageStats = WriterStats;

/** The open storage. */
export interface Storage {
  /**
   * Makes a write durable; resolves, in the order of the calls, when it is. `entries` are contiguous and overwrite
   * everything from the first one's index onwards. A `snapshot` is one that was received: it replaces the whole log,
   * and `entries` follow it; after a crash the log is the old one or the new one. One write is in flight; writes
   * submitted meanwhile are grouped into the next. Errors: a `StorageError` is final, every later append is refused
   * with it; an `InvariantError` is a bug in the caller.
   */
  append(write: AppendWrite): Promise<void>;
  /**
   * Makes `snapshot`, which was taken of this log, durable, then discards the entries before `keepFrom`. Resolves with
   * the resulting base index. Appends continue meanwhile; a second compaction waits for the first. If a received
   * snapshot has superseded this one, nothing changes, and if the log already begins at `keepFrom` or later, nothing is
   * cut. Errors as for `append`. Invariant: `keepFrom <= snapshot.index + 1`.
   */
  compact(snapshot: StateSnapshot, keepFrom: LogIndex): Promise<LogIndex>;
  /**
   * Makes this disk's Raft identity durable, before any later append. Repeating it changes nothing. A higher node id
   * means that the disk was re-added under that id; a lower one is a bug in the caller.
   */
  adopt(adopted: Adopted): Promise<void>;
  /**
   * Tests whether the disk would take the writes of a failover. Null if so; else a phrase that follows "its disk ",
   * and stays the same while the fault lasts. The first call sets the reserve aside (disk-check.ts). Never rejects, but
   * waits for as long as the disk stalls. Calls must not overlap.
   */
  check(): Promise<string | null>;
  readonly stats: StorageStats;
  /** Finishes the submitted appends, then closes the files and releases the lock. */
  close(): Promise<void>;
}

interface Paths {
  readonly directory: string;
  readonly identity: string;
  readonly log: string;
  readonly newLog: string;
  readonly damagedLog: string;
  readonly lock: string;
  readonly snapshots: string;
  readonly slots: readonly [string, string];
}

/**
 * Opens, or creates, the storage in a directory. Throws a `StorageError` for a directory that must not be
 * used.
 */
export async function openStorage(
  options: OpenOptions,
): Promise<{ readonly storage: Storage; readonly restored: StartupState }> {
  const paths = pathsIn(options.directory);
  await ensureDirectory(paths.directory);
  const lock = await lockDirectory(paths.lock);
  const open: { close(): Promise<void> }[] = [lock];
  try {
    let identity = await readIdentity(paths.identity);
    const renamed = identity === null ? null : await releaseUnused(paths, identity, options.identity);
    if (renamed !== null) identity = null;
    const fresh = identity === null;
    if (identity === null) identity = await create(paths, options.identity);
    checkIdentity(identity, options.identity, paths.directory);

    // Before LevelDB opens: a draft of a snapshot may be what fills the disk.
    const { files: snapshots, notices: repairs } = await SnapshotFiles.open(paths.snapshots, identity);
    const slots = await readSlots(paths.slots);
    const found = await openExisting(paths.log);
    if (found.kind === "open") open.push(found.store);
    const verification = verifyStorage({
      identity,
      slots,
      log: found.kind === "open" ? found.raw : null,
      logProblem: found.kind === "open" ? null : found.reason,
      snapshots: snapshots.places,
    });
    const snapshot = verification.snapshot === null ? null : await snapshots.read(verification.snapshot);
    const store = await takeStore(paths, identity, found, verification);
    open.push(store);
    const mirror = await Mirror.open(paths.slots);
    open.push(mirror);
    await mirror.writeBoth(encodeMark(verification.mark), verification.newest);
    // A snapshot that is ahead of the log, or diverges from it, was received and never installed; now it is no longer
    // needed.
    const from = verification.snapshot?.index ?? 0;
    await snapshots.retain((place) => place.index <= from);

    const notices = renamed === null ? repairs : [renamed, ...repairs];
    const owner = identity;
    const writeAdopted = (adopted: Adopted): Promise<void> =>
      replaceFile(paths.identity, encodeIdentity({ ...owner, adopted })).catch((thrown: unknown) => {
        throw storageError(thrown, "write the identity file", paths.identity);
      });
    const restored = startupStateFrom(verification, { snapshot, adopted: identity.adopted, fresh, notices });
    const disk = new DiskCheck(paths);
    const storage = new BatchWriter(
      { directory: paths.directory, store, mirror, snapshots, disk, writeAdopted, lock },
      verification.mark,
      verification.log,
      { commit: restored.hardState.commit, adopted: identity.adopted },
    );
    return { storage, restored };
  } catch (thrown) {
    // Keep the original error; anything that cannot be closed is released when the process exits.
    for (const part of open.reverse()) await part.close().catch(() => undefined);
    throw storageError(thrown, "open the storage", paths.directory);
  }
}

function pathsIn(directory: string): Paths {
  const at = (name: string): string => join(directory, name);
  return {
    directory,
    identity: at("identity.json"),
    log: at("log"),
    newLog: at("log.new"),
    damagedLog: at("log.damaged"),
    lock: at("lock"),
    snapshots: at("snapshots"),
    slots: [at("mirror.a"), at("mirror.b")],
  };
}

/** Makes a new storage with a new disk id, in a directory without an identity file. That file comes last. */
async function create(paths: Paths, wanted: StorageIdentity): Promise<DiskIdentity> {
  await refuseUsed(paths);
  await rm(paths.log, { recursive: true, force: true });
  const identity: DiskIdentity = {
    cluster: wanted.cluster,
    witness: wanted.witness,
    diskId: randomUUID(),
    adopted: null,
  };
  const mark = encodeMark({
    diskId: identity.diskId,
    sequence: 0,
    hardState: { term: term(0), vote: NO_NODE, commit: logIndex(0) },
    base: NOWHERE,
    last: NOWHERE,
    recovering: null,
    previousDigest: new Uint8Array(HASH_LENGTH),
    node: NO_NODE,
  });
  await buildLog(paths.log, identity, mark, NOWHERE, { entries: [], hashes: [] });
  const mirror = await Mirror.open(paths.slots);
  try {
    const first: Slot = 0;
    await mirror.writeBoth(mark, first);
  } finally {
    await mirror.close();
  }
  await syncDirectory(paths.directory);
  await replaceFile(paths.identity, encodeIdentity(identity));
  return identity;
}

/**
 * Releases a directory that was assigned to another witness or cluster by mistake and never took part: one start under
 * a wrong name must not ruin it. Returns a notice for the operator, or null if nothing was done.
 *
 * The directory is treated as empty, and gets a new disk id. No promise is lost: a disk votes and writes only after its
 * identity file records its Raft identity (`adopted`), and both mirror slots show that nothing was ever written.
 */
async function releaseUnused(
  paths: Paths,
  found: DiskIdentity,
  wanted: StorageIdentity,
): Promise<string | null> {
  if (found.cluster === wanted.cluster && found.witness === wanted.witness) return null;
  if (found.adopted !== null) return null;
  const marks = (await readSlots(paths.slots)).map((bytes) => (bytes === null ? null : decodeMark(bytes)));
  if (!marks.every((mark) => mark?.sequence === 0 && mark.diskId === found.diskId)) return null;
  if ((await evidenceOfUse(paths)) !== null) return null;
  await rm(paths.identity);
  // Before anything of the new disk is written beside it.
  await syncDirectory(paths.directory);
  return (
    `${paths.directory} was made for witness "${found.witness}" of cluster "${found.cluster}", which never used it ` +
    `as a member; from now on the directory belongs to "${wanted.witness}" of "${wanted.cluster}"`
  );
}

/**
 * Refuses a directory that was in use before: the identity file was lost, and a new one would turn a witness
 * that voted into one that never did.
 */
async function refuseUsed(paths: Paths): Promise<void> {
  const trace = await evidenceOfUse(paths);
  if (trace === null) return;
  throw new StorageError(
    "STORAGE_CORRUPT",
    `${paths.directory} has ${trace} but no identity.json: restore that file from a copy, or remove the whole directory and ` +
      "run `pointsman members replace` for this witness",
  );
}

/** Evidence that a witness has written here, or null. An interrupted creation leaves write 0 at most. */
async function evidenceOfUse(paths: Paths): Promise<string | null> {
  for (const bytes of await readSlots(paths.slots)) {
    const mark = bytes === null ? null : decodeMark(bytes);
    if (mark !== null && mark.sequence > 0) return `the mirror of write ${mark.sequence}`;
  }
  if (await SnapshotFiles.areIn(paths.snapshots)) return "snapshots";
  if (!(await exists(join(paths.log, "CURRENT")))) return null;
  const found = await openExisting(paths.log);
  if (found.kind === "unusable") return `a LevelDB that does not open (${found.reason})`;
  await found.store.close();
  const mark = found.raw.mark === null ? null : decodeMark(found.raw.mark);
  return found.raw.rows.length > 0 || (mark?.sequence ?? 0) > 0 ? "a log" : null;
}

/** The LevelDB to use: the existing one or, for a recovery, a replacement built from the verified entries. */
async function takeStore(
  paths: Paths,
  identity: DiskIdentity,
  found: OpenedLog,
  verification: Verification,
): Promise<LogStore> {
  await rm(paths.newLog, { recursive: true, force: true });
  if (found.kind === "open") {
    if (verification.kind === "sound") return found.store;
    await found.store.close();
  }
  // A new LevelDB, not a repaired one: a damaged table would wait for the next compaction, and fail there.
  const { mark, log } = verification;
  await buildLog(paths.newLog, identity, encodeMark(mark), mark.base, log);
  await rm(paths.damagedLog, { recursive: true, force: true });
  if (await exists(paths.log)) await rename(paths.log, paths.damagedLog);
  await rename(paths.newLog, paths.log);
  await syncDirectory(paths.directory);
  return await LogStore.open(paths.log, false);
}

async function buildLog(
  directory: string,
  identity: DiskIdentity,
  mark: Uint8Array,
  base: Position,
  log: VerifiedLog,
): Promise<void> {
  const store = await LogStore.open(directory, true);
  try {
    const changes = log.entries.map((entry, i) => ({
      kind: "put" as const,
      key: entryKey(entry.index),
      value: encodeEntry(entry, log.hashes[i - 1] ?? base.hash),
    }));
    await store.write(changes, mark, encodeIdentity(identity));
  } finally {
    await store.close();
  }
}

/** The identity file at `path`, or null if there is none. Throws if it is damaged or has a newer format. */
async function readIdentity(path: string): Promise<DiskIdentity | null> {
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (thrown) {
    if ((thrown as { code?: unknown }).code === "ENOENT") return null;
    throw storageError(thrown, "read the identity file", path);
  }
  const identity = decodeIdentity(text);
  if (identity === null) {
    throw new StorageError(
      "STORAGE_CORRUPT",
      `the identity file ${path} is damaged: restore it from a copy, or remove the whole data directory and run ` +
        "`pointsman members replace` for this witness",
    );
  }
  if (typeof identity === "number") {
    throw new StorageError(
      "STORAGE_NEWER_FORMAT",
      `${path} has format ${identity}, but this release reads up to format ${FORMAT}: run the newer release that wrote it`,
    );
  }
  return identity;
}
