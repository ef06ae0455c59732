/** What the file systems under a database say about themselves. Writes nothing. */
import { readFile, realpath, statfs } from "node:fs/promises";
import type { DiskProblem } from "../../core/model/data.js";
import { cutFaultText, type HostFault } from "../../core/model/readiness.js";

/** File systems refuse writes a little before their last block is taken. */
const FULL_BYTES = 2 ** 20;
/** A disk is short of room if it has less than both. */
const NEARLY_FULL = { share: 0.05, bytes: 2 ** 30 };
const WARNING = { share: 0.1, bytes: 20 * 2 ** 30 };

/** The worst problem of the disks that hold these directories. */
export async function diskProblem(
  directories: readonly string[],
  least: typeof NEARLY_FULL = NEARLY_FULL,
): Promise<DiskProblem | undefined> {
  const problems: DiskProblem[] = [];
  for (const directory of directories) {
    const add = (what: string, hasFailed: boolean): void =>
      void problems.push({ why: cutFaultText(`the disk of ${directory} ${what}`), hasFailed });
    try {
      const { bavail, blocks, bsize, ffree, files } = await statfs(directory);
      const over = `over ${100 - 100 * least.share} %`;
      if (await isReadOnly(directory)) add("is read-only", true);
      // Some file systems state no size.
      else if (blocks > 0 && bavail * bsize < FULL_BYTES) add("is full", true);
      else if (bavail < least.share * blocks && bavail * bsize < least.bytes) add(`is ${over} full`, false);
      else if (ffree < least.share * files) add(`has used ${over} of its inodes`, false);
    } catch (error) {
      // A directory that is missing, as during a rebuild, says nothing about its disk.
      if ((error as NodeJS.ErrnoException).code === "EIO") add("has an I/O error", true);
    }
  }
  return problems.find(({ hasFailed }) => hasFailed) ?? problems[0];
}

/** For the preflight check, which warns while there is still time. */
export async function diskWarnings(directories: readonly string[]): Promise<HostFault[]> {
  const problem = await diskProblem(directories, WARNING);
  return problem === undefined ? [] : [{ code: "database_disk", message: problem.why, blocks: false }];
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
