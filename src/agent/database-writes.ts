/** Checks a database's writes and disks separately from its readings, which must go on while these checks hang. */
import { type DataFacts, type DiskProblem, mayBeWritable } from "../core/model/database/data.js";
import { oneLine } from "../io/log/printable.js";
import type { Database } from "../kinds/databases/contract.js";
import { worstOf } from "../kinds/databases/disks.js";
import { messageOf } from "../runtime/failure.js";
import { DiskWatch } from "./database-disks.js";

const EVERY_MS = 1000;
/** Shorter than any driver's time limit, so that a driver's timeout is not taken for an answer. Unit: ms. */
const SILENT_MS = 1500;
const SILENT = "the server does not answer";
/** The operating system's messages for storage errors, which servers pass on. */
const STORAGE_ERROR = /No space left on device|Read-only file system|Input\/output error|quota exceeded/i;

type Watched = Pick<Database, "whyNoWrites" | "directories">;

export class WriteWatch {
  readonly disks: DiskWatch;
  readonly #database: Watched;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  /** When the pending `whyNoWrites` call began; null if none is pending. */
  #askedAtMs: number | null = null;
  /** The last result of `whyNoWrites`; undefined: it could not tell. */
  #answer: string | null | undefined;
  /** Why `whyNoWrites` could not tell, although the server was read as a primary. */
  #doubt: string | undefined;

  constructor(database: Watched) {
    this.#database = database;
    this.disks = new DiskWatch(database);
  }

  /**
   * Adds the latest findings to a reading, and checks again if that is due. An unmanaged database's disks are only
   * read.
   */
  addTo(facts: DataFacts, isManaged: boolean): DataFacts {
    const { role } = facts;
    if (role !== "primary") this.#doubt = undefined;
    if (!mayBeWritable(facts)) this.#answer = undefined;
    else if (this.#isSilent) this.#answer = SILENT;
    // The directory of a server that is not running may be about to be replaced.
    this.disks.update(isManaged && role !== "stopped" && role !== "empty");
    if (performance.now() - this.#lookedAtMs >= EVERY_MS) {
      this.#lookedAtMs = performance.now();
      if (this.#askedAtMs === null && mayBeWritable(facts)) void this.#ask(role === "primary");
    }
    const [disk, writeFailure] = [this.#disk, this.#failure];
    const problem = role === "primary" && writeFailure === undefined ? this.#whyUnknown : undefined;
    return {
      ...facts,
      ...(disk && { disk }),
      ...(writeFailure && { writeFailure }),
      ...(problem && { problem }),
    };
  }

  get #disk(): DiskProblem | undefined {
    const worst = worstOf(this.disks.findings);
    return worst && { why: worst.why, hasFailed: worst.state === "failed" };
  }

  /**
   * The write failure, if any. A server may still have room inside its files, so a full disk does not count while the
   * server says that it takes writes.
   */
  get #failure(): DataFacts["writeFailure"] {
    const [answer, disk] = [this.#answer, this.#disk];
    if (answer === null) return undefined;
    if (disk?.hasFailed)
      return { why: answer === undefined ? disk.why : `${disk.why}: ${answer}`, isStorage: true };
    return answer === undefined ? undefined : { why: answer, isStorage: STORAGE_ERROR.test(answer) };
  }

  /**
   * Why nobody knows whether the server takes writes. Most servers say nothing about a full disk, so their answer is
   * not enough while a disk's state is unknown.
   */
  get #whyUnknown(): string | undefined {
    return this.#doubt ?? this.disks.findings.find(({ state }) => state === "unknown")?.why;
  }

  get #isSilent(): boolean {
    return this.#askedAtMs !== null && performance.now() - this.#askedAtMs > SILENT_MS;
  }

  async #ask(isPrimary: boolean): Promise<void> {
    this.#askedAtMs = performance.now();
    try {
      const why = await this.#database.whyNoWrites(this.#disk?.hasFailed === true);
      this.#answer = why === null ? null : oneLine(why, 200);
      this.#doubt = undefined;
    } catch (thrown) {
      // A server that refuses the agent, as with a full pool, may or may not serve its clients.
      this.#answer = this.#isSilent ? SILENT : undefined;
      if (isPrimary) this.#doubt = `its agent cannot check its writes: ${oneLine(messageOf(thrown), 200)}`;
    }
    this.#askedAtMs = null;
  }
}
