/**
 * Enforces limits on every call at the admin port, for any service, before a handler sees it.
 *
 * grpc-js accepts unlimited calls, dispatches everything that arrived in one event loop turn at once, and buffers
 * whatever a client does not read. Here a call counts from its first byte to its last. When there are too many calls,
 * unfinished requests or unread responses, the client with the most is penalized. Requests are processed in small
 * batches, so that the witness's own work runs in between.
 */
import type { ServerHttp2Stream } from "node:http2";
import {
  Server,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServerOptions,
  type ServiceDefinition,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { refuse } from "../../core/model/admin.js";
import { ADMIN_CALLS_MAX, ADMIN_TURN_MS, ADMIN_UNREAD_BYTES_MAX } from "../../io/limits/tcp-ports.js";
import { toGrpcStatus } from "../../protocol/admin/grpc-status.js";

type NextCall = Parameters<ServerInterceptor>[1];
type Method = Parameters<ServerInterceptor>[0];
type Listener = Parameters<NextCall["start"]>[0];

export interface GuardHooks {
  /** The connection from that `address:port` has sent a complete request. */
  readonly onRequest: (remote: string) => void;
  /** The connection should be closed, because its client is not reading its responses. */
  readonly drop: (remote: string) => void;
  /** Processing a request from that address threw, and its call was ended. */
  readonly onFault: (remote: string, thrown: unknown) => void;
}

/** A server that enforces the limits on all calls. */
export class GuardedServer extends Server {
  constructor(options: ServerOptions, hooks: GuardHooks) {
    const guard = new AdminGuard(hooks);
    super({
      ...options,
      interceptors: [(method, call) => new GuardedCall(guard, method, call), ...(options.interceptors ?? [])],
    });
  }

  /** Also accepts responses as bytes, because they are serialized earlier, where their size is counted. */
  override addService(service: ServiceDefinition, handlers: UntypedServiceImplementation): void {
    const methods = Object.entries(service).map(([name, method]) => {
      const serialize = method.responseSerialize;
      const responseSerialize = (value: unknown): Buffer =>
        value instanceof Buffer ? value : serialize(value);
      return [name, { ...method, responseSerialize }];
    });
    super.addService(Object.fromEntries(methods), handlers);
  }
}

class AdminGuard {
  readonly hooks: GuardHooks;
  /** Oldest first. */
  readonly #calls = new Set<GuardedCall>();
  /** By connection. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** When this event loop turn started processing requests; null: it has not. */
  #turnMs: number | null = null;
  #unreadBytes = 0;

  constructor(hooks: GuardHooks) {
    this.hooks = hooks;
  }

  begin(call: GuardedCall): void {
    this.#calls.add(call);
    if (this.#calls.size > ADMIN_CALLS_MAX) this.#most(() => 1)?.refuse();
  }

  end(call: GuardedCall): void {
    this.#calls.delete(call);
  }

  /** Adjusts the count of bytes sent but not yet read: positive when sent, negative when read. */
  onUnread(bytes: number): void {
    this.#unreadBytes += bytes;
    if (this.#unreadBytes <= ADMIN_UNREAD_BYTES_MAX) return;
    const slowest = this.#most((call) => call.unreadBytes);
    if (slowest !== null) this.hooks.drop(slowest.remote);
  }

  /** Runs the action now, or in a later event loop turn if this one has used up its time for requests. */
  inTurn(remote: string, action: () => void): void {
    if (this.#turnMs === null) {
      this.#turnMs = performance.now();
      setImmediate(() => this.#nextTurn());
    }
    if (this.#waiting.size === 0 && performance.now() - this.#turnMs < ADMIN_TURN_MS) return action();
    const actions = this.#waiting.get(remote);
    if (actions === undefined) this.#waiting.set(remote, [action]);
    else actions.push(action);
  }

  /** One request per turn, round-robin by connection: its cost is known only later, when its response is built. */
  #nextTurn(): void {
    this.#turnMs = null;
    const [next] = this.#waiting;
    if (next === undefined) return;
    const [remote, [action, ...others]] = next;
    this.#waiting.delete(remote);
    if (others.length > 0) this.#waiting.set(remote, others);
    this.#turnMs = performance.now();
    setImmediate(() => this.#nextTurn());
    action?.();
  }

  /** The oldest call of the connection with the highest total `weight`. */
  #most(weight: (call: GuardedCall) => number): GuardedCall | null {
    const sums = new Map<string, { readonly oldest: GuardedCall; sum: number }>();
    let most: { readonly oldest: GuardedCall; sum: number } | null = null;
    for (const call of this.#calls) {
      const own = sums.get(call.remote) ?? { oldest: call, sum: 0 };
      own.sum += weight(call);
      sums.set(call.remote, own);
      if (most === null || own.sum > most.sum) most = own;
    }
    return most?.oldest ?? null;
  }
}

/**
 * grpc-js reads and discards all that a client sends after its call has ended, which can be 20 MB of buffers between
 * two garbage collections. Resetting the stream after the status tells the client to stop.
 */
function refuseFurtherData(call: NextCall): void {
  // grpc-js does not expose the stream; flood.test.ts fails if this field disappears.
  const { stream } = call as { readonly stream?: ServerHttp2Stream };
  stream?.on("data", () => {
    if (stream.state.localClose === 1) stream.close();
  });
}

class GuardedCall extends ServerInterceptingCall {
  readonly remote: string;
  unreadBytes = 0;
  #ended = false;
  readonly #guard: AdminGuard;
  readonly #method: Method;
  readonly #call: NextCall;

  constructor(guard: AdminGuard, method: Method, call: NextCall) {
    super(call);
    this.#guard = guard;
    this.#method = method;
    this.#call = call;
    this.remote = call.getPeer();
  }

  override start(listener: Listener): void {
    this.#guard.begin(this);
    super.start({
      onReceiveMetadata: (metadata) => listener.onReceiveMetadata(metadata),
      onReceiveMessage: (message) => {
        if (this.#method.requestStream) this.#guard.hooks.onRequest(this.remote);
        this.#inTurn(() => listener.onReceiveMessage(message));
      },
      onReceiveHalfClose: () => {
        this.#guard.hooks.onRequest(this.remote);
        this.#inTurn(() => listener.onReceiveHalfClose());
      },
      // Also fires when the call succeeded and its client has read everything.
      onCancel: () => {
        this.#ended = true;
        this.#guard.end(this);
        this.#onRead(this.unreadBytes);
        refuseFurtherData(this.#call);
        listener.onCancel();
      },
    });
  }

  override sendMessage(message: unknown, callback: () => void): void {
    const bytes = this.#serialize(message);
    if (bytes === null) return super.sendMessage(message, callback);
    this.unreadBytes += bytes.length;
    this.#guard.onUnread(bytes.length);
    super.sendMessage(bytes, () => {
      this.#onRead(bytes.length);
      callback();
    });
  }

  refuse(): void {
    this.sendStatus(
      toGrpcStatus(
        refuse(
          "busy",
          "this witness has too many open calls, most of them from this client; end some and try again",
        ),
      ),
    );
  }

  /** Null if serialization fails; grpc-js then reports that to the client. */
  #serialize(message: unknown): Buffer | null {
    try {
      return this.#method.responseSerialize(message);
    } catch (thrown) {
      this.#guard.hooks.onFault(this.remote, thrown);
      return null;
    }
  }

  #inTurn(action: () => void): void {
    this.#guard.inTurn(this.remote, () => {
      if (this.#ended) return;
      try {
        action();
      } catch (thrown) {
        this.#guard.hooks.onFault(this.remote, thrown);
        this.sendStatus({ code: status.INTERNAL, details: "internal error; see the witness's log" });
      }
    });
  }

  #onRead(bytes: number): void {
    const read = Math.min(bytes, this.unreadBytes);
    this.unreadBytes -= read;
    this.#guard.onUnread(-read);
  }
}
