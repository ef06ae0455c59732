/** Loads the example configurations for rehearsals. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { loadConfig } from "../../src/drivers/config/config.js";

export const EXAMPLES = fileURLToPath(new URL("../../../examples/", import.meta.url));

export async function document(name: string): Promise<ClusterConfig> {
  const loaded = await loadConfig(`${EXAMPLES}${name}`);
  assert.ok(loaded.kind === "accepted");
  return loaded.config;
}
