/** Whether the file systems under a database have room for it. Nothing here rejects. */
import { readFile, realpath, stat, statfs } from "node:fs/promises";
import { cutFaultText, type HostFault } from "../../core/model/readiness.js";
import { DataDirectory } from "./directory.js";
import { run } from "./programs.js";

/** File systems refuse writes a little before their last block is taken. */
const FULL_BYTES = 2 ** 20;
/** A disk is short of room if it has less than both. */
const NEARLY_FULL = { share: 0.05, bytes: 2 ** 30 };
const WARNING = { share: 0.1, bytes: 20 * 2 ** 30 };
/** The file loses its name at once, and is gone before it reaches the disk. PostgreSQL's backups skip such a name. */
const TRIAL = `exec 3>"$0/pgsql_tmp.pointsman"; rm "$0/pgsql_tmp.pointsman"; head -c ${FULL_BYTES} /dev/zero >&3`;

/** A disk that is not known to be fine. `short`: it will soon be full. `unknown`: it cannot be examined. */
export interface DiskFinding {
  readonly state: "failed" | "short" | "unknown";
  readonly why: string;
}

/** What the disks that hold these directories say about themselves. Writes nothing. */
export async function examineDisks(
  directories: readonly string[],
  least: typeof NEARLY_FULL = NEARLY_FULL,
): Promise<DiskFinding[]> {
  const findings: DiskFinding[] = [];
  for (const directory of directories) {
    const add = (state: DiskFinding["state"], what: string): void =>
      void findings.push(finding(state, directory, what));
    try {
      const { bavail, blocks, bsize, ffree, files } = await statfs(directory);
      const over = `over ${100 - 100 * least.share} %`;
      if (await isReadOnly(directory)) add("failed", "is read-only");
      // Some file systems state no size, or no number of inodes.
      else if (blocks > 0 && bavail * bsize < FULL_BYTES) add("failed", "is full");
      else if (files > 0 && ffree === 0) add("failed", "has run out of inodes");
      else if (bavail < least.share * blocks && bavail * bsize < least.bytes) add("short", `is ${over} full`);
      else if (ffree < least.share * files) add("short", `has used ${over} of its inodes`);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code === "EIO") add("failed", "has an I/O error");
      // A directory that is missing, as during a rebuild, says nothing about its disk.
      else if (code !== "ENOENT") add("unknown", `cannot be examined (${code ?? message})`);
    }
  }
  return findings;
}

/** Writes a temporary file on each disk, as the directory's owner: nothing else shows every kind of quota. */
export async function tryDisks(directories: readonly string[]): Promise<DiskFinding[]> {
  const findings: DiskFinding[] = [];
  const tried = new Set<number>();
  for (const directory of directories) {
    const found = await stat(directory).catch(() => null);
    // Root has no quota, and `examineDisks` reports a directory that cannot be reached.
    if (found === null || found.uid === 0 || tried.has(found.dev)) continue;
    tried.add(found.dev);
    try {
      const { prefix } = await new DataDirectory(directory, `${found.uid}`).owner();
      await run("a trial write", [...prefix, "sh", "-ec", TRIAL, directory]);
    } catch (error) {
      const { message } = error as Error;
      if (/quota exceeded/i.test(message)) findings.push(finding("failed", directory, "is over its quota"));
      else if (message.includes("No space left")) findings.push(finding("failed", directory, "is full"));
      // In the agent's sandbox, healthy disks are mounted read-only.
      else if (!message.includes("Read-only file system"))
        findings.push(finding("unknown", directory, `cannot be examined: ${message}`));
    }
  }
  return findings;
}

/** For the preflight check, which warns while there is still time. `known`: what a running agent has found. */
export async function diskWarnings(
  directories: readonly string[],
  known: readonly DiskFinding[] = [],
): Promise<HostFault[]> {
  const findings = [...(await examineDisks(directories, WARNING)), ...known];
  return [worstOf(findings), findings.find(({ state }) => state === "unknown")].flatMap((one) =>
    one === undefined ? [] : { code: "database_disk", message: one.why, blocks: false },
  );
}

/** The worst of what is known. */
export function worstOf(findings: readonly DiskFinding[]): DiskFinding | undefined {
  return findings.find(({ state }) => state === "failed") ?? findings.find(({ state }) => state === "short");
}

function finding(state: DiskFinding["state"], directory: string, what: string): DiskFinding {
  return { state, why: cutFaultText(`the disk of ${directory} ${what}`) };
}

/** By the file system's own options, not the mount's: in the agent's sandbox, healthy disks are mounted read-only. */
async function isReadOnly(directory: string): Promise<boolean> {
  const path = `${await realpath(directory)}/`.replaceAll(" ", "\\040");
  let nearest = { point: "", options: "" };
  for (const line of (await readFile("/proc/self/mountinfo", "utf8")).trim().split("\n")) {
    const fields = line.split(" ");
    const point = fields[4] === "/" ? "/" : `${fields[4]}/`;
    if (path.startsWith(point) && point.length >= nearest.point.length)
      nearest = { point, options: fields.at(-1) ?? "" };
  }
  return nearest.options.split(",").some((option) => ["ro", "emergency_ro", "shutdown"].includes(option));
}
