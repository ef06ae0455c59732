/**
 * `join` ties a live service's units to the lease before any agent has recorded that the group only observes. If it is
 * interrupted, they must still start at boot, so it leaves a mark that the lease's unit reads.
 *
 * The mark counts only while the epoch file does not name the group, and goes when it does. It is a file of its own,
 * because a running agent may be writing the epoch file.
 */
import { rm } from "node:fs/promises";
import type { AgentConfig } from "../config/agent-file.js";
import { replaceFile } from "../io/files.js";
import { EpochFile, newGroups } from "./epoch-file.js";
import { joiningPath } from "./host/systemd/service-deadline.js";

/** Resolves with whether the group's units start at boot. Rejects with a StorageError, or the file system's error. */
export async function markJoining(
  config: Pick<AgentConfig, "cluster" | "agent" | "dataDir"> & { groups: readonly { group: string }[] },
  group: string,
  isObserved: boolean,
): Promise<boolean> {
  const path = joiningPath(config.dataDir, group);
  await rm(path, { force: true });
  const names = config.groups.map((one) => one.group);
  if (!isObserved || !(await newGroups(config.dataDir, config, names)).includes(group)) return false;
  const { memory } = await EpochFile.read(config.dataDir, config);
  if (!Object.hasOwn(memory, group)) await replaceFile(path, "");
  return true;
}
