/**
 * Puts a write to the cluster: a switch, a hold, a change of the members.
 */
import type { WriteRequest } from "../../core/model/admin.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import type { Cli } from "../../text/terminal.js";
import { withClient } from "./ask.js";
import type { WriteOptions } from "./options.js";

/** Asks for as long as the patience lasts; throws `CliError` unless the write was accepted. */
export async function askWrite(
  request: WriteRequest,
  options: WriteOptions,
  cli: Cli,
): Promise<AcceptedResponse> {
  return withClient(options, cli.note, (client) => client.write(request));
}
