/** A configuration, a scenario and a temporary folder for rehearsals. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "../support/directories.js";

export const config = fileURLToPath(new URL("../../../examples/three-sites/topology.yaml", import.meta.url));
export const folder = scratchDirectory({ after }, "rehearse");

export const MOVES = "at 1s isolate a\nexpect primary b within 15s\nat 20s end";

export function scenario(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}
