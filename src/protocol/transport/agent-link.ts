/**
 * An agent's link to one witness, or to another agent: its connections (connection-pool.ts), and what waits for them.
 *
 * Each report or message replaces the last one of its kind, so only the newest is kept. It goes once over every
 * connection that has room, including one that opens a moment later: after a cut, that saves a round trip.
 */
import { FIRST_FRAME_BYTES } from "../../io/limits/tcp-ports.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { ConnectionPool } from "./connection-pool.js";
import { REFUSAL_REASONS, refusalReason } from "./errors.js";
import type { Connection, ConnectionEnd, ConnectionOptions } from "./grpc/connection.js";
import type { RateLimitedLog } from "./log.js";
import { AGENT_TIMING } from "./timing.js";
import {
  AGENT_PROTOCOL,
  type AgentHello,
  decodeWitnessFrame,
  encodeAgentFrame,
  tooOld,
  type WitnessFrame,
} from "./wire/agent-stream.js";
import { type Decoded, NODE_VERSIONS } from "./wire/frame.js";

/** Room for forty CAs; a longer list could make the hello too large to be accepted. */
const TRUSTS_CHARS = FIRST_FRAME_BYTES / 2;

/** What all links of one agent share. */
export interface LinkContext {
  readonly self: Omit<AgentHello, "protocol" | "to">;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs: () => number;
  readonly log: StructuredLog;
  readonly quiet: RateLimitedLog;
  readonly lookup: ConnectionOptions["lookup"];
  /** A link works for the first time, or again: what was sent over it before may have been lost. */
  readonly onReconnected: () => void;
}

export interface AgentLinkOptions {
  readonly kind: "witness" | "agent";
  readonly peer: string;
  readonly addresses: readonly HostPort[];
  /** The gRPC method, and the size limit of its responses. */
  readonly method: Omit<ConnectionOptions["method"], "readAnswer">;
  readonly secure: ConnectionOptions["secure"];
  /** Called while the socket is read, so it must not close the link. */
  readonly onFrame: (frame: WitnessFrame, isTls: boolean) => void;
  /** The peer responds again after it was logged as unreachable. */
  readonly onBack?: () => void;
}

/** The state of one link. */
export interface LinkContact {
  readonly isUp: boolean;
  readonly rttMs: number | null;
  /** Why the last connection ended; null: none has ended since the link came up. */
  readonly trouble: string | null;
  /** The witness is refused for its release. */
  readonly isTooOld?: true;
}

interface Newest {
  readonly frame: Buffer;
  readonly madeMs: number;
  readonly sentOn: WeakSet<Connection>;
  isSent: boolean;
}

/** The key of a report, which waits for a connection however long that takes. */
export const REPORT = "report";
/** How long a frame is offered to further connections. A receiver would drop an older one as late. Unit: ms. */
const FRESH_MS = 900;

export class AgentLink {
  readonly #context: LinkContext;
  readonly #options: AgentLinkOptions;
  readonly #pool: ConnectionPool;
  readonly #openedMs: number;
  readonly #newest = new Map<string, Newest>();
  #lastAckMs: number | null = null;
  #trouble: string | null = null;
  #isTooOld = false;
  /** Null until the first state change is logged. */
  #wasUp: boolean | null = null;

