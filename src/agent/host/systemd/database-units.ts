/** What a database needs of systemd: room in the agent's sandbox, its own unit, and the fence at boot. */
import { constants } from "node:fs";
import { access } from "node:fs/promises";
import { join } from "node:path";
import type { GroupResources } from "../../../config/host-config.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { hasSystemd, showUnits } from "./systemctl.js";

export const AGENT_UNIT = "pointsman-agent.service";
export const FENCE_UNIT = "pointsman-fence.service";

/** Lines for the agent's `[Service]`. The database's user may keep its password, or its data, below /home. */
export function sandboxLines(writablePaths: readonly string[]): string[] {
  if (writablePaths.length === 0) return [];
  return [
    "ProtectHome=read-only",
    ...writablePaths.map((path) => `ReadWritePaths=${JSON.stringify(`-${path}`).replaceAll("%", "%%")}`),
  ];
}

/** The fields of a `Database` that concern units. */
export interface UnitNeeds {
  readonly writablePaths: readonly string[];
  readonly beforeStart?: readonly string[];
}

/** The start of each `managedFile`'s name. */
export const MANAGED = "managed-";

/** This file exists from a database's first deadline or job until its release. */
export function managedFile(dataDir: string, group: string): string {
  return join(dataDir, MANAGED + group);
}

/** The drop-in for the database's own unit. `+` frees the command from that unit's user and sandbox. */
export function databaseDropIn(beforeStart: readonly string[], dataDir: string, group: string): string {
  const ifManaged = ["/bin/sh", "-c", '[ ! -e "$0" ] || exec "$@"', managedFile(dataDir, group)];
  const words = [...ifManaged, ...beforeStart].map((word) => JSON.stringify(word).replace(/[%$]/g, "$&$&"));
  return `[Service]\nExecStartPre=+${words.join(" ")}\n`;
}

/** None unless the agent's unit is installed. Rejects with `hands_tool_failed`. */
export async function unitFaults(
  { database, ports }: GroupResources,
  { writablePaths, beforeStart }: UnitNeeds,
): Promise<HostFault[]> {
  if (!hasSystemd()) return [];
  const [agent, fence, own] = await showUnits([
    AGENT_UNIT,
    FENCE_UNIT,
    ...(database?.unit ? [database.unit] : []),
  ]);
  if (agent?.LoadState !== "loaded") return [];
  const faults: HostFault[] = [];
  const add = (message: string, blocks: boolean): void =>
    void faults.push({ code: "hands_unit_unfit", message, blocks });
  const remedy = "run `sudo pointsman agent units`";
  const listed = agent.ReadWritePaths.replaceAll('"', "")
    .split(/(?:^| )[-+]*(?=\/)/)
    .filter(Boolean);
  for (const path of writablePaths) {
    const isListed =
      agent.ProtectSystem !== "strict" || listed.some((top) => `${path}/`.startsWith(`${top}/`));
    // A running agent keeps the sandbox that it was started with.
    const code = await access(path, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code);
    if (!isListed || code === "EROFS")
      add(`the agent's unit cannot write to ${path}: ${remedy}, then reload the agent`, true);
  }
  if (own !== undefined && own.LoadState !== "loaded")
    add(`unit ${own.Id} is ${own.LoadState}: install it, or correct \`database\` in the agent's file`, true);
  if (beforeStart && own?.LoadState === "loaded" && !own.DropInPaths.includes("/zz-pointsman-"))
    faults.push({
      code: "database_caution",
      message: `${own.Id} would start writable just after its configuration was replaced: ${remedy}`,
      blocks: false,
    });
  if (ports !== null && fence?.UnitFileState !== "enabled")
    add(`after a reboot, the fenced ports would be open until the agent starts: ${remedy}`, false);
  return faults;
}
