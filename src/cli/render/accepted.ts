/** The response to a write: what was decided, and its log index. */

import { namesEpoch, reworded } from "../../core/model/status/legacy-text.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { type Cli, printable } from "../../text/terminal.js";

/** Prints an accepted write. */
export function printAccepted(
  { index, epoch, message }: AcceptedResponse,
  { json }: { readonly json: boolean },
  cli: Cli,
): void {
  if (json) return cli.json({ index, epoch, message });
  const isNamed = epoch === null || namesEpoch(message, epoch);
  cli.out(`${reworded(printable(message))} (log index ${index}${isNamed ? "" : `, epoch ${epoch}`})`);
}
