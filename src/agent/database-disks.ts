/** Examines a database's disks in the background, because a call to a broken disk may never return. */
import type { Database } from "../kinds/databases/contract.js";
import { type DiskFinding, examineDisks, tryDisks } from "../kinds/databases/disks.js";

const EVERY_MS = 1000;
/** Trial writes are rare, because each starts a program. After a finding, they run at `EVERY_MS`. Unit: ms. */
const TRY_EVERY_MS = 10_000;
const SILENT_MS = 5000;
const SILENT: DiskFinding = { state: "unknown", why: "a disk of the database does not answer" };

/** One way to examine the disks. It never runs twice at once. */
class Look {
  #found: readonly DiskFinding[] = [];
  #beganAtMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;

  get findings(): readonly DiskFinding[] {
    const isSilent = this.#isRunning && performance.now() - this.#beganAtMs > SILENT_MS;
    return isSilent ? [...this.#found, SILENT] : this.#found;
  }

  async repeat(everyMs: number, examine: () => Promise<readonly DiskFinding[]>): Promise<void> {
    if (this.#isRunning || performance.now() - this.#beganAtMs < everyMs) return;
    this.#beganAtMs = performance.now();
    this.#isRunning = true;
    this.#found = await examine();
    this.#isRunning = false;
  }
}

export class DiskWatch {
  readonly #database: Pick<Database, "directories">;
  readonly #examination = new Look();
  readonly #trial = new Look();

  constructor(database: Pick<Database, "directories">) {
    this.#database = database;
  }

  get findings(): readonly DiskFinding[] {
    return [...this.#examination.findings, ...this.#trial.findings];
  }

  /** Examines the disks again if that is due. `mayWrite`: a temporary file would be in nobody's way. */
  update(mayWrite: boolean): void {
    const database = this.#database;
    void this.#examination.repeat(EVERY_MS, async () => examineDisks(await database.directories()));
    const trial = this.#trial;
    void trial.repeat(trial.findings.length > 0 ? EVERY_MS : TRY_EVERY_MS, async () =>
      mayWrite ? tryDisks(await database.directories()) : [],
    );
  }
}
