/**
 * The client side of the admin API: one connection to one witness, for the command line and our own programs.
 *
 * After a failed write, it tells the caller whether the write may have happened. Nothing is sent until the connection
 * is ready, so `admin_unreachable` means that nothing was sent. From then on, a write that ends without a response from
 * the witness is the refusal `unknown_outcome`, whatever the network error. grpc-js has no connect timeout and would
 * read proxy variables from the environment; both are handled here.
 */

import {
  type CallOptions,
  Client,
  connectivityState,
  Metadata,
  type requestCallback,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { type Refusal, refuse } from "../core/model/admin.js";
import { isSafeToRetry } from "../core/model/code.js";
import { Deadline } from "../io/net/deadline.js";
import { dial } from "../io/net/dial.js";
import { splitHostPort } from "../io/net/host-port.js";
import type { Identity } from "../io/tls/verify.js";
import { clientMethod } from "../protocol/admin/client-method.js";
import { fromGrpcStatus } from "../protocol/admin/grpc-status.js";
import {
  type CodecMethodName,
  type CoreMethodName,
  METHODS,
  type MethodRequest,
  type MethodResponse,
  methodFor,
} from "../protocol/admin/methods.js";
import type { WatchQuery } from "../protocol/admin/requests.js";
import type { BackupChunk, WatchMessage } from "../protocol/admin/wire.js";
import { type ConfigProposal, configProposal } from "../protocol/admin/wire-config.js";
import type { Codec, WireObject } from "../protocol/protobuf/codec.js";
import { abortableTarget } from "./abortable-target.js";
import { type Login, WitnessCredentials } from "./connection-tls.js";

/** Stable codes for a call that got no response from the witness; docs/reference/errors.md explains each. */
export const ADMIN_CLIENT_CODES = {
  admin_unreachable: "no connection to that address in time, or the witness has too many; nothing was sent",
  admin_no_answer: "the connection broke or the time ran out before a read was answered",
  admin_failed: "the server at that address is not a witness of this release, or it failed",
  admin_no_tls: "a login was given, and the witness does not answer with TLS; nothing was sent",
  admin_untrusted:
    "the server at that address has no witness certificate from this cluster; nothing was sent",
} as const satisfies Record<string, string>;

export type AdminClientCode = keyof typeof ADMIN_CLIENT_CODES;

/** A call that got no response from the witness. Never thrown for a write that may have happened. */
export class AdminClientError extends Error {
  override readonly name = "AdminClientError";
  readonly code: AdminClientCode;
  /** Another witness, or the same one later, may answer. */
  readonly retriable: boolean;
  /** The port accepted the connection and said nothing, which tells more than a port that is closed. */
  readonly isUnanswered: boolean;

  constructor(code: AdminClientCode, message: string, cause: unknown, isUnanswered: boolean = false) {
    super(message, { cause });
    this.code = code;
    this.retriable = code !== "admin_failed";
    this.isUnanswered = isUnanswered;
  }
}

/** The result of one exercise entry: applied at log `index`, or refused. */
export type ExerciseAnswer = { readonly kind: "applied"; readonly index: number } | Refusal;

/** A call with a single response. Refusals are values; other failures throw `AdminClientError`. */
type Call<Name extends CodecMethodName, Request = MethodRequest<Name>> = (
  request: Request,
  timeoutMs: number,
) => Promise<MethodResponse<Name> | Refusal>;

/** One connection to one witness. */
export interface AdminConnection {
  readonly address: string;
  /** The identity in the witness's certificate; absent without TLS. */
  readonly witness?: Identity | undefined;
  request: Call<CoreMethodName>;
  history: Call<"History">;
  /**
   * Yields until the consumer breaks, `signal` aborts, or the stream ends. Returns the refusal with which the witness
   * ended it; throws `AdminClientError` when the connection broke.
   */
  watch(query: WatchQuery, signal: AbortSignal): AsyncGenerator<WatchMessage, Refusal | null, undefined>;
  /**
   * Yields the chunks of a backup; `silenceMs` without one ends it. Returns the refusal with which the witness
   * ended it; throws `AdminClientError` when the connection broke.
   */
  backup(silenceMs: number): AsyncGenerator<BackupChunk, Refusal | null, undefined>;
  /** One result per entry, in order; a single refusal if the witness accepted none because it is not the leader. */
  exercise(entries: readonly Uint8Array[], timeoutMs: number): Promise<readonly ExerciseAnswer[] | Refusal>;
  testNotify: Call<"TestNotify">;
  /** Sends the heartbeat with the given name. */
  beat: Call<"Beat", string>;
  planLeave: Call<"PlanLeave">;
  getConfig: Call<"GetConfig">;
  tryConfig: Call<"TryConfig", ConfigProposal>;
  applyConfig: Call<"ApplyConfig", ConfigProposal>;
  join: Call<"Join">;
  relayJoin: Call<"RelayJoin">;
  /** Ends the connection at once, with any call that is still running. */
  close(): void;
}

/** Size of one piece of configuration text, well below a witness's message limit. Unit: bytes. */
const PIECE_BYTES = 32 * 1024;

const CHANNEL_OPTIONS = {
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_retries": 0,
  "grpc.keepalive_time_ms": 5_000,
  "grpc.keepalive_timeout_ms": 5_000,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  "grpc.max_receive_message_length": 64 * 1024 * 1024,
};

/**
 * Connects to a witness. Throws `AdminClientError` `admin_unreachable` if that takes longer than `timeoutMs` or
 * `signal` aborts. `address` is `host:port`, or `unix:PATH` for a local socket, which needs no `login`. With a `login`,
 * nothing is sent to a port without TLS.
 */
export async function connectAdmin(
  address: string,
  timeoutMs: number,
  signal?: AbortSignal,
  login?: Login,
): Promise<AdminConnection> {
  const deadline = Deadline.in(timeoutMs);
  const trust = login === undefined || address.startsWith("unix:") ? null : login.trust;
  const credentials = new WitnessCredentials(trust);
  const metadata = new Metadata();
  // Without this, a witness of 0.5.0 reports the mode `observe` as `hold`. Later ones ignore it.
  metadata.set("pointsman-vocabulary", "all");
  if (trust !== null && login?.token !== undefined) metadata.set("authorization", `Bearer ${login.token}`);
  const closed = new AbortController();
  const { target, options } = abortableTarget(address, closed.signal);
  let client: Client;
  try {
    client = new Client(target, credentials, { ...CHANNEL_OPTIONS, ...options });
  } catch (thrown) {
    throw new AdminClientError("admin_unreachable", `${address} is not an address: give host:port`, thrown);
  }
  const close = (): void => {
    client.close();
    closed.abort();
  };
  const problem = await ready(client, deadline, signal);
  const { handshake, isUnanswered } = credentials;
  if (problem === null)
    return {
      ...connection(client, address, metadata),
      witness: handshake?.kind === "verified" ? handshake.identity : undefined,
      close,
    };
  close();
  if (isUnanswered) throw unansweredError(address, problem);
  if (handshake?.kind === "invalid")
    throw new AdminClientError(
      "admin_untrusted",
      `${address} is not trusted: ${handshake.what}. Is the identity or CA file that of this cluster?`,
      null,
    );
  if (handshake?.kind === "failed")
    throw new AdminClientError(
      "admin_no_tls",
      `${address}: ${handshake.what}. If this cluster has no TLS, give --identity none`,
      null,
    );
  const failure = problem === "refused" ? await diagnoseAddress(address, deadline, signal) : problem;
  throw new AdminClientError(
    "admin_unreachable",
    `no witness answers at ${address} (${failure}): is it running, and is this its admin address?`,
    null,
  );
}

/**
 * A witness with too many connections lets a new one wait, and then closes it. It cannot say why, because it has not
 * read whether the client speaks TLS.
 */
function unansweredError(address: string, problem: string): AdminClientError {
  const message =
    problem === "refused"
      ? `${address} closed the connection without an answer, as a witness does when it has too many connections: its log says where they come from. Stop that program, or run this on the witness's machine without --address. If the log says nothing: is this its admin address?`
      : `no witness answers at ${address} (${problem}), although the port is open: is it frozen, or does it have too many connections?`;
  return new AdminClientError("admin_unreachable", message, null, true);
}

/**
 * Resolves to null once the channel is ready, or to the reason why it is not. A refused connection ends the wait at
 * once; silence ends it at the deadline.
 */
function ready(client: Client, deadline: Deadline, signal: AbortSignal | undefined): Promise<string | null> {
  const channel = client.getChannel();
  const endAt = Date.now() + deadline.leftMs;
  return new Promise((resolve) => {
    const end = (problem: string | null): void => {
      signal?.removeEventListener("abort", giveUp);
      resolve(problem);
    };
    const giveUp = (): void => end("given up");
    const look = (): void => {
      // Also called when the channel is closed after the wait was aborted.
      if (signal?.aborted) return giveUp();
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) end(null);
      else if (state === connectivityState.TRANSIENT_FAILURE) end("refused");
      else {
        channel.watchConnectivityState(state, endAt, (late) => {
          if (late === undefined) look();
          else end("silence");
        });
      }
    };
    signal?.addEventListener("abort", giveUp);
    look();
  });
}

