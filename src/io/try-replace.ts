/** The harmless form of `replaceFile`, for preflight checks. Linux only. */
import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { lstat, open, readFile, realpath, rmdir, unlink } from "node:fs/promises";
import { constants as osConstants } from "node:os";
import { basename, dirname, join } from "node:path";
import { replaceFile } from "./files.js";

/** A shorter file may be stored in its inode, even on a full disk. Unit: bytes. */
const TRIAL_BYTES = 4096;

/** By directory. Callers share a running trial, so that a stalled disk blocks only one thread. */
const trials = new Map<string, Promise<void>>();

/** Rejects with the system error that `replaceFile` would meet. The file itself is not changed. */
export async function tryReplaceFile(path: string): Promise<void> {
  const directory = dirname(path);
  const trial = trials.get(directory) ?? tryDirectory(directory).finally(() => trials.delete(directory));
  trials.set(directory, trial);
  await trial;
  // A leftover draft may belong to another user.
  const draft = await open(`${path}.new`, constants.O_WRONLY | constants.O_NONBLOCK).catch(ignore("ENOENT"));
  await draft?.close();
  const found = await lstat(path).catch(ignore("ENOENT"));
  if (found === null) return;
  if (found.isDirectory()) throw systemError("EISDIR", path);
  // Linux checks the right to remove a name (sticky directory, immutable file) before it notices that this is a file.
  await rmdir(path).catch(ignore("ENOTDIR", "ENOENT"));
  const mounts = await readFile("/proc/self/mounts", "utf8").catch(() => "");
  const place = join(await realpath(directory), basename(path)).replaceAll(" ", "\\040");
  if (mounts.includes(` ${place} `)) throw systemError("EBUSY", path);
}

async function tryDirectory(directory: string): Promise<void> {
  // The dot hides it from patterns such as nginx's `include DIRECTORY/*`.
  const file = join(directory, `.pointsman-trial-${randomBytes(4).toString("hex")}`);
  try {
    await replaceFile(file, "\n".repeat(TRIAL_BYTES));
  } finally {
    await Promise.allSettled([unlink(file), unlink(`${file}.new`)]);
  }
}

function ignore(...codes: readonly string[]): (error: NodeJS.ErrnoException) => null {
  return (error) => {
    if (codes.includes(error.code ?? "")) return null;
    throw error;
  };
}

function systemError(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${path}`), { code, path });
}

const REMEDIES: Readonly<Record<string, string>> = {
  ENOENT: "create its directory",
  ENOSPC: "free some space or inodes on its file system",
  EDQUOT: "raise the disk quota of the agent's user",
  EFBIG: "raise the agent's file size limit",
  EIO: "look for disk errors in the kernel log",
  EPERM: "check its owner, and that it is not immutable (lsattr)",
  EBUSY: "mount its directory instead of the file",
  EISDIR: "remove the directory of that name",
};

/** Why an agent could not replace the file, and the remedy. The text stays the same while the cause does. */
export function unwritableText(file: string, error: NodeJS.ErrnoException): string {
  // Node.js 20 has no name for this error.
  const code = error.errno === -osConstants.errno.EDQUOT ? "EDQUOT" : (error.code ?? "");
  const remedy = REMEDIES[code] ?? "let the agent write there (under systemd: ReadWritePaths)";
  const isDraft = error.syscall === "open" && error.path === `${file}.new`;
  return `cannot write ${isDraft ? error.path : file} (${code}): ${remedy}`;
}
