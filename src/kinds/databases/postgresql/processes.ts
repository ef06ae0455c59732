/**
 * Finds and ends a server's processes. They are known by their working directory, not by the pid file: that may be
 * stale, and the backends of a killed postmaster can still commit.
 */
import { readFile } from "node:fs/promises";
import { exists } from "../../../io/files.js";
import { nullIfMissing } from "../directory.js";
import { finder, killScript, ownersCommand } from "../programs.js";
import type { Installation } from "./installation.js";

/** The text of standby.signal once a promotion may have been requested. PostgreSQL only asks whether it exists. */
export const PROMOTING = "promoting";

const SERVER = "postgres|postmaster";

/** Defines `scan`, which succeeds if a process of the server is left. */
export const FIND_SERVER: string = finder(SERVER);

/** SIGQUIT is PostgreSQL's immediate shutdown. */
export const KILL_SERVER: string = killScript(SERVER, "QUIT");

/**
 * Spares a standby. The second kill is for a server that was started before standby.signal was there.
 * `afterKill`: a script, which may call `end` to kill again.
 */
export function stopCommand(data: string, afterKill = ":"): string[] {
  const isStandby = `[ -e standby.signal ] && [ ! -e promote ] && [ ! -e recovery.signal ] && [ $(od -An -j16 -N4 -tu4 global/pg_control) = 5 ] && ! grep -q ${PROMOTING} standby.signal`;
  return ownersCommand(
    data,
    `if ${isStandby}; then exit 0; fi; end() { ${KILL_SERVER}; }; end; ${afterKill}; if [ -e PG_VERSION ] && [ ! -e standby.signal ]; then touch standby.signal; end; sync -d .; fi`,
  );
}

export function findProcesses(files: Installation, names = SERVER): Promise<number[]> {
  return files.processes(names);
}

export interface PidFile {
  readonly pid: number;
  readonly port: number;
  /** The directory of its socket, or else an address. */
  readonly host: string;
  readonly status: string;
  /** The key and id of its shared memory. */
  readonly memory: readonly number[];
}

export async function readPidFile(files: Installation): Promise<PidFile> {
  const lines = ((await files.text("postmaster.pid")) ?? "").split("\n").map((line) => line.trim());
  const [pid, , , port, socket, address = "", memory = "", status = ""] = lines;
  const host = socket || address.replace("*", "localhost");
  return {
    pid: Number(pid),
    port: Number(port),
    host: host.startsWith(".") ? files.path(host) : host,
    status,
    memory: memory.split(/\s+/).map(Number),
  };
}

/** Shared memory is PostgreSQL's own test. It needs no program, and also shows processes that /proc hides. */
export async function isMemoryInUse(files: Installation): Promise<boolean> {
  const [key = 0, id] = (await readPidFile(files)).memory;
  const segments = (await readFile("/proc/sysvipc/shm", "utf8").catch(nullIfMissing)) ?? "";
  return new RegExp(`^ *${key | 0} +${id}( +\\d+){4} +[1-9]`, "m").test(segments);
}

/** Whether memory that this postmaster created is in use. It needs no file of the server. */
export async function ownsMemory({ pid, memory: [key = 0] }: PidFile): Promise<boolean> {
  const segments = (await readFile("/proc/sysvipc/shm", "utf8").catch(nullIfMissing)) ?? "";
  return new RegExp(`^ *${key | 0}( +\\d+){3} +${pid} +\\d+ +[1-9]`, "m").test(segments);
}

export async function isRunning(files: Installation): Promise<boolean> {
  return (await isMemoryInUse(files)) || (await findProcesses(files)).length > 0;
}

/** PostgreSQL does not start while the pid in its lock files exists, even as a zombie or as another program. */
export async function removeStaleLocks(files: Installation): Promise<void> {
  const { pid, host, port } = await readPidFile(files);
  if (!(await exists(`/proc/${pid}`))) return;
  const script = `${FIND_SERVER}; scan || for f; do [ "$(head -n 2 "$f")" != "$(head -n 2 postmaster.pid)" ] || rm -f "$f" || :; done`;
  await files.shell("removing lock files", script, [`${host}/.s.PGSQL.${port}.lock`, "postmaster.pid"]);
}
