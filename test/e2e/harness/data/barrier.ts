/**
 * Holds a witness or an agent at a line of its log, or before a command, so that a fault falls into a step, however
 * short the step or busy the machine. The process does nothing more until the barrier is lifted (barrier-preload.ts).
 */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { until } from "../../../support/until.js";
import type { Host } from "../tickets/host.js";

const PRELOAD = new URL("./barrier-preload.js", import.meta.url);

/** The test and the host see it at the same path. */
function fileOf({ directory }: Host): string {
  return `${directory}/barrier`;
}

/** Makes the `pointsman` processes that start on this host from now on heed barriers. */
export function heedBarriers(host: Host): void {
  const program = `${host.directory}/bin/pointsman`;
  const line = `export TEST_BARRIER='${fileOf(host)}' NODE_OPTIONS="$NODE_OPTIONS --import=${PRELOAD}"`;
  writeFileSync(
    program,
    readFileSync(program, "utf8").replace("\n", () => `\n${line}\n`),
  );
}

export class Barrier {
  readonly #file: string;
  readonly #line: RegExp;

  /**
   * Holds the next process on that host that has logged such a line (`log`), or is about to write it to a socket or
   * pipe or to run it (`send`). A host has one barrier of each sort at a time.
   */
  constructor(host: Host, line: RegExp, sort: "log" | "send" = "log") {
    this.#file = `${fileOf(host)}.${sort}`;
    this.#line = line;
    rmSync(`${this.#file}.reached`, { force: true });
    writeFileSync(`${this.#file}.new`, line.source);
    renameSync(`${this.#file}.new`, this.#file);
  }

  async reached(): Promise<void> {
    await until(`a process reaches ${this.#line}`, () => existsSync(`${this.#file}.reached`), { everyMs: 5 });
  }

  lift(): void {
    rmSync(this.#file, { force: true });
  }
}
