/**
 * Temporary directories, which only their owner can enter. Keep names short: a socket's path holds 107 bytes at most.
 * Plain programs use this file too, so it does not import `node:test`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A new directory with `name` in its name. The caller removes it. */
export function temporaryDirectory(name: string): string {
  return mkdtempSync(join(tmpdir(), `pointsman-${name}-`));
}

/** Removes the directory and its contents, if it still exists. */
export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
}

/**
 * A new directory that is removed when `owner` ends: pass a test's context, or `{ after }` for a file or suite.
 * Hooks run in the order in which they were added. If a process must end first, use `temporaryDirectory` instead.
 */
export function scratchDirectory(owner: { after(hook: () => void): void }, name = "test"): string {
  const directory = temporaryDirectory(name);
  owner.after(() => removeDirectory(directory));
  return directory;
}
