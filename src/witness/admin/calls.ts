/**
 * The handlers of the admin service: validate the request, call the backend, encode the response.
 *
 * A call ends exactly once: with the backend's response; because the client disconnected or its deadline passed (the
 * backend's signal then aborts, and its late response is dropped); or after `CALL_TIMEOUT_MS` if the client set no
 * deadline. A write that ends without a response may have been committed, and the client is told so.
 */

import {
  Metadata,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  status,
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
import { NO_GROUPS } from "../../core/model/status-filter.js";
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
import { formatDate } from "../../io/tls/verify.js";
import { beatReceipt, type TakeBeat } from "../../protocol/admin/beat.js";
import { type GrpcStatus, toGrpcStatus } from "../../protocol/admin/grpc-status.js";
import { historyAnswer } from "../../protocol/admin/history.js";
import type { AdminMethodName } from "../../protocol/admin/proto.js";
import {
  beatQuery,
  historyQuery,
  isRefusal,
  type NotifyTestQuery,
  notifyTestQuery,
  type RequestMethod,
  readQuery,
  readRequest,
  watchQuery,
} from "../../protocol/admin/requests.js";
import { statusBytes } from "../../protocol/admin/status-bytes.js";
import { readerOf } from "../../protocol/admin/vocabulary.js";
import { answerCodec, historyPage } from "../../protocol/admin/wire.js";
import type { ConfigBackend } from "../../protocol/admin/wire-config.js";
import { notifyTestReport } from "../../protocol/admin/wire-notify.js";
import type { Reader, WireObject } from "../../protocol/protobuf/codec.js";
import { callerOf } from "./authorize.js";
import { serveBackup } from "./backup.js";
import { configCalls } from "./config-calls.js";
import { type Exercise, serveExercise } from "./exercise.js";
import type { JoinRelay } from "./join-relay.js";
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
  /** Absent: configuration calls are refused. */
  readonly config?: ConfigBackend;
  /** Calls the listener with every published event from now on; the returned function unsubscribes. */
  subscribe(listener: (event: PublishedEvent) => void): () => void;
  /** Sends test messages from this witness. Absent: it cannot. */
  testNotify?(query: NotifyTestQuery): Promise<NotifyTestReport | Refusal>;
  /** Absent: beats are refused. */
  readonly beat?: TakeBeat;
}

/** A buffer is a response that is serialized already. */
type Answer = WireObject | Buffer | Refusal;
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

const STOPPING: Refusal = {
  kind: "refused",
  code: "stopping",
  message: "this witness is stopping; ask another one",
  leader: null,
};

/** The handlers of all methods for one backend, and the calls in progress. */
export class AdminCalls {
  readonly handlers: Handlers;
  private readonly backend: AdminBackend;
  private readonly log: StructuredLog;
  private readonly hasTls: boolean;
  private readonly watches = new Set<Watch>();
  private readonly exercises = new Set<Exercise>();
  private readonly greeting = new Metadata();
  private active = 0;
  private isDraining = false;
  private onIdle: (() => void) | null = null;

  constructor(
    backend: AdminBackend,
    log: StructuredLog,
    version: string,
    tlsMode: TlsEndpoint["mode"] | null,
    relay: JoinRelay,
  ) {
    const hasTls = tlsMode !== null;
    this.hasTls = hasTls;
    this.backend = limitStatusReads(limitStatusReads(backend, true), false);
    this.log = log;
    this.greeting.set("pointsman-version", version);
    const config = configCalls(backend.config, hasTls, tlsMode !== "require");
    this.handlers = {
      Status: this.request("Status"),
      Explain: this.request("Explain"),
      History: this.unary("History", async (wire, _signal, _caller, reader) => this.history(wire, reader)),
      Moves: this.request("Moves"),
      Watch: (call) => this.watch(call),
      Backup: (call) => this.backup(call),
      Switchover: this.request("Switchover"),
      Takeover: this.request("Takeover"),
      Hold: this.request("Hold"),
      HoldFor: this.request("HoldFor"),
      Resume: this.request("Resume"),
      Rejoin: this.request("Rejoin"),
      SetMaintenance: this.request("SetMaintenance"),
      Plan: this.request("Plan"),
      Approve: this.request("Approve"),
      Reject: this.request("Reject"),
      Abort: this.request("Abort"),
      TransferLeader: this.request("TransferLeader"),
      Exercise: (call) => this.exercise(call),
      TestNotify: this.unary("TestNotify", (wire, _, caller, reader) =>
        this.testNotify(backend, wire, caller, reader),
      ),
      Beat: this.answered<UnaryCall>("Beat", async (call) => beat(backend, call)),
      GetConfig: this.unary("GetConfig", config.get),
      TryConfig: this.answered<UploadCall>("TryConfig", config.try),
      ApplyConfig: this.answered<UploadCall>("ApplyConfig", config.apply),
      AdoptConfig: this.unary("AdoptConfig", config.adopt),
      ListAccess: this.request("ListAccess"),
      GrantAccess: this.request("GrantAccess"),
      RevokeAccess: this.request("RevokeAccess"),
      RecordInvitation: this.request("RecordInvitation"),
      RelayJoin: this.unary("RelayJoin", (wire, signal) => relay.relay(wire, signal)),
      Join: this.answered<UnaryCall>("Join", (call, signal) =>
        relay.join(call.request, call.getPeer(), signal),
      ),
      Members: this.request("Members"),
      AddMember: this.request("AddMember"),
      PromoteMember: this.request("PromoteMember"),
      RemoveMember: this.request("RemoveMember"),
      ReplaceMember: this.request("ReplaceMember"),
    };
  }

