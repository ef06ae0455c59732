/**
 * Tells a crash that lasts from every other reason why a server does not answer. In doubt there is none, and the
 * witnesses wait for `confirm`.
 */
import { readFile } from "node:fs/promises";
import { relative } from "node:path";
import { exists } from "../../../io/files.js";
import { run } from "../programs.js";
import type { Installation } from "./installation.js";
import { type PidFile, readPidFile } from "./processes.js";

/** The reading waits for systemd, and must still end in time. Unit: ms. */
const SYSTEMD_MS = 500;

/** The service in that text of /proc/PID/cgroup. Null: there is none, as in a login session or a container. */
export function serviceIn(cgroups: string): string | null {
  const path = /^(?:0:|\d+:name=systemd):(.*)/m.exec(cgroups)?.[1] ?? "";
  return path.split("/").find((name) => name.endsWith(".service")) ?? null;
}

/** Whether systemd leaves a dead unit alone, by what `systemctl show` prints of it. */
export function staysDown(shown: string): boolean {
  // A user's own manager has services that the system's knows nothing about.
  return /^Restart=no$/m.test(shown) && !/^(Job=[1-9]|UpheldBy=.|Id=user@)/m.test(shown);
}

interface Postmaster {
  readonly pid: number;
  readonly service: string | null;
  /** The lock file of its socket. Null: it has none. */
  readonly socketLock: string | null;
  /** systemd is asked once, so that a slow answer delays only one reading. */
  staysDown?: Promise<boolean>;
}

export class CrashWatch {
  readonly #files: Installation;
  /** The postmaster that last answered. Null: none, or /proc does not show it. */
  #last: Postmaster | null = null;

  constructor(files: Installation) {
    this.#files = files;
  }

  async onAnswered({ pid, host, port }: PidFile): Promise<void> {
    if (pid === this.#last?.pid) return;
    const cgroups = await readFile(`/proc/${pid}/cgroup`, "utf8").catch(() => null);
    const socketLock = host.startsWith("/") ? `${host}/.s.PGSQL.${port}.lock` : null;
    this.#last = cgroups === null ? null : { pid, service: serviceIn(cgroups), socketLock };
  }

  /** A shutdown that ends in a kill is still a shutdown. */
  onStopping(): void {
    this.#last = null;
  }

  /** The postmaster's busy backends may outlive it. Never rejects. */
  hasCrashed(): Promise<boolean> {
    return this.#hasCrashed().catch(() => false);
  }

  async #hasCrashed(): Promise<boolean> {
    const last = this.#last;
    if (last === null || !(await hasEnded(last.pid))) return false;
    if (!(await this.#hasLeftFiles(last))) return false;
    last.staysDown ??= this.#staysDown(last);
    return last.staysDown;
  }

  /** Every shutdown, even an immediate one, first changes the status, and at last removes the lock files. */
  async #hasLeftFiles(last: Postmaster): Promise<boolean> {
    const files = this.#files;
    const { pid, status } = await readPidFile(files);
    if (pid !== 0) return pid === last.pid && status === "ready";
    // Debian's unit removes a dead postmaster's pid file at once, but not the lock file of its socket.
    const lock = last.socketLock && (await files.text(relative(files.path(), last.socketLock)));
    return lock?.startsWith(`${last.pid}\n`) === true;
  }

  async #staysDown({ service }: Postmaster): Promise<boolean> {
    if (!(await exists("/run/systemd/system"))) return true;
    // The agent's file need not name the unit.
    const units = [this.#files.config.unit, service].filter((unit) => unit !== null);
    if (units.length === 0) return true;
    const show = ["systemctl", "show", "--property=Id,Restart,Job,UpheldBy", "--", ...units];
    return (await run("systemctl", show, { timeoutMs: SYSTEMD_MS })).split("\n\n").every(staysDown);
  }
}

/** A zombie has no command line. */
async function hasEnded(pid: number): Promise<boolean> {
  return readFile(`/proc/${pid}/cmdline`, "utf8").then(
    (words) => words === "",
    ({ code }: NodeJS.ErrnoException) => code === "ENOENT" || code === "ESRCH",
  );
}
