/** The hash by which witnesses compare configurations. */
import { createHash } from "node:crypto";
import type { ClusterConfig } from "../core/model/config.js";
import { isObject } from "../core/model/log/shape.js";

/** SHA-256 in hex of the configuration's canonical JSON: keys sorted, no blanks. */
export function hashConfig(config: ClusterConfig): string {
  return createHash("sha256")
    .update(JSON.stringify(withSortedKeys(config)))
    .digest("hex");
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys);
  if (!isObject(value)) return value;
  const sorted: Record<string, unknown> = {};
  for (const key of Object.keys(value).sort()) sorted[key] = withSortedKeys(value[key]);
  return sorted;
}
