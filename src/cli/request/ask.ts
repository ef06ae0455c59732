/** Connects the command to the client library: builds a client from the options, and maps its errors to exit codes. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { AdminClient } from "../../client/admin-client.js";
import type { Answered, AnswerOf } from "../../client/ask.js";
import type { AdminConnection } from "../../client/connection.js";
import { AdminError } from "../../client/error.js";
import { LOCAL_SOCKET, needsLogin } from "../../client/settings.js";
import type { AdminRequest, AdminResponse, Refusal } from "../../core/model/admin.js";
import type { Deadline } from "../../io/net/deadline.js";
import { cliErrorOf, usageError } from "../exit-codes.js";
import { type AskOptions, isDefault } from "./options.js";

// biome-ignore lint/performance/noBarrelFile: the commands need these for every request
export { type Answered, type AnswerOf, cutOff, expectKind } from "../../client/ask.js";

/** Calls `use` with a client built from the command's options. Throws `CliError` for each `AdminError`. */
export async function withClient<T>(
  { address, identity, tokenFile, caFile, timeout, patience }: AskOptions & { readonly patience?: number },
  note: (text: string) => void,
  use: (client: AdminClient) => Promise<T>,
): Promise<T> {
  if (tokenFile && !caFile && needsLogin(address))
    throw usageError(
      "--token-file needs --ca-file with the cluster's ca.crt, so that only a witness gets the token",
    );
  try {
    return await use(
      new AdminClient({
        address,
        identity,
        tokenFile,
        caFile,
        timeoutMs: Math.max(0, timeout),
        patienceMs: patience,
        onNote: note,
        onWarning: (text) => process.stderr.write(`warning: ${text}\n`),
      }),
    );
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    if (isDefault(address) && error.code.startsWith("admin_")) error.message = withAdvice(error);
    throw cliErrorOf(error);
  }
}

/** The message for a user who gave no address, and got no answer at the default one. */
function withAdvice({ code, message }: AdminError): string {
  return code === "admin_unreachable" && hasStoppedWitness()
    ? "the witness on this machine is not running: start it with `systemctl start pointsman@NAME`, or ask another witness with --address"
    : `${message} (This is only the default address. On a witness's machine, use sudo; elsewhere, give --address or POINTSMAN_ADDRESS. If there is no cluster yet, begin with \`pointsman init\`.)`;
}

/** Whether the standard data directory has a witness's data, but no socket. False if this user cannot read it. */
function hasStoppedWitness(): boolean {
  return existsSync(join(dirname(LOCAL_SOCKET), "identity.json")) && !existsSync(LOCAL_SOCKET);
}

/** Runs `work` on the first witness that can answer; `note` is called for each one that was skipped. */
export function ask<T extends object>(
  options: AskOptions,
  note: (text: string) => void,
  work: (connection: AdminConnection, deadline: Deadline) => Promise<T | Refusal>,
): Promise<Answered<T>> {
  return withClient(options, note, (client) => client.withWitness(work));
}

/** Sends one request, and returns the response of the matching kind. */
export function askRequest<K extends AdminResponse["kind"]>(
  options: AskOptions,
  note: (text: string) => void,
  request: AdminRequest,
  kind: K,
): Promise<AnswerOf<K>> {
  return withClient(options, note, (client) => client.read(request, kind));
}
