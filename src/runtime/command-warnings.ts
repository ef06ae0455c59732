/** Warns at startup about user programs that cannot be started here, while there is still time to fix them. */
import { adviseCommandsHere, type ConfiguredCommand } from "../config/commands.js";
import type { Log } from "../io/log/log.js";
import { formatPath } from "../schema/problem.js";

/** Not awaited: a program may be on an unresponsive file system. */
export function warnOfCommands(commands: readonly ConfiguredCommand[], log: Log): void {
  void adviseCommandsHere(commands).then((advice) => {
    for (const { code, path, message, remedy } of advice)
      log.warn({ code }, `${formatPath(path)}: ${message}. ${remedy}`);
  });
}
