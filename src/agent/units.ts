/** Brings systemd's units in line with the agent's file: for `agent units`, for `join`, and at each reload. */
import type { AgentConfig } from "../config/agent-file.js";
import { openDatabases } from "./databases.js";
import { installedDropIns, installUnits } from "./host/systemd/install-units.js";
import { ServiceDeadline } from "./host/systemd/service-deadline.js";
import { servicesOf } from "./host/systemd/services.js";
import { leftGroups, withoutLeft } from "./leave/record.js";

/** Calls `tell` with each change and warning. Resolves and rejects as `installUnits` does. */
export async function updateUnits(config: AgentConfig, tell: (change: string) => void): Promise<boolean> {
  const paths = new Set<string>();
  const beforeStart = new Map<string, readonly string[]>();
  for (const [group, one] of await openDatabases(config)) {
    if (one.beforeStart) beforeStart.set(group, one.beforeStart);
    for (const path of [...one.writablePaths, ...((await one.pathsForCopy?.()) ?? [])]) paths.add(path);
    await one.close();
  }
  const isAgentChanged = await installUnits(config, [...paths], beforeStart, tell);
  for (const services of servicesOf(config).values())
    for (const { message } of await services.cautions()) tell(`warning: ${message}`);
  return isAgentChanged;
}

/** The same for a reload, which nobody may be watching. It runs outside the agent's sandbox (leave/as-root.ts). */
export async function reloadUnits({
  config,
}: {
  readonly config: AgentConfig;
}): Promise<{ readonly changes: readonly string[]; readonly isAgentChanged: boolean }> {
  // An update would tie again what the departure has just released.
  if ([...leftGroups(config).values()].some(({ isDone }) => !isDone))
    return { changes: ["a group is leaving, so the units stay as they are"], isAgentChanged: false };
  const [dropped] = droppedGroups(config);
  if (dropped !== undefined)
    throw new Error(
      `the file no longer has group ${dropped}, whose units run here under its lease. Another site would start them too: put the group back, and use \`pointsman leave ${dropped}\` or switch over. To untie them anyway, run \`pointsman agent units\``,
    );
  const changes: string[] = [];
  const isAgentChanged = await updateUnits(withoutLeft(config), (change) => changes.push(change));
  return { changes, isAgentChanged };
}

/** The groups that the file lacks, although their units have a lease on this host. */
function droppedGroups(config: AgentConfig): string[] {
  const { cluster, groups } = config;
  return installedDropIns(config)
    .flatMap(
      (file) => /\/pointsman-lease@(.+)\.service\.d\//.exec(file)?.[1]?.slice(cluster.length + 1) ?? [],
    )
    .filter((name) => {
      const untilMs = new ServiceDeadline(cluster, name).read() ?? 0;
      const hasLease = Number.isFinite(untilMs) && untilMs > performance.now();
      return hasLease && !groups.some(({ group }) => group === name);
    });
}
