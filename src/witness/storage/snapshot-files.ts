/**
 * The snapshots of one witness, one file each: `snapshots/<index>-<term>.snap`.
 *
 * A file gets its final name only when it is complete and durable (draft, sync, rename, directory sync), so a crash
 * leaves either the complete file or a draft that the next start removes. Only then may the log be truncated behind it;
 * the writer ensures that. A state can take 50 MB, so it is encoded and written in parts, with appends and ticks
 * running between them. It is synced every few MB, so that an append's sync does not wait for all of it.
 *
 * The newest two are kept: if the newest is corrupted, the previous one works as long as the log reaches back to it.
 * verify-storage.ts decides which one to use; this module verifies every byte of every file at startup.
 */
import { open, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { LogIndex } from "../../core/base/ids.js";
import { decodeState, encodeState } from "../../core/model/log/snapshot.js";
import type { StateSnapshot } from "../../core/witness/contract.js";
import type { Place } from "../../format/mark.js";
import {
  type Origin,
  type ReadSnapshot,
  readSnapshotBytes,
  SnapshotEncoder,
  type SnapshotHeader,
} from "../../format/snapshot-codec.js";
import { StorageError, storageError } from "../../format/storage-error.js";
import type { SnapshotPlace } from "../../format/verify-storage.js";
import { ensureDirectory, exists, readBytes, syncDirectory } from "../../io/files.js";

/** How many snapshots are kept. At least two: see the header. */
const KEEP = 2;
/** How much is written between two syncs. Unit: bytes. */
const SYNC_BYTES = 4 << 20;
const NAME = /^\d+-\d+\.snap$/;
const DRAFT = ".new";
/** The last file that was found damaged, kept for inspection. */
const DAMAGED = "damaged.snap";

/** The files' owner; a file from another cluster or disk is not used. */
export interface SnapshotOwner {
  readonly cluster: string;
  readonly diskId: string;
}

/** The snapshot files of one data directory. */
export class SnapshotFiles {
  readonly #directory: string;
  readonly #owner: SnapshotOwner;
  /** Files known to be intact, newest first. */
  #places: readonly SnapshotPlace[] = [];
  /** The write that is under way; the next one waits for it. */
  #writing: Promise<unknown> = Promise.resolve();

  private constructor(directory: string, owner: SnapshotOwner) {
    this.#directory = directory;
    this.#owner = owner;
  }

  /**
   * Opens the directory, creates it if it is missing, removes drafts and verifies every file. A damaged one
   * is put aside and named in `notices`.
   */
  static async open(
    directory: string,
    owner: SnapshotOwner,
  ): Promise<{ readonly files: SnapshotFiles; readonly notices: readonly string[] }> {
    const files = new SnapshotFiles(directory, owner);
    await ensureDirectory(directory);
    try {
      return { files, notices: await files.#verifyAll() };
    } catch (thrown) {
      throw storageError(thrown, "read the snapshots", directory);
    }
  }

  /** True if there are snapshots in `directory`, intact or not. */
  static async areIn(directory: string): Promise<boolean> {
    if (!(await exists(directory))) return false;
    return (await readdir(directory)).some((name) => NAME.test(name));
  }

  /** The log positions of the intact files, newest first. */
  get places(): readonly SnapshotPlace[] {
    return this.#places;
  }

  /**
   * Makes `snapshot` durable as a file, unless one exists for its position. Writes run one at a time. `isWanted` is
   * called between parts, and the file is abandoned if it returns false. Returns whether the snapshot is durable.
   */
  write(snapshot: StateSnapshot, origin: Origin, isWanted: () => boolean = () => true): Promise<boolean> {
    const written = this.#writing.then(async () => {
      if (this.#places.some((each) => isSame(each, snapshot))) return true;
      return await this.#write(snapshot, origin, isWanted);
    });
    this.#writing = written.catch(() => undefined);
    return written;
  }

  /** The snapshot at `place`, which is one of `places`. */
  async read(place: Place): Promise<StateSnapshot> {
    const path = this.#pathOf(place);
    const read = await readSnapshot(path);
    if (read.kind !== "whole") throw storageError(new Error("it changed while it was read"), "read", path);
    const data = decodeState(read.parts);
    if ("error" in data) {
      throw new StorageError(
        "STORAGE_NEWER_FORMAT",
        `this release cannot read the snapshot ${path} (${data.error}): run the release that wrote it`,
      );
    }
    const { index, term, confState } = read.header;
    return { index, term, confState, data };
  }

  /**
   * Removes all but the newest `KEEP`, and never the only one that a log beginning after `base` can start
   * from.
   */
  async prune(base: LogIndex): Promise<void> {
    const kept = this.#places.slice(0, KEEP);
    if (base > 0 && !kept.some((place) => place.index >= base)) return;
    await this.retain((place) => kept.some((each) => isSame(each, place)));
  }

  /** Removes the files whose position is not wanted. A removal that a power cut undoes does no harm. */
  async retain(isWanted: (place: Place) => boolean): Promise<void> {
    for (const place of this.#places.filter((each) => !isWanted(each))) {
      const path = this.#pathOf(place);
      await rm(path, { force: true }).catch((thrown: unknown) => {
        throw storageError(thrown, "remove an old snapshot", path);
      });
      this.#places = this.#places.filter((each) => each !== place);
    }
  }

  async #write(snapshot: StateSnapshot, origin: Origin, isWanted: () => boolean): Promise<boolean> {
    const path = this.#pathOf(snapshot);
    const draft = `${path}${DRAFT}`;
    try {
      if (!(await this.#writeDraft(draft, snapshot, origin, isWanted))) {
        await rm(draft);
        return false;
      }
      await rename(draft, path);
      await syncDirectory(this.#directory);
    } catch (thrown) {
      // On a full disk, a partial snapshot would take up space that is needed.
      await rm(draft, { force: true }).catch(() => undefined);
      throw storageError(thrown, "write a snapshot", path);
    }
    const place: SnapshotPlace = { index: snapshot.index, term: snapshot.term, origin };
    this.#places = [...this.#places, place].sort(newestFirst);
    return true;
  }

  async #writeDraft(
    draft: string,
    snapshot: StateSnapshot,
    origin: Origin,
    isWanted: () => boolean,
  ): Promise<boolean> {
    const encoder = new SnapshotEncoder();
    const handle = await open(draft, "w", 0o600);
    try {
      let [at, unsynced] = [0, 0];
      const write = async (bytes: Uint8Array): Promise<void> => {
        for (let done = 0; done < bytes.length;) {
          done += (await handle.write(bytes, done, bytes.length - done, at + done)).bytesWritten;
        }
        at += bytes.length;
        unsynced += bytes.length;
        if (unsynced < SYNC_BYTES) return;
        await handle.datasync();
        unsynced = 0;
      };
      const { index, term, confState } = snapshot;
      await write(encoder.header({ ...this.#owner, index, term, confState, origin }));
      for (const part of encodeState(snapshot.data)) {
        if (!isWanted()) return false;
        await write(encoder.part(part));
      }
      await write(encoder.trailer());
      await handle.sync();
      return true;
    } finally {
      await handle.close();
    }
  }

  async #verifyAll(): Promise<readonly string[]> {
    const notices: string[] = [];
    const places: SnapshotPlace[] = [];
    for (const name of (await readdir(this.#directory)).sort()) {
      const path = join(this.#directory, name);
      if (name.endsWith(DRAFT)) await rm(path, { force: true });
      if (!NAME.test(name)) continue;
      const header = await this.#verify(path);
      if (typeof header !== "string" && name === nameOf(header)) {
        places.push({ index: header.index, term: header.term, origin: header.origin });
        continue;
      }
      const problem = typeof header === "string" ? header : `it is the snapshot ${nameOf(header)}`;
      notices.push(`the snapshot ${path} cannot be used: ${problem}`);
      await rename(path, join(this.#directory, DAMAGED));
    }
    await syncDirectory(this.#directory);
    this.#places = places.sort(newestFirst);
    return notices;
  }

  /** The header of an intact file that belongs to this disk, or what is wrong with the file. */
  async #verify(path: string): Promise<SnapshotHeader | string> {
    const read = await readSnapshot(path);
    if (read.kind === "damaged") return `it is damaged (${read.problem})`;
    if (read.kind === "newer") {
      throw new StorageError(
        "STORAGE_NEWER_FORMAT",
        `the snapshot ${path} has format ${read.format}, which this release cannot read: run the newer release that wrote it`,
      );
    }
    const { header } = read;
    if (header.cluster !== this.#owner.cluster) return `it belongs to cluster "${header.cluster}"`;
    if (header.diskId !== this.#owner.diskId) return `it belongs to disk ${header.diskId}`;
    return header;
  }

  #pathOf(place: Place): string {
    return join(this.#directory, nameOf(place));
  }
}

function nameOf(place: Place): string {
  return `${place.index}-${place.term}.snap`;
}

function isSame(a: Place, b: Place): boolean {
  return a.index === b.index && a.term === b.term;
}

function newestFirst(a: Place, b: Place): number {
  return b.index - a.index || b.term - a.term;
}

async function readSnapshot(path: string): Promise<ReadSnapshot> {
  try {
    return readSnapshotBytes(await readBytes(path));
  } catch (thrown) {
    // An unreadable sector may be readable after the next start, so its contents are not discarded.
    throw storageError(thrown, "read a snapshot", path);
  }
}
