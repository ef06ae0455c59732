/** Loads the configuration for a command, or ends the command with its errors. */
import type { ClusterConfig } from "../core/model/config.js";
import { CliError, EXIT } from "./exit-codes.js";

/** Throws `CliError` with everything that is wrong with the file. */
export async function loadConfigOrThrow(file: string): Promise<ClusterConfig> {
  const { loadConfig } = await import("../config/config.js");
  const { formatProblem } = await import("../schema/problem.js");
  const loaded = await loadConfig(file, "start");
  if (loaded.kind === "accepted") return loaded.config;
  const problems = loaded.errors.map(formatProblem).join("\n");
  throw new CliError(EXIT.config, loaded.errors[0]?.code ?? "invalid", problems);
}