const NETWORK_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ENOENT: "there is no such socket",
  EACCES: "permission denied; try sudo",
  EHOSTUNREACH: "no route to it",
  ENETUNREACH: "no route to it",
  ENOTFOUND: "its name does not resolve",
  EAI_AGAIN: "its name does not resolve",
};

/** gRPC does not report why a channel failed, so this opens a plain connection to get the system's error. */
function diagnoseAddress(address: string, deadline: Deadline, signal?: AbortSignal): Promise<string> {
  if (signal?.aborted) return Promise.resolve("given up");
  const to = address.startsWith("unix:") ? { path: address.slice("unix:".length) } : splitHostPort(address);
  if (typeof to === "string") return Promise.resolve(`the address ${to}`);
  return new Promise((resolve) => {
    const { leftMs } = deadline;
    const timer = setTimeout(() => end("silence"), leftMs);
    const giveUp = (): void => end("given up");
    signal?.addEventListener("abort", giveUp);
    const end = (reason: string): void => {
      signal?.removeEventListener("abort", giveUp);
      clearTimeout(timer);
      stop();
      resolve(reason);
    };
    const stop = dial({ to, timeoutMs: leftMs }, (result) => {
      if (result instanceof Error) {
        const { code, message } = result as NodeJS.ErrnoException;
        end(NETWORK_ERRORS[code ?? ""] ?? code ?? message);
      } else {
        result.destroy();
        end("something is listening there but does not speak gRPC");
      }
    });
  });
}