  /** Refuses new calls and ends the streams; resolves when no call is in progress. */
  drain(): Promise<void> {
    this.isDraining = true;
    for (const running of [...this.watches, ...this.exercises]) running.end(STOPPING);
    return new Promise((resolve) => {
      this.onIdle = resolve;
      if (this.active === 0) resolve();
    });
  }

  /** A method that carries an `AdminRequest`. */
  private request(method: RequestMethod): UnaryHandler {
    return this.unary(method, async (wire, signal, caller, reader) => {
      const read = readRequest(method, wire);
      if (isRefusal(read)) return read;
      const named = "by" in read ? { ...read, by: askedBy(caller, read.by, this.hasTls) } : read;
      const request = named.kind === "access_revoke" ? withTime(named) : named;
      if (isRefusal(request)) return request;
      // It leaves no record in the history.
      if (request.kind === "transfer")
        this.log.info({ by: caller }, `${caller} requests a leadership transfer to ${request.to}`);
      return encodeResponse(await answerOf(this.backend, request, signal), reader);
    });
  }

  private unary(
    method: string,
    work: (wire: WireObject, signal: AbortSignal, caller: string, reader?: Reader) => Promise<Answer>,
  ): UnaryHandler {
    return this.answered<UnaryCall>(method, (call, signal, caller, reader) =>
      work(call.request, signal, caller, reader),
    );
  }

  private answered<Call extends UnaryCall | UploadCall>(
    method: string,
    work: (call: Call, signal: AbortSignal, caller: string, reader?: Reader) => Promise<Answer>,
  ): UnaryHandler<Call> {
    return (call, callback) => {
      const reader = readerOf(call.metadata);
      const refusal = this.refusal(this.active >= UNARY_CALLS_MAX);
      if (refusal !== null) return callback(toGrpcStatus(refusal, reader));
      this.active += 1;
      const gone = new AbortController();
      const timer = setTimeout(() => gone.abort(), CALL_TIMEOUT_MS);
      call.once("cancelled", () => gone.abort());
      call.sendMetadata(this.greeting);
      const finish = (answer: () => void): void => {
        clearTimeout(timer);
        this.leave();
        // After a cancellation grpc-js drops whatever is sent, so this is harmless.
        answer();
      };
      work(call, gone.signal, callerOf(call.metadata).name, reader).then(
        (answer) =>
          finish(() => (isRefusal(answer) ? callback(toGrpcStatus(answer, reader)) : callback(null, answer))),
        (error: unknown) => finish(() => callback(this.fault(error, method))),
      );
    };
  }

  private history(wire: WireObject, reader: Reader | undefined): WireObject | Refusal {
    const query = readQuery(historyQuery, wire);
    return isRefusal(query)
      ? query
      : historyPage.encode(historyAnswer(this.backend.history(), query), reader);
  }

  private async testNotify(
    backend: AdminBackend,
    wire: WireObject,
    caller: string,
    reader: Reader | undefined,
  ): Promise<WireObject | Refusal> {
    const query = readQuery(notifyTestQuery, wire);
    if (isRefusal(query)) return query;
    const report = await backend.testNotify?.({ ...query, by: askedBy(caller, query.by, this.hasTls) });
    if (report === undefined) return refuse("invalid", "this witness does not send notifications");
    return isRefusal(report) ? report : notifyTestReport.encode(report, reader);
  }

