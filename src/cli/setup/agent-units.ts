/** What `agent units` does, for that command, for `join` and for `agent reload`. */
import { findHolder } from "../../agent/agent-name.js";
import { loadAgentFile } from "../../agent/checked-file.js";
import { HostError } from "../../agent/host/host-error.js";
import { AGENT_UNIT } from "../../agent/host/systemd/database-units.js";
import { installedDropIns } from "../../agent/host/systemd/install-units.js";
import { hasSystemd, mustSucceed } from "../../agent/host/systemd/systemctl.js";
import { asRoot, isAgentUnit } from "../../agent/leave/as-root.js";
import { updateUnits } from "../../agent/units.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { messageOf } from "../../runtime/failure.js";
import { CliError, EXIT } from "../exit-codes.js";

/** Calls `tell` with each change. Throws `CliError`. */
export async function setUpUnits(config: AgentConfig, tell: (change: string) => void): Promise<void> {
  await updateUnits(config, tell).catch((error: Error) => {
    if (error instanceof HostError) throw new CliError(EXIT.unavailable, error.code, error.message);
    if (!("syscall" in error)) throw error;
    throw new CliError(EXIT.unavailable, "hands_data_unwritable", `${error.message}: run this as root`);
  });
}

/**
 * The first part of a reload, which may run in the agent's sandbox. Resolves with false if systemd is going to repeat
 * the reload, because a successor that started now would inherit an outdated sandbox.
 */
export async function setUpUnitsForReload(
  file: string,
  pidFile: string | undefined,
  tell: (change: string) => void,
): Promise<boolean> {
  if (!hasSystemd() || process.getuid?.() !== 0) return true;
  const loaded = await loadAgentFile(file, pidFile);
  // The successor reports a file with errors, and one that names no running agent.
  if (loaded.kind === "refused") return true;
  const { config } = loaded;
  if (findHolder(`${config.cluster}/${config.agent}`) === null) return true;
  // Even a plain service needs the file for needrestart.
  const needsUnits = isAgentUnit() || config.groups.some(({ services, database }) => services || database);
  if (!needsUnits && installedDropIns(config).length === 0) return true;
  try {
    const { changes, isAgentChanged } = await asRoot("units", { config });
    for (const change of changes) tell(change);
    if (!isAgentChanged || !isAgentUnit()) return true;
    // systemd runs the job under way once more, and whoever waits for it gets the second result.
    await mustSucceed(["reload", "--no-block", AGENT_UNIT]);
    tell("the agent's unit has changed, so systemd repeats the reload");
    return false;
  } catch (thrown) {
    // A package's upgrade reloads the agent, and must not be held up by a unit.
    tell(`warning: the units could not be updated: ${messageOf(thrown)}`);
    return true;
  }
}
