/** The response to a write. */

import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { type Cli, printable } from "../../text/terminal.js";

/** Prints an accepted write. */
export function printAccepted(
  { index, epoch, message }: AcceptedResponse,
  { json }: { readonly json: boolean },
  cli: Cli,
): void {
  if (json) cli.json({ index, epoch, message });
  else cli.out(printable(message));
}