  constructor(context: LinkContext, options: AgentLinkOptions) {
    const { self, nowMs, lookup, onReconnected } = context;
    this.#context = context;
    this.#options = options;
    this.#openedMs = nowMs();
    const hello = { ...self, ...NODE_VERSIONS, protocol: AGENT_PROTOCOL, to: options.peer };
    this.#pool = new ConnectionPool(
      {
        method: {
          ...options.method,
          readAnswer: (...answer) => this.#onAnswer(...answer),
        },
        hello: (credentials) => {
          const trusts = credentials?.trusts.join(" ") ?? "";
          // Incarnation 0 is `agent check`, which cannot speak for the running agent.
          const isReported = trusts !== "" && trusts.length <= TRUSTS_CHARS && self.incarnation !== 0;
          return encodeAgentFrame({
            sentMs: nowMs(),
            body: { kind: "hello", hello: isReported ? { ...hello, trusts } : hello },
          });
        },
        lookup,
        secure: options.secure,
        timing: AGENT_TIMING,
        nowMs,
        ping: (atMs) => encodeAgentFrame({ sentMs: atMs, body: { kind: "ping" } }),
        onAck: () => {
          this.#lastAckMs = nowMs();
        },
        onReconnected,
        onWritable: () => this.#flush(),
        onLost: (_, path, end) => this.#onLost(formatHostPort(path.address), end),
      },
      options.addresses,
    );
  }

  /** Sends the frame in place of any that still waits under that key. */
  send(key: string, frame: Buffer): void {
    this.#newest.set(key, { frame, madeMs: this.#context.nowMs(), sentOn: new WeakSet(), isSent: false });
    this.#flush();
  }

  /** Sends the frame over the connections that have room now. */
  sendOnce(frame: Buffer): void {
    for (const connection of this.#pool.connections())
      if (connection.canTake(frame.length)) connection.write(frame, null);
  }

  sweep(nowMs: number): void {
    for (const [key, { madeMs, isSent }] of this.#newest)
      if (nowMs - madeMs > FRESH_MS && (isSent || key !== REPORT)) this.#newest.delete(key);
    this.#pool.sweep(nowMs);
    this.#logReachability(nowMs);
  }

  contact(nowMs: number): LinkContact {
    const { rttMs } = this.#pool.roundTrips();
    return {
      isUp: this.#isUp(nowMs),
      rttMs,
      trouble: this.#trouble,
      ...(this.#isTooOld && { isTooOld: true }),
    };
  }

  close(reason: string): void {
    this.#pool.close(reason);
  }

  /** True if one connection has delivered the newest report, or the peer is unreachable. */
  isSettled(nowMs: number): boolean {
    const report = this.#newest.get(REPORT);
    const hasDelivered = (one: Connection): boolean =>
      (report?.sentOn.has(one) ?? true) && one.unacknowledged().length === 0;
    return !this.#isUp(nowMs) || this.#pool.connections().some(hasDelivered);
  }

  #flush(): void {
    for (const connection of this.#pool.connections())
      for (const [key, one] of [...this.#newest]) {
        if (one.sentOn.has(connection) || !connection.canTake(one.frame.length)) continue;
        connection.write(one.frame, null);
        one.sentOn.add(connection);
        one.isSent = true;
        // To the end of the line, so that large reports cannot keep a slow connection to themselves.
        this.#newest.delete(key);
        this.#newest.set(key, one);
      }
  }

  /** Witnesses before the previous release send no `checkedPorts` in their first answer. */
  #onAnswer(bytes: Uint8Array, isTls: boolean, isFirst: boolean): Decoded<WitnessFrame> {
    const { kind, peer, onFrame } = this.#options;
    const answer = decodeWitnessFrame(bytes);
    if (answer.kind !== "ok") return answer;
    if (isFirst && kind === "witness") {
      this.#isTooOld = answer.value.checkedPorts === undefined;
      if (this.#isTooOld) return { kind: "refused", unreadable: false, reason: tooOld(kind, peer) };
    }
    onFrame(answer.value, isTls);
    return answer;
  }

  #onLost(address: string, end: ConnectionEnd): void {
    const { quiet, log } = this.#context;
    const { kind, peer } = this.#options;
    if (this.#isTooOld) {
      const reason = "older_protocol";
      this.#trouble = `${address}: ${reason}: ${tooOld(kind, peer)}`;
      quiet.warn(
        `too old ${peer}`,
        { peer, address, reason },
        `${tooOld(kind, peer)}: ${REFUSAL_REASONS[reason]}`,
      );
      return;
    }
    if (end.kind === "refused") {
      this.#trouble = `${address}: ${end.details}`;
      const reason = refusalReason(end.details) ?? "other";
      quiet.warn(
        `refused ${kind} ${peer} ${reason}`,
        { peer, address, reason },
        `${kind} ${peer} refuses this agent: ${end.details}`,
      );
      return;
    }
    if (end.kind !== "spared") this.#trouble = `${address}: ${end.reason}`;
    log.debug({ peer, address }, `connection ended: ${end.reason}`);
  }

  #isUp(nowMs: number): boolean {
    return this.#lastAckMs !== null && nowMs - this.#lastAckMs <= AGENT_TIMING.silentMs;
  }

  /** Logs one line when the peer has long been silent, even if it never responded, and one when it returns. */
  #logReachability(nowMs: number): void {
    const isUp = this.#isUp(nowMs);
    const silentMs = Math.round(nowMs - (this.#lastAckMs ?? this.#openedMs));
    if (isUp === this.#wasUp || (!isUp && silentMs <= AGENT_TIMING.silentMs)) return;
    const { log } = this.#context;
    const { kind, peer, onBack } = this.#options;
    const how = kind === "agent" ? " directly" : "";
    if (isUp) {
      this.#trouble = null;
      log.info({ peer }, `${kind} ${peer} is reachable${how}`);
      if (this.#wasUp === false) onBack?.();
    } else
      log.warn(
        { peer, silentMs, trouble: this.#trouble },
        `${kind} ${peer} is unreachable${how}: ${this.#trouble ?? "no answer"}`,
      );
    this.#wasUp = isUp;
  }
}
