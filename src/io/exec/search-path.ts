/**
 * Where a program is looked for.
 *
 * If PATH has a folder that this user may not enter, as after `su` or `runuser`, `spawn` and some shells report every
 * missing program as EACCES. So that error says nothing about the program until we have looked for it ourselves.
 */
import { lstatSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/** The files that `spawn` would try for the program, in order. */
export function placesOf(program: string, env: Environment = process.env): readonly string[] {
  if (program.includes("/")) return [program];
  const path = env["PATH"] ?? "/usr/bin:/bin";
  return path.split(delimiter).map((directory) => join(directory === "" ? "." : directory, program));
}

/** Whether no folder of PATH that this user may enter has the program. False for a program with a path. */
export function isNotInPath(program: string, env: Environment = process.env): boolean {
  return !program.includes("/") && !placesOf(program, env).some(isVisible);
}

/** Whether this user can tell that something is there. A link into a closed folder counts; a dangling one does not. */
export function isVisible(file: string): boolean {
  let isListed = false;
  try {
    lstatSync(file);
    isListed = true;
    statSync(file);
    return true;
  } catch (error) {
    return isListed && (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
