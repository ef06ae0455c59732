/**
 * Which groups have left this host: one file each in the data directory.
 *
 * The record outranks the agent's file, because configuration management may put a group's entry back there, and a
 * gate for it would then shut out the primary's clients with no witness to open it.
 */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { AgentConfig } from "../../config/agent-file.js";
import { isLeaveBaseline, type LeaveBaseline } from "../../core/agent/database/leave.js";
import { replaceFile } from "../../io/files.js";
import { forgetEpochs } from "../epoch-file.js";
import { groupsOf, type LeaveRole } from "./contract.js";
import type { Listener } from "./listeners.js";

const LEFT = "left-";
/** A group that was added again, and whose former epochs may still be on the disk. */
const RETURNED = "returned-";
/** The programs that a departure which is under way has found behind the group's ports. */
const FOUND = "found-";

export interface LeftGroup {
  readonly role: LeaveRole;
  readonly isDone: boolean;
  /** What stays on this host, in the operator's words. */
  readonly remark?: string;
  /** Until a primary's departure is done: what its database must have. */
  readonly baseline?: LeaveBaseline;
}

type Owner = Pick<AgentConfig, "cluster" | "agent" | "dataDir">;

/** By group. A record that cannot be read counts as none, which leaves the group fenced. */
export function leftGroups({ cluster, dataDir }: Owner): ReadonlyMap<string, LeftGroup> {
  const left = new Map<string, LeftGroup>();
  for (const group of namesAfter(LEFT, dataDir)) {
    try {
      const {
        cluster: its,
        role,
        isDone,
        remark,
        baseline,
      } = JSON.parse(readFileSync(join(dataDir, LEFT + group), "utf8"));
      if (its === cluster && ["primary", "standby", "observed"].includes(role))
        left.set(group, {
          role,
          isDone: isDone === true,
          ...(typeof remark === "string" && { remark }),
          ...(isLeaveBaseline(baseline) && { baseline }),
        });
    } catch {
      // See above.
    }
  }
  return left;
}

export function recordLeft({ cluster, dataDir }: Owner, group: string, record: LeftGroup): Promise<void> {
  return replaceFile(join(dataDir, LEFT + group), `${JSON.stringify({ cluster, ...record })}\n`);
}

/** A record that cannot be read counts as none, which leaves the ports shut. */
export function foundPrograms({ dataDir }: Owner, group: string): Listener[] {
  try {
    return [...JSON.parse(readFileSync(join(dataDir, FOUND + group), "utf8"))];
  } catch {
    return [];
  }
}

export async function recordFound(config: Owner, group: string, more: readonly Listener[]): Promise<void> {
  const others = foundPrograms(config, group).filter(({ unit }) => !more.some((one) => one.unit === unit));
  if (more.length > 0)
    await replaceFile(join(config.dataDir, FOUND + group), JSON.stringify([...others, ...more]));
}

export function forgetFound({ dataDir }: Pick<Owner, "dataDir">, group: string): void {
  rmSync(join(dataDir, FOUND + group), { force: true });
}

/** Call it before a group of this name is added to the agent's file. */
export function forgetLeft({ dataDir }: Pick<Owner, "dataDir">, group: string): void {
  forgetFound({ dataDir }, group);
  const file = join(dataDir, LEFT + group);
  if (existsSync(file)) renameSync(file, join(dataDir, RETURNED + group));
}

/** Without the groups whose departure is complete; `config` itself if it names none. `warn` hears of each. */
export function withoutLeft(config: AgentConfig, warn?: (message: string) => void): AgentConfig {
  const left = leftGroups(config);
  const gone = groupsOf(config).filter((group) => left.get(group)?.isDone);
  if (gone.length === 0) return config;
  for (const group of gone)
    warn?.(
      `group ${group} has left Pointsman, so its entry in the agent's file is ignored: remove the entry, also from configuration management. To manage the group again, use \`pointsman add\`, or rename ${join(config.dataDir, LEFT + group)} to ${RETURNED + group}`,
    );
  const stays = ({ group }: { readonly group: string }): boolean => !gone.includes(group);
  return {
    ...config,
    groups: config.groups.filter(stays),
    ...(config.balancers && { balancers: config.balancers.filter(stays) }),
  };
}

/** The groups whose traffic no gate may block, although their departure was interrupted. */
export function freedGroups(config: Owner): string[] {
  return [...leftGroups(config)].flatMap(([group, { role, isDone }]) =>
    isDone || role === "standby" ? [] : group,
  );
}

/**
 * With its former epochs, a group that is added again would start behind a shut gate, and so would any other new
 * group, which might be that one under a new name. Call it while no other process writes the epochs.
 */
export async function forgetPastEpochs(config: Owner): Promise<void> {
  const returned = namesAfter(RETURNED, config.dataDir);
  const done = [...leftGroups(config)].flatMap(([group, { isDone }]) => (isDone ? group : []));
  if (returned.length + done.length > 0) await forgetEpochs(config.dataDir, config, [...returned, ...done]);
  for (const group of returned) rmSync(join(config.dataDir, RETURNED + group), { force: true });
}

function namesAfter(prefix: string, directory: string): string[] {
  try {
    return readdirSync(directory)
      .filter((name) => name.startsWith(prefix) && !name.endsWith(".new"))
      .map((name) => name.slice(prefix.length));
  } catch {
    // The agent has never run here, or this user may not look.
    return [];
  }
}
