/** The firewall's warnings for a machine that `init` or `join` makes a witness. */
import type { WitnessConfig } from "../../../core/model/config.js";
import { type Cli, printable } from "../../../text/terminal.js";
import { witnessPorts } from "./ports.js";
import { firewallWarnings } from "./warnings.js";

/** `self` has the addresses at which it listens. `witnesses`: the peer addresses of the cluster. */
export async function noteBlockedPorts(
  self: WitnessConfig,
  witnesses: readonly string[],
  cli: Cli,
): Promise<void> {
  for (const { what, problem } of await firewallWarnings(() => witnessPorts(self), witnesses))
    cli.note(printable(`warning: ${what}: ${problem}`));
}
