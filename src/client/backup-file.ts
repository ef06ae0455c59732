/**
 * The backup file format: self-describing, and rejected unless intact.
 *
 *   file      magic:8 frame(header) frame(part)* trailer
 *   frame     length:4 crc:4 bytes:length       CRC-32C of the bytes
 *   trailer   ffffffff:4 parts:4 sha256:32      of everything before the trailer
 *
 * The header is JSON, and the parts are those of core/model/log/snapshot.ts. The header names their format, so that an
 * older release can report that it cannot read them. The file is written under a temporary name and renamed once it is
 * fully on disk, so the final name never refers to a partial backup.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { type FileHandle, open, readFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { crc32c } from "../core/base/crc32c.js";
import { amount, count, shape, text } from "../core/model/log/shape.js";
import { decodeState, NEWEST_FORMAT } from "../core/model/log/snapshot.js";
import type { State } from "../core/model/state.js";
import { AdminError } from "./error.js";

/** A backup's metadata. */
export interface BackupHeader {
  readonly cluster: string;
  /** The witness that it was taken from. */
  readonly witness: string;
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
}

const MAGIC = Buffer.from("PMBACK\r\n");
const FRAME_HEAD = 8;
const TRAILER_MARK = 0xffff_ffff;
const TRAILER_LENGTH = 40;

/** Writes one backup file. */
export class BackupWriter {
  readonly #path: string;
  readonly #draft: string;
  readonly #file: FileHandle;
  readonly #hash = createHash("sha256");
  #parts = 0;
  size = 0;

  private constructor(path: string, draft: string, file: FileHandle) {
    this.#path = path;
    this.#draft = draft;
    this.#file = file;
  }

  /**
   * Starts a file whose parts have the given format (their first byte). With `force`, an existing file of that name is
   * replaced at the end.
   */
  static async begin(
    path: string,
    force: boolean,
    header: BackupHeader,
    format: number,
  ): Promise<BackupWriter> {
    if (!force && existsSync(path)) {
      throw new AdminError(
        "refused",
        "backup_exists",
        `${path} exists: give another file with --out, or replace it with --force`,
      );
    }
    const draft = `${path}.${process.pid}.part`;
    const file = await open(draft, "wx", 0o600).catch((error: Error) => {
      throw new AdminError("refused", "backup_unwritable", `cannot write ${draft}: ${error.message}`);
    });
    const writer = new BackupWriter(path, draft, file);
    try {
      await writer.#write(MAGIC);
      await writer.#frame(Buffer.from(JSON.stringify({ format, ...header })));
    } catch (error) {
      await writer.abandon();
      throw error;
    }
    return writer;
  }

  async part(bytes: Uint8Array): Promise<void> {
    this.#parts += 1;
    await this.#frame(bytes);
  }

  /** Finishes and renames the file; returns its digest in hexadecimal. */
  async end(): Promise<string> {
    const digest = this.#hash.digest();
    const trailer = Buffer.alloc(FRAME_HEAD);
    trailer.writeUInt32BE(TRAILER_MARK, 0);
    trailer.writeUInt32BE(this.#parts, 4);
    try {
      await this.#file.writeFile(Buffer.concat([trailer, digest]));
      this.size += TRAILER_LENGTH;
      await this.#file.sync();
      await this.#file.close();
      await rename(this.#draft, this.#path);
      const directory = await open(dirname(this.#path), "r");
      await directory.sync().finally(() => directory.close());
    } catch (error) {
      throw this.#unwritable(error);
    }
    return digest.toString("hex");
  }

  /** Aborts, and removes the temporary file. */
  async abandon(): Promise<void> {
    await this.#file.close().catch(() => undefined);
    await rm(this.#draft, { force: true });
  }

  async #frame(bytes: Uint8Array): Promise<void> {
    const head = Buffer.alloc(FRAME_HEAD);
    head.writeUInt32BE(bytes.length, 0);
    head.writeUInt32BE(crc32c(bytes), 4);
    await this.#write(Buffer.concat([head, bytes]));
  }

  async #write(bytes: Uint8Array): Promise<void> {
    this.#hash.update(bytes);
    this.size += bytes.length;
    await this.#file.writeFile(bytes).catch((error: unknown) => {
      throw this.#unwritable(error);
    });
  }

  #unwritable(error: unknown): Error {
    const reason = error instanceof Error ? error.message : String(error);
    return new AdminError("refused", "backup_unwritable", `cannot write ${this.#draft}: ${reason}`);
  }
}

/** A verified backup. */
export interface Backup {
  readonly header: BackupHeader;
  readonly state: State;
  readonly sha256: string;
}

/** Reads a backup. Throws `AdminError` `backup_damaged`, with the reason, unless every byte is intact. */
export async function readBackup(path: string): Promise<Backup> {
  const bytes = await readFile(path).catch((error: Error) => {
    throw new AdminError("refused", "backup_unreadable", `cannot read ${path}: ${error.message}`);
  });
  const damaged = (what: string): AdminError =>
    new AdminError(
      "refused",
      "backup_damaged",
      `${path} is damaged, or not a backup: ${what}. Use another backup`,
    );
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC))
    throw damaged("it does not start with a backup signature");
  const end = bytes.length - TRAILER_LENGTH;
  const frames: Buffer[] = [];
  let at = MAGIC.length;
  while (at < end) {
    const length = bytes.readUInt32BE(at);
    const frame = bytes.subarray(at + FRAME_HEAD, at + FRAME_HEAD + length);
    if (at + FRAME_HEAD + length > end) throw damaged(`it ends in the middle of part ${frames.length}`);
    if (crc32c(frame) !== bytes.readUInt32BE(at + 4))
      throw damaged(`the checksum of part ${frames.length} is wrong`);
    frames.push(frame);
    at += FRAME_HEAD + length;
  }
  const [head, ...parts] = frames;
  if (head === undefined || at !== end || bytes.readUInt32BE(end) !== TRAILER_MARK)
    throw damaged("it has no end");
  if (bytes.readUInt32BE(end + 4) !== parts.length) throw damaged("parts are missing");
  const digest = createHash("sha256").update(bytes.subarray(0, end)).digest();
  if (!digest.equals(bytes.subarray(end + FRAME_HEAD))) throw damaged("its digest is wrong");
  const first = headerOf(head);
  if (first === null) throw damaged("it has no header");
  const { format, ...header } = first;
  if (format > NEWEST_FORMAT) {
    throw new AdminError(
      "refused",
      "backup_newer",
      `${path} has format ${format}, but this release reads up to format ${NEWEST_FORMAT}: use the release that wrote it`,
    );
  }
  const state = decodeState(parts);
  if ("error" in state) throw damaged(state.error);
  if (state.appliedIndex !== header.index || state.appliedTerm !== header.term)
    throw damaged("its header does not match its state");
  return { header, state, sha256: digest.toString("hex") };
}

type Header = BackupHeader & { readonly format: number };

const isHeader = shape<Header>({
  format: count,
  cluster: text,
  witness: text,
  index: count,
  term: count,
  wallMs: amount,
});

function headerOf(frame: Buffer): Header | null {
  try {
    const value: unknown = JSON.parse(frame.toString("utf8"));
    return isHeader(value, "header") === null ? (value as Header) : null;
  } catch {
    return null;
  }
}
