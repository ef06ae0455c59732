/** Starts and ends a server that is one process in its data directory, with or without a systemd unit. */
import { join } from "node:path";
import { isVisible } from "../../io/exec/search-path.js";
import { exists } from "../../io/files.js";
import { oneLine } from "../../io/log/printable.js";
import type { ServerConfig } from "./contract.js";
import { DataDirectory } from "./directory.js";
import { DatabaseError } from "./error.js";
import { poll } from "./poll.js";
import { detached, journalOf, killScript, run, stopUnit } from "./programs.js";

export interface Product {
  readonly name: string;
  readonly owner: string;
  /** The names that its process may have, as in `a|b`. */
  readonly processes: string;
  /** A further condition that makes a process count; see `finder`. */
  readonly orElse?: string;
}

interface ServiceConfig extends Omit<ServerConfig, "hosts"> {
  readonly bin: string | null;
}

/** The first errors in a server's log, which are the cause of its later ones. Null: it has none. */
export function firstErrors(log: string): string | null {
  const lines = log.match(/^.*\b(ERROR|FATAL)\b.*/gm);
  return lines && oneLine(lines.slice(0, 2).join(" "), 300);
}

/** The longest wait for a job of systemd that somebody else has ordered. Unit: ms. */
const JOB_MS = 5000;

export class Service extends DataDirectory {
  readonly product: Product;
  readonly #config: ServiceConfig;
  #unitStopped: Promise<void> = Promise.resolve();

  constructor(product: Product, config: ServiceConfig) {
    super(config.data, product.owner);
    this.product = product;
    this.#config = config;
  }

  async program(name: string): Promise<string> {
    const { bin } = this.#config;
    const directories =
      bin === null ? [...(process.env["PATH"] ?? "").split(":"), "/usr/sbin"] : [bin, join(bin, "../sbin")];
    // A folder of PATH that cannot be searched is passed over; if it is `bin`, that is the fault to report.
    const isThere = bin === null ? isVisible : exists;
    for (const directory of directories.filter((one) => one.startsWith("/")))
      if (await isThere(join(directory, name))) return join(directory, name);
    throw new DatabaseError(
      `${name} was not found${bin === null ? "" : ` in ${bin}`}: install ${this.product.name}, or set \`bin\` to the directory of its programs`,
      "database_setup",
    );
  }

  pids(): Promise<number[]> {
    return this.processes(this.product.processes, this.product.orElse);
  }

  async isRunning(): Promise<boolean> {
    return (await this.pids()).length > 0;
  }

  /**
   * The same, but waits if the server is between the stop and the start of somebody's `systemctl restart`. Taking it
   * for dead would end in a stop of the unit, which cancels that restart, or in a second restart.
   */
  async isRunningAfterJob(signal: AbortSignal): Promise<boolean> {
    const { unit } = this.#config;
    if (await this.isRunning()) return true;
    if (unit === null) return false;
    await this.#unitStopped;
    const show = ["systemctl", "show", "--property=Job", "--", unit];
    const hasJob = async (): Promise<boolean> =>
      /^Job=[1-9]/m.test(await run("systemctl", show, { signal, timeoutMs: JOB_MS }).catch(() => ""));
    await poll(async () => !(await hasJob()) || this.isRunning(), signal, JOB_MS);
    return this.isRunning();
  }

  /** Starts the unit, or else `command`, which must fork the server. It may not answer yet. */
  async launch(command: () => Promise<readonly string[]>, signal: AbortSignal): Promise<void> {
    const { unit } = this.#config;
    await this.#unitStopped;
    // A restart, because systemd may not have noticed the server's end yet.
    const start =
      unit === null
        ? await detached([...(await this.owner()).prefix, ...(await command())], "SIGTERM")
        : ["systemctl", "--no-ask-password", "restart", unit];
    const startedAtMs = Date.now();
    await run(`starting ${this.product.name}`, start, { signal }).catch(async (error: Error) => {
      // systemctl says only that the start has failed.
      const logged = signal.aborted ? null : firstErrors(await journalOf(unit, startedAtMs));
      if (logged === null) throw error;
      throw new DatabaseError(`${this.product.name} did not start: ${logged}`);
    });
  }

  /** Ends the server, cleanly if `graceMs` is enough. */
  async halt(graceMs: number, signal: AbortSignal): Promise<void> {
    const { name, processes, orElse } = this.product;
    if (graceMs > 0) {
      await this.shell(`stopping ${name}`, 'kill "$@" || :', (await this.pids()).map(String));
      await poll(async () => !(await this.isRunning()), signal, graceMs);
    }
    await this.shell(`stopping ${name}`, killScript(processes, "KILL", orElse));
    if (this.#config.unit !== null) this.#unitStopped = stopUnit(this.#config.unit);
  }
}
