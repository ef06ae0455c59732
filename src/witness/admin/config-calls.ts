/** The configuration calls. The text arrives as a stream, because a single request is limited to 64 KiB. */
import { isUtf8 } from "node:buffer";
import { CALLER_PREFIX } from "../../core/model/access.js";
import { type AdminResponse, type Refusal, refuse } from "../../core/model/admin.js";
import { CONFIG_BYTES_MAX } from "../../io/limits/files.js";
import { isRefusal, readQuery } from "../../protocol/admin/requests.js";
import {
  type ConfigBackend,
  type ConfigProposal,
  type ConfigTrial,
  configProposal,
  documentPiece,
} from "../../protocol/admin/wire-config.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";
import { askedBy } from "./roles.js";

type ConfigCall<Request, Response> = (
  request: Request,
  signal: AbortSignal,
  caller: string,
) => Promise<Response | Refusal>;

/** The calls that change or try a configuration decode their own requests, because they check the caller first. */
export interface ConfigCalls {
  readonly get: ConfigBackend["get"];
  readonly try: ConfigCall<AsyncIterable<WireObject>, ConfigTrial>;
  readonly apply: ConfigCall<AsyncIterable<WireObject>, AdminResponse>;
}

const NO_BACKEND = refuse("not_ready", "this server does not store a configuration");

/** `isOpen` says whether the server admits unauthenticated callers. */
export function configCalls(
  backend: ConfigBackend | undefined,
  hasTls: boolean,
  isOpen: boolean,
): ConfigCalls {
  const proposalOf = async (stream: AsyncIterable<WireObject>, signal: AbortSignal, caller: string) => {
    const read = refusalOfCaller(caller, isOpen) ?? (await readProposal(stream, signal));
    return isRefusal(read) ? read : { ...read, by: askedBy(caller, read.by, hasTls) };
  };
  return {
    get: async (query, signal) => backend?.get(query, signal) ?? NO_BACKEND,
    async try(stream, signal, caller) {
      const proposal = await proposalOf(stream, signal, caller);
      return isRefusal(proposal) ? proposal : (backend?.try(proposal, signal) ?? NO_BACKEND);
    },
    async apply(stream, signal, caller) {
      const proposal = await proposalOf(stream, signal, caller);
      return isRefusal(proposal) ? proposal : (backend?.apply(proposal, signal) ?? NO_BACKEND);
    },
  };
}

/** A configuration names programs to run, so this stays restricted even when, without TLS, all other calls are open. */
function refusalOfCaller(caller: string, isOpen: boolean): Refusal | null {
  if (isOpen && caller.startsWith(CALLER_PREFIX.token))
    return refuse(
      "not_allowed",
      "in TLS mode prefer anybody can create a token, so a token cannot change the configuration: use the certificate of an admin, or run the command with sudo on the machine of a witness",
    );
  if (!caller.startsWith(CALLER_PREFIX.unproven)) return null;
  return refuse(
    "not_allowed",
    "changing the configuration needs the certificate of an admin or, without TLS, the local socket: run the command with sudo on the machine of a witness, or give --address with the path of admin.sock in its data directory",
  );
}

async function readProposal(
  stream: AsyncIterable<WireObject>,
  signal: AbortSignal,
): Promise<ConfigProposal | Refusal> {
  const pieces: Uint8Array[] = [];
  let first: WireObject | null = null;
  let length = 0;
  const messages = stream[Symbol.asyncIterator]();
  const gone = new Promise<null>((resolve) =>
    signal.addEventListener("abort", () => resolve(null), { once: true }),
  );
  for (;;) {
    // A cancelled stream ends too, and a partial configuration must not be mistaken for a complete one.
    const next = await Promise.race([messages.next().catch(() => null), gone]);
    if (next === null || signal.aborted) return refuse("invalid", "the configuration did not arrive intact");
    if (next.done === true) break;
    first ??= next.value;
    const piece = readQuery(documentPiece, next.value);
    if (isRefusal(piece)) return piece;
    // Empty pieces count too, so that an endless stream of them hits the limit.
    length += piece.document?.length || 1024;
    if (length > CONFIG_BYTES_MAX)
      return refuse("invalid", `document is longer than ${CONFIG_BYTES_MAX} bytes`);
    pieces.push(piece.document ?? new Uint8Array());
  }
  const document = Buffer.concat(pieces);
  if (!isUtf8(document)) return refuse("invalid", "document is not UTF-8");
  const rest = readQuery(configProposal, first ?? {});
  return isRefusal(rest) ? rest : { ...rest, document: document.toString("utf8") };
}
