/** Loads the example configurations for rehearsals. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { loadConfig } from "../../src/config/config.js";
import type { ClusterConfig } from "../../src/core/model/config.js";

export const EXAMPLES = fileURLToPath(new URL("../../../examples/", import.meta.url));

export async function document(name: string): Promise<ClusterConfig> {
  const loaded = await loadConfig(`${EXAMPLES}${name}`);
  assert.ok(loaded.kind === "accepted");
  return loaded.config;
}
