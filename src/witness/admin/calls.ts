/**
 * The handlers of the admin service: validate the request, call the backend, encode the response.
 *
 * A call ends exactly once: with the backend's response; because the client disconnected or its deadline passed (the
 * backend's signal then aborts, and its late response is dropped); or after `CALL_TIMEOUT_MS` if the client set no
 * deadline. A write that ends without a response may have been committed, and the client is told so.
 */

import type { EventEmitter } from "node:events";
import {
  Metadata,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from "@grpc/grpc-js";
import {
  type AdminRequest,
  type AdminResponse,
  type ExerciseRequest,
  isWrite,
  type Refusal,
  refuse,
} from "../../core/model/admin.js";
import type { NotifyTestReport } from "../../core/model/notify.js";
import type { AuditRecord, State } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import type { PublishedEvent } from "../../core/witness/contract.js";
import {
  CALL_TIMEOUT_MS,
  EXERCISES_MAX,
  MAJORITY_READS_MAX,
  UNARY_CALLS_MAX,
  WATCHES_MAX,
} from "../../io/limits/tcp-ports.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { reads } from "../../io/slices.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import type { Caller } from "../../io/tls/logins.js";
import { formatDate } from "../../io/tls/verify.js";
import type { TakeBeat } from "../../protocol/admin/beat.js";
import { type GrpcStatus, internalStatus, toGrpcStatus } from "../../protocol/admin/grpc-status.js";
import { historyAnswer } from "../../protocol/admin/history.js";
import {
  type AdminMethodName,
  CORE_METHOD_NAMES,
  type CodecMethodName,
  type CoreMethodName,
  METHODS,
  type MethodRequest,
  type MethodResponse,
} from "../../protocol/admin/methods.js";
import { isRefusal, type NotifyTestQuery, readQuery, watchQuery } from "../../protocol/admin/requests.js";
import { statusBytes } from "../../protocol/admin/status-bytes.js";
import type { ConfigBackend } from "../../protocol/admin/wire-config.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";
import type { AskToLeave } from "../../protocol/transport/agent-inbound.js";
import { callerOf } from "./authorize.js";
import { serveBackup } from "./backup.js";
import { configCalls } from "./config-calls.js";
import { type Exercise, serveExercise } from "./exercise.js";
import type { JoinRelay } from "./join-relay.js";
import { planLeave } from "./plan-leave.js";
import { askedBy } from "./roles.js";
import { serveWatch, type Watch } from "./watch.js";

/** The witness behind the API, supplied by the runtime. */
export interface AdminBackend {
  /** Resolves with the response; `signal` aborts when the caller stops waiting. */
  request(request: AdminRequest | ExerciseRequest, signal: AbortSignal): Promise<AdminResponse>;
  /** The retained records, oldest first. */
  history(): readonly AuditRecord[];
  /** The replicated state as it is applied here; never mutated. */
  state(): State;
  /** Without this backend, configuration calls are refused. */
  readonly config?: ConfigBackend;
  /** Calls the listener with every published event from now on; the returned function unsubscribes. */
  subscribe(listener: (event: PublishedEvent) => void): () => void;
  /** Sends test messages from this witness. If it is absent, tests are refused. */
  testNotify?(query: NotifyTestQuery): Promise<NotifyTestReport | Refusal>;
  /** Accepts a heartbeat. If it is absent, heartbeats are refused. */
  readonly beat?: TakeBeat;
  /** If it is absent, no agent is heard. */
  readonly askToLeave?: AskToLeave;
}

/** Computes the response of a method. `signal` aborts when the caller stops waiting. */
type Respond<Input, Name extends CodecMethodName> = (
  input: Input,
  signal: AbortSignal,
  caller: Caller,
) => Promise<MethodResponse<Name> | Refusal>;
type UnaryCall = ServerUnaryCall<WireObject, WireObject>;
type UploadCall = ServerReadableStream<WireObject, WireObject>;
/** The handler of a call with a single response. */
type UnaryHandler<Call = UnaryCall> = (call: Call, callback: sendUnaryData<WireObject | Buffer>) => void;
type StreamHandler = (call: ServerWritableStream<WireObject, WireObject>) => void;
type DuplexHandler = (call: ServerDuplexStream<WireObject, WireObject>) => void;
type StreamName = "Watch" | "Backup";
type UploadName = "TryConfig" | "ApplyConfig";
type Handlers = Record<Exclude<AdminMethodName, StreamName | UploadName | "Exercise">, UnaryHandler> &
  Record<UploadName, UnaryHandler<UploadCall>> &
  Record<StreamName, StreamHandler> & { Exercise: DuplexHandler };

const STOPPING: Refusal = refuse("stopping", "this witness is stopping; ask another one");

/** The handlers of all methods for one backend, and the calls in progress. */
export class AdminCalls {
  readonly handlers: Handlers;
  readonly #backend: AdminBackend;
  readonly #log: StructuredLog;
  readonly #hasTls: boolean;
  readonly #watches = new Set<Watch>();
  readonly #exercises = new Set<Exercise>();
  readonly #greeting = new Metadata();
  #active = 0;
  #isDraining = false;
  #onIdle: (() => void) | null = null;

  constructor(
    backend: AdminBackend,
    log: StructuredLog,
    version: string,
    tlsMode: TlsEndpoint["mode"] | null,
    relay: JoinRelay,
  ) {
    const hasTls = tlsMode !== null;
    this.#hasTls = hasTls;
    this.#backend = limitStatusReads(limitStatusReads(backend, true), false);
    this.#log = log;
    this.#greeting.set("pointsman-version", version);
    const config = configCalls(backend.config, hasTls, tlsMode !== "require");
    const coreHandlers = Object.fromEntries(
      CORE_METHOD_NAMES.map((name) => [name, this.#decoding(name, this.#askCore.bind(this))]),
    ) as Record<CoreMethodName, UnaryHandler>;
    this.handlers = {
      ...coreHandlers,
      History: this.#decoding("History", async (query) => historyAnswer(backend.history(), query)),
      TestNotify: this.#decoding("TestNotify", async (query, _signal, caller) => {
        const report = backend.testNotify?.({ ...query, by: askedBy(caller.name, query.by, hasTls) });
        return report ?? refuse("invalid", "this witness does not send notifications");
      }),
      Beat: this.#decoding("Beat", async ({ name }, _signal, caller) => {
        return backend.beat?.(name, caller) ?? refuse("invalid", "this witness takes no beats");
      }),
      PlanLeave: this.#decoding("PlanLeave", (query, signal) => planLeave(backend, query, signal)),
      GetConfig: this.#decoding("GetConfig", config.get),
      TryConfig: this.#handler("TryConfig", (call, signal, { name }) => config.try(call, signal, name)),
      ApplyConfig: this.#handler("ApplyConfig", (call, signal, { name }) => config.apply(call, signal, name)),
      RelayJoin: this.#handler("RelayJoin", (call, signal) => relay.relay(call.request, signal)),
      Join: this.#handler("Join", (call, signal) => relay.join(call.request, call.getPeer(), signal)),
      Watch: (call) => this.#watch(call),
      Backup: (call) => this.#backup(call),
      Exercise: (call) => this.#exercise(call),
    };
  }

  /** Refuses new calls and ends the streams; resolves when no call is in progress. */
  drain(): Promise<void> {
    this.#isDraining = true;
    for (const running of [...this.#watches, ...this.#exercises]) running.end(STOPPING);
    return new Promise((resolve) => {
      this.#onIdle = resolve;
      if (this.#active === 0) resolve();
    });
  }

  async #askCore(sent: AdminRequest, signal: AbortSignal, { name }: Caller): Promise<AdminResponse> {
    const named = "by" in sent ? { ...sent, by: askedBy(name, sent.by, this.#hasTls) } : sent;
    const request = named.kind === "access_revoke" ? withTime(named) : named;
    if (isRefusal(request)) return request;
    // A transfer leaves no record in the history, so the log has to say who asked for it.
    if (request.kind === "transfer")
      this.#log.info({ by: name }, `${name} requests a leadership transfer to ${request.to}`);
    return answerOf(this.#backend, request, signal);
  }

  /** Like `#handler`, but `respond` gets the decoded request, and only if it is valid. */
  #decoding<Name extends CodecMethodName>(
    method: Name,
    respond: Respond<MethodRequest<Name>, Name>,
  ): UnaryHandler {
    return this.#handler(method, async (call, signal, caller) => {
      const request = readQuery<MethodRequest<Name>>(METHODS[method].request, call.request);
      return isRefusal(request) ? request : respond(request, signal, caller);
    });
  }

  /** The handler of a method with a single response. It applies the limits, and encodes the result of `respond`. */
  #handler<Name extends CodecMethodName, Call extends UnaryCall | UploadCall>(
    method: Name,
    respond: Respond<Call, Name>,
  ): UnaryHandler<Call> {
    return (call, callback) => {
      const refusal = this.#refusal(this.#active >= UNARY_CALLS_MAX);
      if (refusal !== null) return callback(toGrpcStatus(refusal));
      this.#active += 1;
      const gone = new AbortController();
      const timer = setTimeout(() => gone.abort(), CALL_TIMEOUT_MS);
      call.once("cancelled", () => gone.abort());
      call.sendMetadata(this.#greeting);
      const finish = (answer: () => void): void => {
        clearTimeout(timer);
        this.#leave();
        // After a cancellation grpc-js drops whatever is sent, so this is harmless.
        answer();
      };
      respond(call, gone.signal, callerOf(call.metadata))
        .then((response) => encodeResponse(method, response))
        .then(
          (answer) =>
            finish(() => (isRefusal(answer) ? callback(toGrpcStatus(answer)) : callback(null, answer))),
          (error: unknown) => finish(() => callback(this.#fault(error, method))),
        );
    };
  }

  #watch(call: ServerWritableStream<WireObject, WireObject>): void {
    const query = this.#refusal(this.#watches.size >= WATCHES_MAX) ?? readQuery(watchQuery, call.request);
    if (isRefusal(query)) return refuseStream(call, query);
    call.sendMetadata(this.#greeting);
    const peer = call.getPeer();
    let running: Watch | null = null;
    let isOver = false;
    running = serveWatch(call, query, this.#backend, {
      onEnd: () => {
        isOver = true;
        if (running !== null) this.#watches.delete(running);
        this.#log.debug({ peer }, "admin watch ended");
      },
      onFault: (error) => void this.#fault(error, "Watch"),
    });
    if (!isOver) this.#watches.add(running);
    this.#log.debug({ peer, watches: this.#watches.size }, "admin watch started");
  }

  #backup(call: ServerWritableStream<WireObject, WireObject>): void {
    const refusal = this.#refusal(this.#active >= UNARY_CALLS_MAX);
    if (refusal !== null) return refuseStream(call, refusal);
    this.#active += 1;
    call.sendMetadata(this.#greeting);
    const gone = new AbortController();
    call.once("cancelled", () => gone.abort());
    const asked: AdminRequest = { kind: "status", linearizable: true, filter: NO_GROUPS };
    serveBackup(call, () => answerOf(this.#backend, asked, gone.signal), this.#backend, gone.signal)
      .catch((error: unknown) => call.emit("error", this.#fault(error, "Backup")))
      .finally(() => this.#leave());
  }

  #exercise(call: ServerDuplexStream<WireObject, WireObject>): void {
    const refusal = this.#refusal(this.#exercises.size >= EXERCISES_MAX);
    if (refusal !== null) return refuseStream(call, refusal);
    if (call.cancelled) return;
    call.sendMetadata(this.#greeting);
    const running: Exercise = serveExercise(call, this.#backend, {
      onEnd: () => void this.#exercises.delete(running),
      onFault: (error) => void this.#fault(error, "Exercise"),
    });
    this.#exercises.add(running);
  }

  /** Why a new call is refused, or null if it is accepted. */
  #refusal(isFull: boolean): Refusal | null {
    if (this.#isDraining) return STOPPING;
    if (!isFull) return null;
    return refuse(
      "busy",
      `this witness already serves ${this.#active} calls, ${this.#watches.size} watches and ${this.#exercises.size} exercises, which is its limit; try again, or ask another witness`,
    );
  }

  #leave(): void {
    this.#active -= 1;
    if (this.#active === 0) this.#onIdle?.();
  }

  /** Logs a bug. The client gets only a generic internal error. */
  #fault(error: unknown, method: string): GrpcStatus {
    this.#log.error({ err: error, method }, `${method} failed at the admin port: ${String(error)}`);
    return internalStatus();
  }
}

function refuseStream(call: EventEmitter, refusal: Refusal): void {
  call.emit("error", toGrpcStatus(refusal));
}

/** How far the caller's clock may be ahead. Unit: ms. */
const CLOCK_AHEAD_MS = 300_000;

/** A revocation cannot be undone, so one dated in the future would block new certificates until then. */
function withTime(request: Extract<AdminRequest, { kind: "access_revoke" }>): AdminRequest | Refusal {
  const nowMs = Date.now();
  const untilWallMs = request.untilWallMs || nowMs;
  if (untilWallMs <= nowMs + CLOCK_AHEAD_MS || !request.name.includes("/"))
    return { ...request, untilWallMs };
  const message = `until_wall_ms is ${formatDate(untilWallMs)}, and it is ${formatDate(nowMs)} at this witness: correct the clock that is wrong, or ask another witness`;
  return refuse("invalid", message);
}

/**
 * Wraps the backend to limit concurrent status requests, since each report in the making holds memory. Those that need
 * a majority have their own queue, so that the others are answered while there is none.
 */
function limitStatusReads(backend: AdminBackend, linearizable: boolean): AdminBackend {
  const waiting: (() => void)[] = [];
  let slots = MAJORITY_READS_MAX;
  return {
    request: async (request, signal) => {
      if (request.kind !== "status" || request.linearizable !== linearizable)
        return await backend.request(request, signal);
      if (slots > 0) slots -= 1;
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        // An aborted request releases its slot.
        return await answerOf(backend, request, signal);
      } finally {
        const next = waiting.shift();
        if (next === undefined) slots += 1;
        else next();
      }
    },
    history: () => backend.history(),
    state: () => backend.state(),
    subscribe: (listener) => backend.subscribe(listener),
  };
}

/** The backend's response, or the appropriate refusal once the caller stops waiting. */
export function answerOf(
  backend: Pick<AdminBackend, "request">,
  request: AdminRequest,
  signal: AbortSignal,
): Promise<AdminResponse> {
  return new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => resolve(unanswered(request)), { once: true });
    if (signal.aborted) {
      resolve(unanswered(request));
      return;
    }
    backend.request(request, signal).then(resolve, reject);
  });
}

function unanswered(request: AdminRequest): Refusal {
  if (!isWrite(request))
    return refuse("no_leader", "the cluster gave no answer in time; retry without requiring a majority");
  return refuse(
    "unknown_outcome",
    "the cluster gave no answer in time; the request may have been committed: check the status before trying again",
  );
}

/** A status can be megabytes long, so it is serialized here, in slices. gRPC serializes all other responses. */
async function encodeResponse<Name extends CodecMethodName>(
  method: Name,
  response: MethodResponse<Name> | Refusal,
): Promise<WireObject | Buffer | Refusal> {
  if (isRefusal(response)) return response;
  if (isStatus(response)) return reads.run(statusBytes(response.status));
  return METHODS[method].response.encode(response);
}

function isStatus(response: object): response is Extract<AdminResponse, { kind: "status" }> {
  return "kind" in response && response.kind === "status";
}
