/** A host keeps its agent's name and certificate after its last group has left, and only earlier versions name it. */
import type { AdminClient } from "../../client/admin-client.js";
import { parseConfig } from "../../config/config.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { agentsOf } from "./neighbours.js";

/** The earlier versions of the configuration that the cluster still has, the newest first. */
export async function earlierConfigs(client: AdminClient): Promise<readonly ClusterConfig[]> {
  const { version: current, versions } = await client.getConfig();
  const configs: ClusterConfig[] = [];
  for (const { version, hasDocument } of versions.toSorted((one, other) => other.version - one.version)) {
    if (!hasDocument || version === current) continue;
    const { document } = await client.getConfig({ version, withDocument: true });
    const read = parseConfig(document ?? "", `version ${version}`, "start", 1);
    if (read.kind === "accepted") configs.push(read.config);
  }
  return configs;
}

/** The agent that these hosts had last, unless its name has gone to another host since. `configs`: newest first. */
export function lastAgentOf(
  configs: readonly ClusterConfig[],
  site: string,
  hosts: readonly string[],
): string | undefined {
  const elsewhere = new Set<string>();
  for (const config of configs) {
    const [name, ...others] = agentsOf(config, site, hosts);
    if (name !== undefined) return others.length > 0 || elsewhere.has(name) ? undefined : name;
    for (const one of agentsOf(config, site)) elsewhere.add(one);
  }
  return undefined;
}
