/** Programs of others that a test needs. */
import { spawnSync } from "node:child_process";

/** For `test(name, { skip: skipWithout(…) }, …)`: in CI nothing is skipped, so that what cannot run fails. */
export function skipWithout(...programs: readonly string[]): string | false {
  if (process.env["CI"] === "true") return false;
  const missing = programs.filter((name) => spawnSync("sh", ["-c", 'command -v "$0"', name]).status !== 0);
  return missing.length > 0 && `not installed: ${missing.join(", ")}`;
}