function connection(client: Client, address: string, metadata: Metadata): Omit<AdminConnection, "close"> {
  /** Starts a call with `send`, and decodes its single response. */
  async function exchange<Name extends CodecMethodName>(
    name: Name,
    timeoutMs: number,
    send: (options: CallOptions, callback: requestCallback<WireObject>) => void,
  ): Promise<MethodResponse<Name> | Refusal> {
    const { response, isWrite } = METHODS[name];
    const answer = await new Promise<WireObject | ServiceError>((resolve) =>
      send({ deadline: Date.now() + timeoutMs }, (error, wire) => resolve(error ?? wire ?? {})),
    );
    if (!(answer instanceof Error)) return readAnswer(address, response, answer);
    const refusal = fromGrpcStatus(answer);
    if (refusal !== null) return refusal;
    if (isWrite && answer.code !== status.UNIMPLEMENTED) return lostWrite(answer, address, timeoutMs);
    throw noResponseError(answer, address);
  }

  function unary<Name extends CodecMethodName>(name: Name): Call<Name> {
    return async (request, timeoutMs) => {
      const method = clientMethod(name);
      const wire = METHODS[name].request.encode(request);
      return exchange(name, timeoutMs, (options, callback) =>
        client.makeUnaryRequest(...method, wire, metadata, options, callback),
      );
    };
  }

  /** Sends the configuration text in pieces, with all other fields in the first message. */
  function upload<Name extends "TryConfig" | "ApplyConfig">(name: Name): Call<Name, ConfigProposal> {
    return async (proposal, timeoutMs) => {
      const method = clientMethod(name);
      const document = Buffer.from(proposal.document);
      return exchange(name, timeoutMs, (options, callback) => {
        const call = client.makeClientStreamRequest(...method, metadata, options, callback);
        for (let at = 0; at === 0 || at < document.length; at += PIECE_BYTES)
          call.write({
            ...(at === 0 ? configProposal.encode(proposal) : {}),
            document: document.subarray(at, at + PIECE_BYTES),
          });
        call.end();
      });
    };
  }

  return {
    address,
    request: async (request, timeoutMs) => unary(methodFor(request))(request, timeoutMs),
    history: unary("History"),
    testNotify: unary("TestNotify"),
    beat: (name, timeoutMs) => unary("Beat")({ name }, timeoutMs),
    join: unary("Join"),
    relayJoin: unary("RelayJoin"),
    planLeave: unary("PlanLeave"),
    getConfig: unary("GetConfig"),
    tryConfig: upload("TryConfig"),
    applyConfig: upload("ApplyConfig"),

    async exercise(entries, timeoutMs) {
      const method = clientMethod("Exercise");
      const call = client.makeBidiStreamRequest(...method, metadata, { deadline: Date.now() + timeoutMs });
      for (const [tag, data] of entries.entries()) call.write({ requests: [{ tag, data }] });
      call.end();
      const answers: ExerciseAnswer[] = [];
      try {
        for await (const wire of call as AsyncIterable<ExerciseAnswers>)
          for (const { tag, index, refused } of wire.answers)
            answers[tag] = refused
              ? refuse(refused.code, refused.message, refused.leader ?? null)
              : index === undefined
                ? refuse("unknown_outcome", `${address} reported an outcome that this release does not know`)
                : { kind: "applied", index: Number(index) };
      } catch (error) {
        return streamRefusal(error, address);
      }
      const refusals = answers.filter((one) => one.kind === "refused");
      if (refusals.length < answers.length) return answers;
      return refusals.find(({ code }) => isSafeToRetry(code)) ?? answers;
    },

    async *backup(silenceMs) {
      const call = client.makeServerStreamRequest(...clientMethod("Backup"), {}, metadata);
      const timer = setTimeout(() => call.cancel(), silenceMs);
      try {
        for await (const wire of call) {
          timer.refresh();
          yield readAnswer(address, METHODS.Backup.response, wire);
        }
        return null;
      } catch (error) {
        return streamRefusal(error, address);
      } finally {
        clearTimeout(timer);
        call.cancel();
      }
    },

    async *watch(query, signal) {
      const { request, response } = METHODS.Watch;
      const call = client.makeServerStreamRequest(...clientMethod("Watch"), request.encode(query), metadata);
      const cancel = () => call.cancel();
      signal.addEventListener("abort", cancel, { once: true });
      if (signal.aborted) cancel();
      try {
        for await (const wire of call) yield readAnswer(address, response, wire);
        return null;
      } catch (error) {
        if (signal.aborted) return null;
        return streamRefusal(error, address);
      } finally {
        signal.removeEventListener("abort", cancel);
        call.cancel();
      }
    },
  };
}

