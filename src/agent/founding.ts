/**
 * Tells an agent that starts before the witnesses of a new cluster which groups they will only observe
 * (docs/internals/protocol.md, H6). It reads a copy of their file, which replaces the leader's consent.
 *
 * The copy is under /run, so no backup has it and no reboot keeps it. The agent removes it once it has an answer.
 */
import { readFile, rm } from "node:fs/promises";
import type { AgentConfig } from "../config/agent-file.js";
import { foundingPath } from "../config/founding-path.js";
import { knowsNoTicket } from "./epoch-file.js";

type Founder = Pick<AgentConfig, "cluster" | "agent" | "dataDir"> & {
  readonly groups: readonly { readonly group: string }[];
};

/** The agent's groups that the copy puts in mode `observe`; none without a usable copy. Writes nothing. */
export async function observedAtFounding(
  config: Founder,
  warn: (message: string) => void,
  path: string = foundingPath(config.agent),
): Promise<readonly string[]> {
  const ignore = (why: string): readonly string[] => {
    warn(`${path} is ignored: ${why}`);
    return [];
  };
  try {
    const text = await readFile(path, "utf8");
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

/** Never rejects: once the disk knows of a ticket, a copy that stays is ignored. */
export function endFounding(agent: string): Promise<void> {
  return rm(foundingPath(agent), { force: true }).catch(() => undefined);
}