  private watch(call: ServerWritableStream<WireObject, WireObject>): void {
    const query = readQuery(watchQuery, call.request);
    const refusal = this.refusal(this.watches.size >= WATCHES_MAX) ?? (isRefusal(query) ? query : null);
    if (refusal !== null || isRefusal(query)) {
      call.emit("error", toGrpcStatus(refusal ?? STOPPING, readerOf(call.metadata)));
      return;
    }
    call.sendMetadata(this.greeting);
    const peer = call.getPeer();
    let running: Watch | null = null;
    let isOver = false;
    running = serveWatch(call, query, this.backend, {
      onEnd: () => {
        isOver = true;
        if (running !== null) this.watches.delete(running);
        this.log.debug({ peer }, "admin watch ended");
      },
      onFault: (error) => void this.fault(error, "Watch"),
    });
    if (!isOver) this.watches.add(running);
    this.log.debug({ peer, watches: this.watches.size }, "admin watch started");
  }

  private backup(call: ServerWritableStream<WireObject, WireObject>): void {
    const refusal = this.refusal(this.active >= UNARY_CALLS_MAX);
    if (refusal !== null) {
      call.emit("error", toGrpcStatus(refusal, readerOf(call.metadata)));
      return;
    }
    this.active += 1;
    call.sendMetadata(this.greeting);
    const gone = new AbortController();
    call.once("cancelled", () => gone.abort());
    const asked: AdminRequest = { kind: "status", linearizable: true, filter: NO_GROUPS };
    serveBackup(call, () => answerOf(this.backend, asked, gone.signal), this.backend, gone.signal)
      .catch((error: unknown) => call.emit("error", this.fault(error, "Backup")))
      .finally(() => this.leave());
  }

  private exercise(call: ServerDuplexStream<WireObject, WireObject>): void {
    const refusal = this.refusal(this.exercises.size >= EXERCISES_MAX);
    if (refusal !== null) {
      call.emit("error", toGrpcStatus(refusal, readerOf(call.metadata)));
      return;
    }
    if (call.cancelled) return;
    call.sendMetadata(this.greeting);
    const running: Exercise = serveExercise(call, this.backend, {
      onEnd: () => void this.exercises.delete(running),
      onFault: (error) => void this.fault(error, "Exercise"),
    });
    this.exercises.add(running);
  }

  /** Why a new call is refused; null: it is accepted. */
  private refusal(isFull: boolean): Refusal | null {
    if (this.isDraining) return STOPPING;
    if (!isFull) return null;
    return {
      kind: "refused",
      code: "busy",
      message: `this witness already serves ${this.active} calls, ${this.watches.size} watches and ${this.exercises.size} exercises, which is its limit; try again, or ask another witness`,
      leader: null,
    };
  }

  private leave(): void {
    this.active -= 1;
    if (this.active === 0) this.onIdle?.();
  }

  /** Logs a bug. The client gets only a generic internal error. */
  private fault(error: unknown, method: string): GrpcStatus {
    this.log.error({ err: error, method }, `${method} failed at the admin port: ${String(error)}`);
    return {
      code: status.INTERNAL,
      details: "internal error; see the witness's log",
      metadata: new Metadata(),
    };
  }
}

function beat(backend: AdminBackend, { request, metadata }: UnaryCall): WireObject | Refusal {
  const query = readQuery(beatQuery, request);
  if (isRefusal(query)) return query;
  const taken =
    backend.beat?.(query.name, callerOf(metadata)) ?? refuse("invalid", "this witness takes no beats");
  return isRefusal(taken) ? taken : beatReceipt.encode(taken, readerOf(metadata));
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
  const read = !isWrite(request);
  return {
    kind: "refused",
    code: read ? "no_leader" : "unknown_outcome",
    message: read
      ? "the cluster gave no answer in time; retry without requiring a majority"
      : "the cluster gave no answer in time; the request may have been committed: check the status before trying again",
    leader: null,
  };
}

async function encodeResponse(response: AdminResponse, reader: Reader | undefined): Promise<Answer> {
  if (response.kind === "status") return await reads.run(statusBytes(response.status, reader));
  return response.kind === "refused" ? response : answerCodec(response.kind).encode(response, reader);
}
