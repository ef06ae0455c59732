/**
 * An agent's `listen` port: holders open streams to it and send asks, and promises go back over the same streams.
 *
 * It has the peer port's listener, with the same limits for unauthenticated connections. Invariants: only asks are
 * accepted, and only in the name that the stream's hello and certificate give; a port that cannot be bound is retried,
 * and never stops the agent.
 */
import type { FailsafeMessage } from "../../core/model/agents/failsafe.js";
import { AGENT_MESSAGE_RATE, DIRECT_FRAME_BYTES_MAX } from "../../io/limits/peers.js";
import { DIRECT_CONNECTIONS_MAX, DIRECT_STREAMS_MAX } from "../../io/limits/tcp-ports.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import type { Credentials } from "../../io/tls/credentials.js";
import { clientOnlyWarning } from "../../io/tls/warnings.js";
import { TokenBucket } from "../../io/token-bucket.js";
import type { LinkContext } from "./agent-link.js";
import type { DirectOptions } from "./direct-path.js";
import { directListenProblem, REFUSAL_REASONS, type RefusalReason, type TransportError } from "./errors.js";
import { type ByteStream, GRPC_STATUS, type StreamStatus } from "./grpc/server.js";
import { Listener } from "./listener.js";
import { AGENT_TIMING } from "./timing.js";
import {
  AGENT_PROTOCOL,
  type AgentHello,
  DIRECT_STREAM_PATH,
  decodeAgentFrame,
  encodeWitnessFrame,
  refusalOfRelease,
} from "./wire/agent-stream.js";

type PortOptions = DirectOptions & { readonly listen: HostPort };

/** One stream that another agent has opened. */
interface Caller {
  readonly stream: ByteStream;
  /** Null before its hello. */
  holder: Holder | null;
  frames: number;
}

interface Holder {
  readonly agent: string;
  /** Oldest first. */
  readonly callers: Set<Caller>;
  readonly bucket: TokenBucket;
}

/** For this long the port may still belong to a predecessor, so binding is retried at every sweep. Unit: ms. */
const HANDOVER_MS = 3_000;
/** Interval between later attempts. Unit: ms. */
const REBIND_MS = 1_000;

export class DirectPort {
  readonly #context: LinkContext;
  readonly #options: PortOptions;
  readonly #listener: Listener;
  readonly #holders = new Map<string, Holder>();
  readonly #openedMs: number;
  /** When to bind; infinite while an attempt runs, and once one has succeeded. */
  #bindAtMs = 0;
  #checked: Credentials | null = null;
  #isClosed = false;

  constructor(context: LinkContext, options: PortOptions) {
    const { nowMs, log, lookup } = context;
    this.#context = context;
    this.#options = options;
    this.#openedMs = nowMs();
    this.#listener = new Listener({
      port: "listen",
      connectionsMax: DIRECT_CONNECTIONS_MAX,
      tls: options.tls,
      frameBytes: DIRECT_FRAME_BYTES_MAX,
      timing: AGENT_TIMING,
      nowMs,
      log,
      lookup,
      methods: { [DIRECT_STREAM_PATH]: (stream) => this.#accept(stream) },
    });
    this.sweep(this.#openedMs);
  }

