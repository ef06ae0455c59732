/** Root runs the offline commands, but the witness must be able to write every file that they leave. */
import { lchown, lstat, readdir, stat } from "node:fs/promises";
import { join } from "node:path";

/** As root, gives `path` and everything in it to the owner of the data directory `data`. Follows no links. */
export async function giveToOwnerOf(data: string, path: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await stat(data);
  const found = await lstat(path);
  if (found.isDirectory())
    for (const name of await readdir(path)) await giveToOwnerOf(data, join(path, name));
  if (found.uid !== uid) await lchown(path, uid, gid);
}

/** A system error's message, with the remedy if permission was denied. */
export function withSudoHint({ code, message }: NodeJS.ErrnoException): string {
  return code === "EACCES" ? `${message}. Run the command with sudo` : message;
}
