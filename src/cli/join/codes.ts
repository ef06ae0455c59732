/** Why `invite` or `join` refuses. */
import { CliError, EXIT } from "../exit-codes.js";

const AGAIN = "run `pointsman invite` again, and use the new line";

export const JOIN_CODES = {
  invitation_damaged: [
    "the invitation was altered or cut short",
    "copy the whole line that `pointsman invite` printed",
  ],
  invitation_expired: ["the invitation has expired", AGAIN],
  invitation_used: [
    "another machine has used the invitation",
    "each machine needs its own; `pointsman history` shows who used this one",
  ],
  invitation_withdrawn: ["the invitation was withdrawn, or the cluster does not know it", AGAIN],
  invitation_unattended: [
    "no `pointsman invite` is waiting at that witness",
    `use the address that it printed; if it has stopped, ${AGAIN}`,
  ],
  invitation_foreign: [
    "the server belongs to another cluster, or has another CA",
    "use the address that `pointsman invite` printed",
  ],
  cannot_invite: [
    "the cluster cannot take this witness or agent by invitation",
    "the message says what to do first",
  ],
} as const satisfies Record<string, readonly [meaning: string, remedy: string]>;

export function joinError(
  code: keyof typeof JOIN_CODES,
  what: string = JOIN_CODES[code][0],
  remedy: string = JOIN_CODES[code][1],
): CliError {
  return new CliError(EXIT.refused, code, `${what}: ${remedy}`);
}

/** Something on the joining machine has to be fixed. */
export function notReady(...problems: readonly string[]): CliError {
  const lines = [...problems, "Fix this, then repeat the same command"];
  return new CliError(EXIT.unavailable, "machine_not_ready", lines.join("\n"));
}

export function occupied(
  path: string,
  whose: string,
  remedy = "If that is no longer in use, move it away and repeat the command",
): CliError {
  const message = `${path} belongs to ${whose}, and nothing was changed. Is this the right machine? ${remedy}`;
  return new CliError(EXIT.refused, "file_exists", message);
}
