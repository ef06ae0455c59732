/** Sends a write to the cluster: a switch, a hold or a membership change. */
import type { WriteRequest } from "../../core/model/admin.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import type { Cli } from "../../text/terminal.js";
import { printAccepted } from "../render/accepted.js";
import { withClient } from "./ask.js";
import type { WriteOptions } from "./options.js";

/** Retries until `--patience` runs out; throws `CliError` unless the write was accepted. */
export async function askWrite(
  request: WriteRequest,
  options: WriteOptions,
  cli: Cli,
): Promise<AcceptedResponse> {
  return withClient(options, cli.note, (client) => client.write(request));
}

/** Sends the write with `askWrite`, and prints the response. */
export async function writeAndPrint(request: WriteRequest, options: WriteOptions, cli: Cli): Promise<void> {
  printAccepted(await askWrite(request, options, cli), options, cli);
}
