/** Whether a restart would bring back what the server has in memory. The server itself does not say. */
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { withDeadline } from "../../../io/deadline.js";
import { nullIfMissing } from "../directory.js";
import { DatabaseError } from "../error.js";
import { requireRoom } from "../kept.js";
import { readManifest } from "./aof.js";
import { snapshotBytes } from "./full-sync.js";
import type { Session } from "./session.js";

/** A slow disk must not cost a reading. */
const LOOK_MS = 200;
/** Each attempt forks the server. */
const RETRY_MS = 60_000;

/**
 * `rewriting` and `unwritten`: after a full sync, the file has the old data and none of the new writes until its first
 * rewrite succeeds. That rewrite is running, or has failed. `damaged`: the server could not load the file.
 */
export type AofState = "fine" | "rewriting" | "unwritten" | "damaged" | "unknown";

/** Why a replica must not take over: a crash would lose every write that it then acknowledged, and its copy too. */
export const AOF_PROBLEMS: Partial<Record<AofState, string>> = {
  rewriting: "it is still writing its full sync to the append-only file",
  unwritten:
    "it could not write its full sync to the append-only file: see its log, and then run `BGREWRITEAOF`",
};

export class AofWatch {
  readonly #data: string;
  /** Looks do not pile up behind a disk that hangs. */
  #looking: Promise<AofState> | null = null;
  #last: AofState = "unknown";
  #rewrittenAtMs = Number.NEGATIVE_INFINITY;

  constructor(data: string) {
    this.#data = data;
  }

  /** Never rejects. While the disk is slow, it answers with the previous result. */
  async read(session: Session): Promise<AofState> {
    this.#looking ??= examineAof(session, this.#data)
      .catch((): AofState => "unknown")
      .then((state) => {
        [this.#last, this.#looking] = [state, null];
        return state;
      });
    return (await withDeadline(this.#looking, LOOK_MS, null)) ?? this.#last;
  }

  /** Starts a rewrite. The server keeps the damaged files until the new one is complete. */
  async repair(session: Session): Promise<string> {
    const info = await session.info("memory");
    const hasFailed = info.fields["aof_last_bgrewrite_status"] !== "ok";
    if (hasFailed && performance.now() - this.#rewrittenAtMs < RETRY_MS)
      throw new DatabaseError("the damaged append-only file could not be rewritten: see the server's log");
    await requireRoom(this.#data, snapshotBytes(info), "rewriting the damaged append-only file");
    this.#rewrittenAtMs = performance.now();
    await session.call("BGREWRITEAOF");
    return "the append-only file had a gap, and is being rewritten";
  }
}

/** Rejects if the files do not show their state. */
export async function examineAof(session: Session, data: string): Promise<AofState> {
  const manifest = await readManifest(session, data);
  if (manifest === null) return "fine";
  const { directory, name, base, logs } = manifest;
  // The sizes are read before the server's count, so that new writes cannot pass for a gap.
  const files = await Promise.all([...base, ...logs].map((file) => stat(file)));
  const { fields } = await session.info();
  if (fields["aof_rewrite_in_progress"] === "1") {
    // Only the first rewrite puts new writes in a temporary file. A crash may have left such a file behind, but any
    // later rewrite begins by updating the manifest.
    const [draft, listing] = await Promise.all([
      stat(join(directory, `temp-${name}.incr`)).catch(nullIfMissing),
      stat(join(directory, `${name}.manifest`)).catch(nullIfMissing),
    ]);
    return draft !== null && draft.mtimeMs >= (listing?.mtimeMs ?? 0) ? "rewriting" : "fine";
  }
  // The server schedules a failed rewrite again only if it was the first.
  if (fields["aof_rewrite_scheduled"] === "1")
    return fields["aof_last_bgrewrite_status"] === "ok" ? "fine" : "unwritten";
  if (files.length === 0) throw new DatabaseError(`${join(directory, name)}.manifest is unreadable or empty`);
  // On a full disk the server cuts off a partial write, but later goes on behind it. It does not count that gap.
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  return bytes > Number(fields["aof_current_size"]) ? "damaged" : "fine";
}
