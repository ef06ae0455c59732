/**
 * The small configuration for tests of the whole core: two sites with three services each, three witnesses, one group.
 */
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import type { ClusterConfig, GroupConfig } from "../../src/core/model/config.js";

/** The configuration; `change` alters its group. */
export function twoSites(change: Partial<GroupConfig> = {}): ClusterConfig {
  const config = documentOf(SMALL_CLUSTER);
  return { ...config, groups: config.groups.map((group) => ({ ...group, ...change })) };
}