/** A response of the Exercise stream, as decoded by protobuf. */
interface ExerciseAnswers {
  readonly answers: readonly { readonly tag: number; readonly index?: string; readonly refused?: Refusal }[];
}

function readAnswer<T>(address: string, codec: Codec<T>, wire: unknown): T {
  try {
    return codec.decode(wire);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    throw new AdminClientError(
      "admin_failed",
      `${address} sent an answer that this program cannot read: ${text}; are both of the same release?`,
      error,
    );
  }
}

/** The refusal that ended a stream. Throws if anything else ended it. */
function streamRefusal(error: unknown, address: string): Refusal {
  if (!isServiceError(error)) throw error;
  const refusal = fromGrpcStatus(error);
  if (refusal === null) throw noResponseError(error, address);
  return refusal;
}

const CAUSES: Readonly<Partial<Record<status, string>>> = {
  [status.DEADLINE_EXCEEDED]: "the time ran out",
  [status.UNAVAILABLE]: "the connection broke",
  [status.CANCELLED]: "the call was cut short",
  [status.RESOURCE_EXHAUSTED]: "it is overloaded, or a message is too large",
};

/** Replaces the error's `details`, in which grpc-js describes its own machinery. */
function causeOf({ code }: ServiceError): string {
  return CAUSES[code] ?? `error ${status[code] ?? code}; see the witness's log`;
}

function lostWrite(error: ServiceError, address: string, timeoutMs: number): Refusal {
  const why =
    error.code === status.DEADLINE_EXCEEDED ? `no answer within ${Math.ceil(timeoutMs)} ms` : causeOf(error);
  return refuse(
    "unknown_outcome",
    `${address} did not confirm the request: ${why}. It may have happened: check the status before trying again`,
  );
}

function noResponseError(error: ServiceError, address: string): AdminClientError {
  switch (error.code) {
    case status.UNAVAILABLE:
    case status.DEADLINE_EXCEEDED:
    case status.CANCELLED:
      return new AdminClientError("admin_no_answer", `${address} gave no answer: ${causeOf(error)}`, error);
    case status.UNIMPLEMENTED:
      return new AdminClientError(
        "admin_failed",
        `${address} does not know this request: is it a witness's \`admin\` address (usually port 7401, not its \`peer\` address), and does that witness run this release?`,
        error,
      );
    default:
      return new AdminClientError("admin_failed", `${address} failed: ${causeOf(error)}`, error);
  }
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && "details" in error && "metadata" in error;
}