  /** Sends over each stream of the receiver that has room. A holder that gets no promise asks again. */
  send(panelMessage: FailsafeMessage): void {
    for (const { stream, frames } of this.#holders.get(panelMessage.to)?.callers ?? [])
      if (!stream.isFull) stream.write(encodeWitnessFrame({ frames, heldMs: 0, reply: null, panelMessage }));
  }

  sweep(nowMs: number): void {
    if (nowMs >= this.#bindAtMs) void this.#bind();
    this.#listener.sweep(nowMs);
    const current = this.#options.tls?.files.current ?? null;
    if (current === this.#checked) return;
    this.#checked = current;
    const warning = current === null ? null : clientOnlyWarning(current);
    if (warning !== null) this.#context.log.warn({ code: "tls_files" }, warning);
  }

  close(): void {
    this.#isClosed = true;
    void this.#listener.close();
  }

  async #bind(): Promise<void> {
    const { nowMs, log, quiet } = this.#context;
    const address = formatHostPort(this.#options.listen);
    this.#bindAtMs = Number.POSITIVE_INFINITY;
    try {
      await this.#listener.open([this.#options.listen]);
      if (this.#isClosed) this.close();
      else log.info({ address }, `listening for other agents on ${address}`);
    } catch (thrown) {
      const { code, cause } = thrown as TransportError;
      const isEarly = nowMs() - this.#openedMs < HANDOVER_MS;
      this.#bindAtMs = isEarly ? 0 : nowMs() + REBIND_MS;
      if (isEarly) return;
      const meanwhile = "Until that works, other agents reach this one only through witnesses";
      quiet.warn("listen", { code, address }, `${directListenProblem(address, cause)}. ${meanwhile}`);
    }
  }

  #accept(stream: ByteStream): void {
    const caller: Caller = { stream, holder: null, frames: 0 };
    stream.listen({ onMessage: (bytes) => this.#onFrame(caller, bytes), onEnd: () => this.#end(caller) });
  }

  #onFrame(caller: Caller, bytes: Buffer): void {
    const { stream, holder } = caller;
    caller.frames += 1;
    // Not even decoded, because this thread also renews leases. The next acknowledgement covers it.
    if (holder?.bucket.take(this.#context.nowMs()) === false) return;
    const frame = decodeAgentFrame(bytes);
    if (frame.kind === "refused")
      return this.#refuse(caller, holder === null ? "bad_hello" : "malformed", frame.reason);
    const { body } = frame.value;
    if (holder === null) {
      if (body.kind !== "hello") return this.#refuse(caller, "bad_hello", "the first frame is not a hello");
      const refusal =
        this.#listener.authorize(stream.remote, `agent/${body.hello.agent}`) ?? this.#refusalOf(body.hello);
      if (refusal !== null) return this.#refuse(caller, refusal.reason, refusal.what);
      this.#join(caller, body.hello.agent);
    } else if (body.kind === "panel_message") {
      if (body.message.kind !== "ask" || body.message.from !== holder.agent)
        return this.#refuse(caller, "malformed", "a message is not a request of the agent in the hello");
      this.#options.onMessage(body.message);
    }
    this.#listener.onAlive(stream.remote);
    if (!stream.isFull) stream.write(encodeWitnessFrame({ frames: caller.frames, heldMs: 0, reply: null }));
  }

  #refusalOf(hello: AgentHello): { readonly reason: RefusalReason; readonly what: string } | null {
    const { cluster, agent } = this.#context.self;
    const what = `this is agent ${agent} of cluster ${cluster}`;
    if (hello.protocol > AGENT_PROTOCOL)
      return { reason: "malformed", what: `${what}, which does not know protocol ${hello.protocol}` };
    return hello.cluster === cluster && hello.to === agent
      ? refusalOfRelease(hello)
      : { reason: "wrong_agent", what };
  }

  #join(caller: Caller, agent: string): void {
    const holder: Holder = this.#holders.get(agent) ?? {
      agent,
      callers: new Set(),
      bucket: new TokenBucket(AGENT_MESSAGE_RATE),
    };
    this.#holders.set(agent, holder);
    holder.callers.add(caller);
    caller.holder = holder;
    const [oldest] = holder.callers;
    if (oldest !== undefined && holder.callers.size > DIRECT_STREAMS_MAX)
      this.#refuse(oldest, "too_many_streams", `more than ${DIRECT_STREAMS_MAX} streams of one agent`);
  }

  #refuse(caller: Caller, reason: RefusalReason, what: string): void {
    const { remote } = caller.stream;
    const why = `${what}; ${REFUSAL_REASONS[reason]}`;
    this.#context.quiet.warn(`refuse ${reason}`, { remote, reason }, `refused ${remote}: ${why}`);
    this.#end(caller, { code: GRPC_STATUS.failedPrecondition, details: `${reason}: ${why}` });
  }

  #end(caller: Caller, status?: StreamStatus): void {
    const { holder, stream } = caller;
    if (holder?.callers.delete(caller) === true && holder.callers.size === 0)
      this.#holders.delete(holder.agent);
    stream.end(status);
  }
}
