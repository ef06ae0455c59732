/**
 * Finds out whether the disk would take the writes of a failover, since an idle cluster writes nothing.
 *
 * Reporting a full disk is itself a write to the log, so a reserve is held and released when space runs out. The
 * reserve and the test write use files that are unlinked as soon as they are open. Nothing that reads or copies the
 * directory has to know of them, and a witness that dies of a full disk leaves room for its own restart.
 */
import { randomBytes } from "node:crypto";
import { access, constants, type FileHandle, open, readdir, stat, statfs, unlink } from "node:fs/promises";
import { constants as os } from "node:os";
import { join } from "node:path";

/** Several files, so that inodes are reserved too. */
const RESERVE = { files: 8, bytesEach: 512 << 10 } as const;
const TEST_WRITE_BYTES = 4096;
/** What must be free, beyond room for a second copy of the log and the snapshots. A fault ends at twice as much. */
const HEADROOM = { bytes: 16 << 20, inodes: 32 } as const;

/** The data directory and the parts of it that are checked. */
export interface CheckedPaths {
  readonly directory: string;
  readonly identity: string;
  readonly log: string;
  readonly snapshots: string;
  readonly lock: string;
}

/** Runs `work`, which never rejects, while the log is not being written. */
export type BetweenWrites = (work: () => Promise<void>) => Promise<void>;

/** See `Storage.check`. */
export class DiskCheck {
  readonly #paths: CheckedPaths;
  readonly #reserve: FileHandle[] = [];
  /** The last check found too little room. */
  #isShort = false;
  #dataBytes = 0;
  #running: Promise<unknown> = Promise.resolve();

  constructor(paths: CheckedPaths) {
    this.#paths = paths;
  }

  /** The fault, or null. Never rejects; calls must not overlap. */
  run(betweenWrites: BetweenWrites): Promise<string | null> {
    const running = this.#check(betweenWrites).catch((thrown: unknown) =>
      faultOf(thrown, this.#paths.directory),
    );
    this.#running = running;
    return running;
  }

  /** Releases the reserve. */
  async close(): Promise<void> {
    await this.#running;
    await this.#shrinkReserve(0);
  }

  async #check(betweenWrites: BetweenWrites): Promise<string | null> {
    const { directory, identity, log, snapshots } = this.#paths;
    await access(identity);
    for (const path of [directory, log, snapshots]) await access(path, constants.W_OK);
    const shortage = (await this.#measure()) ?? (await this.#tryWrites(betweenWrites));
    this.#isShort = shortage !== null;
    if (this.#isShort) await this.#shrinkReserve(0);
    return shortage;
  }

  /** What the file system says that it is short of. */
  async #measure(): Promise<string | null> {
    const { directory, log, snapshots } = this.#paths;
    const dataBytes = (await bytesIn(log)) + (await bytesIn(snapshots));
    // The log shrinks at every compaction and grows again, which must not end a fault.
    this.#dataBytes = Math.max(dataBytes, this.#isShort ? this.#dataBytes : 0);
    const space = await statfs(directory).catch(() => null);
    if (space === null) return null;
    const factor = this.#isShort ? 2 : 1;
    // Some file systems count no blocks, or no inodes.
    if (space.blocks > 0 && space.bavail * space.bsize < this.#dataBytes + factor * HEADROOM.bytes)
      return `is almost full: free space in ${directory}`;
    if (space.files > 0 && space.ffree < factor * HEADROOM.inodes)
      return `is almost out of inodes: remove files from the file system of ${directory}`;
    return null;
  }

  /** The shortage that only a write shows, such as a quota. Throws other errors. */
  async #tryWrites(betweenWrites: BetweenWrites): Promise<string | null> {
    try {
      if (this.#reserve.length === 0) await this.#makeReserve(betweenWrites);
      const file = await this.#unlinkedFile(TEST_WRITE_BYTES);
      await file.sync().finally(() => file.close());
    } catch (thrown) {
      // By number, because Node.js 20 has no name for EDQUOT.
      const { errno } = thrown as NodeJS.ErrnoException;
      if (errno !== -os.errno.ENOSPC && errno !== -os.errno.EDQUOT) throw thrown;
      const overQuota = `is full or over quota: free space in ${this.#paths.directory}, or raise the quota`;
      return (await this.#measure()) ?? overQuota;
    }
    return null;
  }

  /** Writes twice the reserve and keeps half, which proves that the reserve does not take the last of a quota. */
  async #makeReserve(betweenWrites: BetweenWrites): Promise<void> {
    let failure: unknown = null;
    // The attempt may exhaust a quota for a moment, and a write to the log would then be fatal.
    await betweenWrites(async () => {
      try {
        while (this.#reserve.length < 2 * RESERVE.files)
          this.#reserve.push(await this.#unlinkedFile(RESERVE.bytesEach));
      } catch (thrown) {
        failure = thrown;
      }
      await this.#shrinkReserve(failure === null ? RESERVE.files : 0);
    });
    if (failure !== null) throw failure;
  }

  async #shrinkReserve(files: number): Promise<void> {
    await Promise.allSettled(this.#reserve.splice(files).map((file) => file.close()));
  }

  async #unlinkedFile(bytes: number): Promise<FileHandle> {
    // If a crash leaves the name behind, it is in the one folder whose contents mean nothing.
    const path = join(this.#paths.lock, "reserve");
    const file = await open(path, "w", 0o600);
    try {
      await unlink(path);
      // Zeros would take no space on a file system that compresses.
      await file.writeFile(randomBytes(bytes));
      return file;
    } catch (thrown) {
      await file.close();
      throw thrown;
    }
  }
}

async function bytesIn(directory: string): Promise<number> {
  // A compaction may remove a file meanwhile.
  const files = await Promise.all(
    (await readdir(directory)).map((name) => stat(join(directory, name)).catch(() => null)),
  );
  return files.reduce((sum, file) => sum + (file?.size ?? 0), 0);
}

function faultOf(thrown: unknown, directory: string): string {
  const { code } = thrown as NodeJS.ErrnoException;
  switch (code) {
    case "EROFS":
      return `is read-only: check the kernel log for disk errors, then mount ${directory} read-write`;
    case "ENOENT":
    case "ENOTDIR":
      return `has lost ${directory} or a part of it: put it back, or replace the witness with \`pointsman members replace\``;
    case "EACCES":
    case "EPERM":
      return `refuses writes: let the witness's user write to ${directory} and everything below it`;
    case "EMFILE":
    case "ENFILE":
      return "cannot be written, because too many files are open: raise the witness's limit (LimitNOFILE)";
    default:
      return `fails a test write in ${directory} (${code}): check the kernel log for disk errors`;
  }
}
