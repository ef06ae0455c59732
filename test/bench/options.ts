/** The benchmarks' flags and progress lines. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { commandIn } from "../upgrade/packages.js";
import { installReleased, RELEASES } from "../upgrade/released.js";

/** Ends the program for a wrong command line, or for a machine that lacks something. */
export function refuse(why: string): never {
  console.error(why);
  process.exit(2);
}

/** The names that a flag lists with commas; all of them if it is not given. */
export function chosen<T extends string>(flag: string, value: string | undefined, known: readonly T[]): T[] {
  const names: readonly string[] = value?.split(",") ?? known;
  for (const name of names)
    if (!known.includes(name as T))
      refuse(`--${flag} does not know "${name}"; choose from ${known.join(", ")}`);
  return known.filter((name) => names.includes(name));
}

export function count(flag: string, value: string | undefined): number {
  if (!/^[1-9]\d*$/.test(value ?? "")) refuse(`--${flag} takes a number from 1, not "${value}"`);
  return Number(value);
}

/** The root of a built checkout, or of a release that is named by its version. */
export function checkout(path: string): string {
  const release = Object.values(RELEASES).find(({ version }) => version === path);
  if (release !== undefined) return installReleased(release).root;
  if (!existsSync(commandIn(path)))
    refuse(`${path} is no built checkout: run npm ci and npm run build there`);
  return resolve(path);
}

export function say(line: string): void {
  console.error(`${new Date().toISOString().slice(11, 19)}  ${line}`);
}
