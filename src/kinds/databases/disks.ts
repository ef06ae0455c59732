/** Whether the file systems under a database have room for it. Nothing here rejects. */
import { readFile, realpath, stat, statfs } from "node:fs/promises";
import { cutFaultText, type HostFault } from "../../core/model/status/readiness.js";
import { DataDirectory } from "./directory.js";
import { run } from "./programs.js";

/** File systems refuse writes a little before their last block is taken. */
const FULL_BYTES = 2 ** 20;
/** A disk is short of room if its free space is below both the share and the bytes. */
const NEARLY_FULL = { share: 0.05, bytes: 2 ** 30 };
const WARNING = { share: 0.1, bytes: 20 * 2 ** 30 };
/**
 * Writes as the given user, and prints the code of any error. A file that had a name, however briefly, would change the
 * directory, and so fail a `tar` that is reading it. A shell cannot make a nameless file (O_TMPFILE). Where the
 * file system lacks that, the trial uses a name that PostgreSQL's backups skip.
 */
const TRIAL = `
const [fs, { errno }] = [require("node:fs"), require("node:os").constants];
const [directory, user, uid, gid] = process.argv.slice(1);
if (process.getuid() !== Number(uid)) {
  process.initgroups(user, Number(gid));
  process.setgid(Number(gid));
  process.setuid(Number(uid));
}
function open() {
  try {
    return fs.openSync(directory, 0o20000000 | fs.constants.O_DIRECTORY | fs.constants.O_WRONLY, 0o600);
  } catch (error) {
    if (error.code !== "ENOTSUP") throw error;
    const file = fs.openSync(directory + "/pgsql_tmp.pointsman", "w", 0o600);
    fs.unlinkSync(directory + "/pgsql_tmp.pointsman");
    return file;
  }
}
try {
  fs.writeFileSync(open(), Buffer.alloc(${FULL_BYTES}));
} catch (error) {
  console.log(error.errno === -errno.EDQUOT ? "EDQUOT" : (error.code ?? error.message));
}`;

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
    const found = await stat(directory).catch(({ code, message }: NodeJS.ErrnoException) => {
      // A directory is missing during a rebuild.
      if (code !== "ENOENT")
        findings.push(finding("unknown", directory, `cannot be examined (${code ?? message})`));
      return null;
    });
    // Root has no quota.
    if (found === null || found.uid === 0 || tried.has(found.dev)) continue;
    tried.add(found.dev);
    const code = await tryWrite(directory, found.uid).catch((error: Error) => error.message);
    if (code === "EDQUOT") findings.push(finding("failed", directory, "is over its quota"));
    else if (code === "ENOSPC") findings.push(finding("failed", directory, "is full"));
    // In the agent's sandbox, healthy disks are mounted read-only.
    else if (code !== "" && code !== "EROFS")
      findings.push(finding("unknown", directory, `cannot be examined (${code})`));
  }
  return findings;
}

/** Resolves with the code of the error; empty if there is none. */
async function tryWrite(directory: string, owner: number): Promise<string> {
  const { name, uid, gid } = await new DataDirectory(directory, `${owner}`).owner();
  return run("a trial write", [process.execPath, "-e", TRIAL, "--", directory, name, `${uid}`, `${gid}`]);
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

/** The first failed disk, or else the first that is short of room. */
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
