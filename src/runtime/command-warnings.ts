/** Tells at a start which programs of the user's cannot be started here, while there is time to correct it. */
import { adviseCommandsHere, type ConfiguredCommand } from "../config/commands.js";
import type { Log } from "../io/log/log.js";
import { formatPath } from "../schema/problem.js";

/** Nobody waits for it: a program may lie on a file system that does not answer. */
export function warnOfCommands(
  commands: readonly Pick<ConfiguredCommand, "path" | "command">[],
  log: Log,
): void {
  void adviseCommandsHere(commands).then((advice) => {
    for (const { code, path, message, remedy } of advice)
      log.warn({ code }, `${formatPath(path)}: ${message}. ${remedy}`);
  });
}
