/** What `agent units` does, for that command and for `join`. */
import { openDatabases } from "../../agent/databases.js";
import { HostError } from "../../agent/host/host-error.js";
import { installUnits } from "../../agent/host/install-units.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { CliError, EXIT } from "../exit-codes.js";

/** Calls `tell` with each change. Throws `CliError`. */
export async function setUpUnits(config: AgentConfig, tell: (change: string) => void): Promise<void> {
  const paths = new Set<string>();
  const beforeStart = new Map<string, readonly string[]>();
  for (const [group, one] of await openDatabases(config)) {
    if (one.beforeStart) beforeStart.set(group, one.beforeStart);
    for (const path of [...one.writablePaths, ...((await one.pathsForCopy?.()) ?? [])]) paths.add(path);
    await one.close();
  }
  await installUnits(config, [...paths], beforeStart, tell).catch((error: Error) => {
    if (error instanceof HostError) throw new CliError(EXIT.unavailable, error.code, error.message);
    if (!("syscall" in error)) throw error;
    throw new CliError(EXIT.unavailable, "hands_data_unwritable", `${error.message}: run this as root`);
  });
}
