/**
 * Every call at the admin port, whichever service it is for, held to its limits before a handler sees it.
 *
 * grpc-js itself takes calls without end, hands on all that arrived in one turn of the event loop at once, and keeps
 * whatever a client does not read. Here a call counts from its first byte to its last: too many calls, unfinished
 * requests or unread answers cost the client that has most of them, and requests are worked on in small portions, so
 * that the witness's own work comes in between.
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
import { ADMIN_CALLS_MAX, ADMIN_TURN_MS, ADMIN_UNREAD_BYTES_MAX } from "../../io/limits/tcp-ports.js";
import { toGrpcStatus } from "../../protocol/admin/grpc-status.js";

type NextCall = Parameters<ServerInterceptor>[1];
type Method = Parameters<ServerInterceptor>[0];
type Listener = Parameters<NextCall["start"]>[0];

export interface GuardHooks {
  /** The connection from that `address:port` has made a whole request. */
  readonly onRequest: (remote: string) => void;
  /** The connection is to be closed: its client does not read what it asked for. */
  readonly drop: (remote: string) => void;
  /** Something was thrown while a request from there was worked on; its call was ended. */
  readonly onFault: (remote: string, thrown: unknown) => void;
}

/** A server whose calls are all held to the limits. */
export class GuardedServer extends Server {
  constructor(options: ServerOptions, hooks: GuardHooks) {
    const guard = new AdminGuard(hooks);
    super({
      ...options,
      interceptors: [(method, call) => new GuardedCall(guard, method, call), ...(options.interceptors ?? [])],
    });
  }

  /** Answers may also be given as bytes: they are serialized where their size counts. */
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
  private readonly calls = new Set<GuardedCall>();
  /** By connection. */
  private readonly waiting = new Map<string, (() => void)[]>();
  /** When this turn of the event loop began to work on requests; null: it did not. */
  private turnMs: number | null = null;
  private unreadBytes = 0;

  constructor(hooks: GuardHooks) {
    this.hooks = hooks;
  }

  begin(call: GuardedCall): void {
    this.calls.add(call);
    if (this.calls.size > ADMIN_CALLS_MAX) this.most(() => 1)?.refuse();
  }

  end(call: GuardedCall): void {
    this.calls.delete(call);
  }

  /** Counts bytes that a client was sent and has not read, or has read now. */
  onUnread(bytes: number): void {
    this.unreadBytes += bytes;
    if (this.unreadBytes <= ADMIN_UNREAD_BYTES_MAX) return;
    const slowest = this.most((call) => call.unreadBytes);
    if (slowest !== null) this.hooks.drop(slowest.remote);
  }

  /** Does it now, or in a later turn of the event loop when this one has worked on requests for long enough. */
  inTurn(remote: string, action: () => void): void {
    if (this.turnMs === null) {
      this.turnMs = performance.now();
      setImmediate(() => this.nextTurn());
    }
    if (this.waiting.size === 0 && performance.now() - this.turnMs < ADMIN_TURN_MS) return action();
    const actions = this.waiting.get(remote);
    if (actions === undefined) this.waiting.set(remote, [action]);
    else actions.push(action);
  }

  /**
   * One request a turn, of each connection in turns: what it costs is known only when its answer is made, after this.
   */
  private nextTurn(): void {
    this.turnMs = null;
    const [next] = this.waiting;
    if (next === undefined) return;
    const [remote, [action, ...others]] = next;
    this.waiting.delete(remote);
    if (others.length > 0) this.waiting.set(remote, others);
    this.turnMs = performance.now();
    setImmediate(() => this.nextTurn());
    action?.();
  }

  /** The oldest call of the connection that has most of what `weight` counts. */
  private most(weight: (call: GuardedCall) => number): GuardedCall | null {
    const sums = new Map<string, { readonly oldest: GuardedCall; sum: number }>();
    let most: { readonly oldest: GuardedCall; sum: number } | null = null;
    for (const call of this.calls) {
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
  // grpc-js has no public way to the stream; flood.test.ts fails if this field goes.
  const { stream } = call as { readonly stream?: ServerHttp2Stream };
  stream?.on("data", () => {
    if (stream.state.localClose === 1) stream.close();
  });
}

class GuardedCall extends ServerInterceptingCall {
  readonly remote: string;
  unreadBytes = 0;
  private ended = false;
  private readonly guard: AdminGuard;
  private readonly method: Method;
  private readonly call: NextCall;

  constructor(guard: AdminGuard, method: Method, call: NextCall) {
    super(call);
    this.guard = guard;
    this.method = method;
    this.call = call;
    this.remote = call.getPeer();
  }

  override start(listener: Listener): void {
    this.guard.begin(this);
    super.start({
      onReceiveMetadata: (metadata) => listener.onReceiveMetadata(metadata),
      onReceiveMessage: (message) => {
        if (this.method.requestStream) this.guard.hooks.onRequest(this.remote);
        this.inTurn(() => listener.onReceiveMessage(message));
      },
      onReceiveHalfClose: () => {
        this.guard.hooks.onRequest(this.remote);
        this.inTurn(() => listener.onReceiveHalfClose());
      },
      // Also when the call ended well and its client has read all of it.
      onCancel: () => {
        this.ended = true;
        this.guard.end(this);
        this.onRead(this.unreadBytes);
        refuseFurtherData(this.call);
        listener.onCancel();
      },
    });
  }

  override sendMessage(message: unknown, callback: () => void): void {
    const bytes = this.serialize(message);
    if (bytes === null) return super.sendMessage(message, callback);
    this.unreadBytes += bytes.length;
    this.guard.onUnread(bytes.length);
    super.sendMessage(bytes, () => {
      this.onRead(bytes.length);
      callback();
    });
  }

  refuse(): void {
    this.sendStatus(
      toGrpcStatus(
        {
          kind: "refused",
          code: "busy",
          message:
            "this witness has too many open calls, most of them from this client; end some and try again",
          leader: null,
        },
        undefined,
      ),
    );
  }

  /** Null: it cannot be done; grpc-js then says so to the client. */
  private serialize(message: unknown): Buffer | null {
    try {
      return this.method.responseSerialize(message);
    } catch (thrown) {
      this.guard.hooks.onFault(this.remote, thrown);
      return null;
    }
  }

  private inTurn(action: () => void): void {
    this.guard.inTurn(this.remote, () => {
      if (this.ended) return;
      try {
        action();
      } catch (thrown) {
        this.guard.hooks.onFault(this.remote, thrown);
        this.sendStatus({ code: status.INTERNAL, details: "internal error; see the witness's log" });
      }
    });
  }

  private onRead(bytes: number): void {
    const read = Math.min(bytes, this.unreadBytes);
    this.unreadBytes -= read;
    this.guard.onUnread(-read);
  }
}
