/**
 * Tells an agent that starts before the witnesses of a new cluster which groups they will only observe
 * (docs/internals/protocol.md, H6). It reads a copy of their file, which replaces the leader's consent.
 *
 * The copy is laid only once (cli/setup/first-start.ts), and outlasts a reboot. The agent removes it at the cluster's
 * first answer, and a group cannot be enabled before that. A copy that comes back from a backup does not count.
 */
import { readFile, rm, stat } from "node:fs/promises";
import type { AgentConfig } from "../config/agent-file.js";
import { foundingPath } from "../config/founding-path.js";
import { knowsNoTicket } from "./epoch-file.js";
import { markJoining } from "./joining.js";

/** How far apart the two times of a newly written file may be. Unit: ms. */
const WRITING_MS = 1000;

type Founder = Pick<AgentConfig, "cluster" | "agent" | "dataDir"> & {
  readonly groups: readonly { readonly group: string }[];
};

/** The agent's groups that the copy puts in mode `observe`; none without a usable copy. Writes nothing. */
export async function observedAtFounding(
  config: Founder,
  warn: (message: string) => void,
): Promise<readonly string[]> {
  const path = foundingPath(config.dataDir);
  const ignore = (why: string): readonly string[] => {
    warn(`${path} is ignored: ${why}`);
    return [];
  };
  try {
    const text = await readFile(path, "utf8");
    // Restoring a file brings its time of modification back, but only the kernel sets the time of its last change.
    const { mtimeMs, ctimeMs } = await stat(path);
    if (ctimeMs > mtimeMs + WRITING_MS) return ignore("it was restored, or its attributes were changed");
    if (!(await knowsNoTicket(config.dataDir, config))) return ignore("this host is not new to the cluster");
    // Agents need the cluster's schema for nothing else.
    const { parseConfig } = await import("../config/config.js");
    const parsed = parseConfig(text, path, "start");
    if (parsed.kind === "refused") return ignore("it has errors, which `pointsman config check` shows");
    const { cluster, groups } = parsed.config;
    if (cluster !== config.cluster) return ignore(`it is for cluster ${cluster}`);
    const observed = new Set(groups.filter(({ mode }) => mode === "observe").map(({ id }) => id));
    return config.groups.map(({ group }) => group).filter((group) => observed.has(group));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return code === "ENOENT" ? [] : ignore(message);
  }
}

/** Lets the units of those groups start at boot, although they are about to be tied to the lease. */
export async function markFounding(config: Founder, warn: (message: string) => void): Promise<void> {
  for (const group of await observedAtFounding(config, warn)) await markJoining(config, group, true);
}

/** Never rejects: once the disk knows of a ticket, a copy that stays is ignored. */
export function endFounding(dataDir: string): Promise<void> {
  return rm(foundingPath(dataDir), { force: true }).catch(() => undefined);
}
