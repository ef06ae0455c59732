/** Looks at a database's writes and disks beside its readings, which must go on while these hang. */
import { type DataFacts, type DiskProblem, mayBeWritable } from "../core/model/data.js";
import { oneLine } from "../io/log/printable.js";
import type { Database } from "../kinds/databases/contract.js";
import { diskProblem } from "../kinds/databases/disks.js";

const EVERY_MS = 1000;
/** Less than any driver's time limit, so that a timeout is not taken for an answer. Unit: ms. */
const SILENT_MS = 1500;
const SILENT = "the server does not answer";
/** The system's words, as servers pass them on. */
const STORAGE_ERROR = /No space left on device|Read-only file system|Input\/output error|quota exceeded/i;

type Watched = Pick<Database, "whyNoWrites" | "directories">;

export class WriteWatch {
  readonly #database: Watched;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #isMeasuring = false;
  #disk: DiskProblem | undefined;
  /** Null: no question is open. */
  #askedAtMs: number | null = null;
  /** The last result of `whyNoWrites`; undefined: it could not tell. */
  #answer: string | null | undefined;
  /** The last reason that the server gave. It stands until the server is seen to take writes. */
  #refusal: string | null = null;

  constructor(database: Watched) {
    this.#database = database;
  }

  /** Adds what is known to a reading, and looks again if that is due. */
  addTo(facts: DataFacts): DataFacts {
    if (!mayBeWritable(facts)) {
      this.#answer = undefined;
      this.#refusal = null;
    } else if (this.#isSilent) this.#answer = SILENT;
    if (performance.now() - this.#lookedAtMs >= EVERY_MS) {
      this.#lookedAtMs = performance.now();
      if (!this.#isMeasuring) void this.#measure();
      if (this.#askedAtMs === null && mayBeWritable(facts)) void this.#ask();
    }
    const writeFailure = this.#failure;
    return { ...facts, ...(this.#disk && { disk: this.#disk }), ...(writeFailure && { writeFailure }) };
  }

  /** A server may still have room inside its files, so a full disk counts only if it does not say otherwise. */
  get #failure(): DataFacts["writeFailure"] {
    const answer = this.#answer;
    if (answer === null) return undefined;
    if (this.#disk?.hasFailed)
      return { why: answer === undefined ? this.#disk.why : `${this.#disk.why}: ${answer}`, isStorage: true };
    if (answer !== undefined) return { why: answer, isStorage: STORAGE_ERROR.test(answer) };
    // An old answer confirms no storage error.
    return this.#refusal === null ? undefined : { why: this.#refusal, isStorage: false };
  }

  get #isSilent(): boolean {
    return this.#askedAtMs !== null && performance.now() - this.#askedAtMs > SILENT_MS;
  }

  async #measure(): Promise<void> {
    this.#isMeasuring = true;
    this.#disk = await diskProblem(await this.#database.directories());
    this.#isMeasuring = false;
  }

  async #ask(): Promise<void> {
    this.#askedAtMs = performance.now();
    try {
      const why = await this.#database.whyNoWrites(this.#disk?.hasFailed === true);
      this.#answer = why === null ? null : oneLine(why, 200);
      this.#refusal = this.#answer;
    } catch {
      // A server that refuses the agent, as with a full pool, may well serve its clients.
      this.#answer = this.#isSilent ? SILENT : undefined;
    }
    this.#askedAtMs = null;
  }
}
