/** Warns of a `secretFile` whose password looks like a mistake, for every kind that has one. */
import type { HostFault } from "../../core/model/status/readiness.js";
import { resolveSecret } from "../../io/secrets/secret.js";
import type { DatabaseConfig } from "./drivers.js";

export async function passwordCautions(config: DatabaseConfig | undefined): Promise<HostFault[]> {
  const path = config !== undefined && "secretFile" in config ? config.secretFile : null;
  if (path === null) return [];
  // The kind's own check reports a file that cannot be used.
  const secret = await resolveSecret({ kind: "file", path }, {}, "password").catch(() => null);
  return secret?.doubt ? [{ code: "database_caution", message: secret.doubt, blocks: false }] : [];
}
