/**
 * The agent's transport: it sends reports to every witness and accepts replies from any.
 *
 * Each witness has its own connections (connection-pool.ts), which are replaced when they fail. Each report is
 * complete, so only the newest is kept: it goes over every connection that has room, and waits only while none has.
 * Guarantees: `onReply` gets only validated replies for this incarnation of this agent, and reports flow again within
 * about a second after the network recovers.
 */
import { performance } from "node:perf_hooks";
import type { WitnessId } from "../../core/base/ids.js";
import type { AgentReply, AgentReport } from "../../core/model/agent.js";
import type { PeerAddress } from "../../core/witness/contract.js";
import { FRAME_BYTES_MAX } from "../../io/limits/peers.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { TlsDialer } from "../../io/tls/dialer.js";
import type { TlsPins } from "../../io/tls/pins.js";
import type { BalancerAnswer, BalancerOrder } from "../../kinds/balancers/contract.js";
import { parseAddress } from "./address.js";
import { ConnectionPool } from "./connection-pool.js";
import { refusalReason } from "./errors.js";
import type { ConnectionEnd, ConnectionOptions } from "./grpc/connection.js";
import { RateLimitedLog, type TransportLog } from "./log.js";
import { transportTiming } from "./timing.js";
import {
  AGENT_PROTOCOL,
  AGENT_STREAM_PATH,
  decodeWitnessFrame,
  encodeAgentFrame,
  type Numbered,
} from "./wire/agent-stream.js";

export interface AgentTransportOptions {
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  /** Random number of this incarnation, from 0 to 2^53 - 1. */
  readonly incarnation: number;
  readonly witnesses: readonly PeerAddress[];
  /** Called for each reply, including duplicates. Never called during `send` or `openAgentTransport`. */
  readonly onReply: (reply: AgentReply, from: WitnessId) => void;
  /** Carries out an order for a balancer, and never rejects. Absent: orders get no answer. */
  readonly onOrder?: (order: BalancerOrder) => Promise<BalancerAnswer>;
  /** An unreachable witness is responding again, so its side's view of the network may be out of date. */
  readonly onBack?: (from: WitnessId) => void;
  readonly log: TransportLog;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs?: () => number;
  /** Absent: plain TCP. */
  readonly tls?: TlsEndpoint;
  /** Absent: the witnesses' TLS requirements are not remembered. */
  readonly pins?: TlsPins;
}

/** The state of the agent's link to one witness. */
export interface WitnessContact {
  readonly witness: WitnessId;
  readonly isUp: boolean;
  readonly rttMs: number | null;
  /** Time since the last acknowledgement, and since the last leader reply over this link; null: never. */
  readonly heardAgeMs: number | null;
  readonly replyAgeMs: number | null;
  /** Why the last connection ended; null: none has ended since the link came up. */
  readonly trouble: string | null;
}

export interface AgentTransport {
  /** Sends to every witness. Returns at once, and does not guarantee delivery. */
  send(report: AgentReport): void;
  contacts(): readonly WitnessContact[];
  /** Resolves when every reachable witness has the newest report, or after `limitMs`. */
  settle(limitMs: number): Promise<void>;
  close(): void;
}

/** The heartbeat that timings derive from: a stalled connection is replaced after 400 ms, and a dial gets 500 ms. */
const BEAT_MS = 100;
/** How often a stopping agent checks whether its final report has arrived. */
const SETTLE_MS = 5;

/** Starts dialling. Throws `TransportError` if an address is invalid. */
export function openAgentTransport(options: AgentTransportOptions): AgentTransport {
  const nowMs = options.nowMs ?? (() => performance.now());
  const { lookup } = new CachedLookup(PEER_NAMES);
  const quiet = new RateLimitedLog(options.log, nowMs);
  const links = options.witnesses.map(({ witness, addresses }) => {
    const parsed = addresses.map((text) => parseAddress(text, `address of witness ${witness}`));
    return new WitnessLink(witness, parsed, { ...options, nowMs, quiet, lookup });
  });
  const sweep = (): void => {
    for (const link of links) link.sweep(nowMs());
  };
  const timer = setInterval(sweep, transportTiming(BEAT_MS).sweepMs);
  sweep();
  return {
    send(report) {
      const frame = encodeAgentFrame({ sentMs: nowMs(), body: { kind: "report", report } });
      for (const link of links) link.send(frame);
    },
    contacts: () => links.map((link) => link.contact(nowMs())),
    async settle(limitMs) {
      const endMs = nowMs() + limitMs;
      while (nowMs() < endMs && links.some((link) => !link.isSettled(nowMs())))
        await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
    },
    close() {
      clearInterval(timer);
      for (const link of links) link.close();
    },
  };
}

interface LinkOptions extends AgentTransportOptions {
  readonly nowMs: () => number;
  readonly quiet: RateLimitedLog;
  readonly lookup: ConnectionOptions["lookup"];
}

/** The link between the agent and one witness. */
class WitnessLink {
  private readonly witness: WitnessId;
  private readonly options: LinkOptions;
  private readonly pool: ConnectionPool;
  private readonly openedMs: number;
  /** The newest report, while no connection has room for it. */
  private waiting: Buffer | null = null;
  private lastAckMs: number | null = null;
  private lastReplyMs: number | null = null;
  private trouble: string | null = null;
  /** Null until the first state change is logged. */
  private wasUp: boolean | null = null;
  private closed = false;

  constructor(witness: WitnessId, addresses: readonly HostPort[], options: LinkOptions) {
    this.witness = witness;
    this.options = options;
    this.openedMs = options.nowMs();
    const { cluster, agent, site, incarnation, nowMs, lookup, tls, pins } = options;
    const hello = { protocol: AGENT_PROTOCOL, cluster, agent, site, to: witness, incarnation };
    this.pool = new ConnectionPool(
      {
        method: {
          path: AGENT_STREAM_PATH,
          answerBytes: FRAME_BYTES_MAX,
          readAnswer: (bytes, isTls) => {
            const answer = decodeWitnessFrame(bytes);
            if (answer.kind !== "ok") return answer;
            const { reply, tlsRequired, order } = answer.value;
            if (isTls && tlsRequired !== undefined) pins?.set(witness, tlsRequired);
            if (reply !== null) this.onReply(reply);
            if (order !== undefined) void this.onOrder(order);
            return answer;
          },
        },
        hello: () => encodeAgentFrame({ sentMs: nowMs(), body: { kind: "hello", hello } }),
        lookup,
        secure: tls === undefined ? null : new TlsDialer(tls, witness, () => pins?.has(witness) ?? false),
        timing: transportTiming(BEAT_MS),
        nowMs,
        ping: (atMs) => encodeAgentFrame({ sentMs: atMs, body: { kind: "ping" } }),
        onAck: () => {
          this.lastAckMs = nowMs();
        },
        onWritable: () => this.flush(),
        onLost: (_, path, end) => this.onLost(formatHostPort(path.address), end),
      },
      addresses,
    );
  }

  send(report: Buffer): void {
    this.waiting = report;
    this.flush();
  }

  sweep(nowMs: number): void {
    this.pool.sweep(nowMs);
    this.logReachability(nowMs);
  }

  contact(nowMs: number): WitnessContact {
    const age = (at: number | null): number | null => (at === null ? null : nowMs - at);
    return {
      witness: this.witness,
      isUp: this.isUp(nowMs),
      rttMs: this.pool.roundTrips().rttMs,
      heardAgeMs: age(this.lastAckMs),
      replyAgeMs: age(this.lastReplyMs),
      trouble: this.trouble,
    };
  }

  close(): void {
    this.closed = true;
    this.pool.close("the agent is stopping");
  }

  /** True if one connection has nothing unacknowledged, or the witness is unreachable. */
  isSettled(nowMs: number): boolean {
    if (!this.isUp(nowMs)) return true;
    return this.waiting === null && this.pool.connections().some((one) => one.unacknowledged().length === 0);
  }

  private flush(): void {
    const report = this.waiting;
    if (report === null) return;
    for (const connection of this.pool.connections()) {
      if (!connection.canTake(report.length)) continue;
      connection.write(report, null);
      this.waiting = null;
    }
  }

  private onReply(reply: AgentReply): void {
    const { agent, incarnation, nowMs, onReply } = this.options;
    if (reply.agent !== agent || reply.incarnation !== incarnation) return;
    this.lastReplyMs = nowMs();
    // Deferred until after the socket read, because the callback may close the connection.
    queueMicrotask(() => {
      if (!this.closed) onReply(reply, this.witness);
    });
  }

  /** A response that no connection has room for is dropped; the witness resends the order. */
  private async onOrder({ id, ...order }: Numbered<BalancerOrder>): Promise<void> {
    const answer = await this.options.onOrder?.(order);
    if (answer === undefined || this.closed) return;
    const frame = encodeAgentFrame({
      sentMs: this.options.nowMs(),
      body: { kind: "answer", answer: { ...answer, id } },
    });
    for (const connection of this.pool.connections())
      if (connection.canTake(frame.length)) connection.write(frame, null);
  }

  private onLost(address: string, end: ConnectionEnd): void {
    const { quiet, log } = this.options;
    const { witness } = this;
    if (end.kind === "refused") {
      this.trouble = `${address}: ${end.details}`;
      const reason = refusalReason(end.details) ?? "other";
      quiet.warn(
        `refused ${witness} ${reason}`,
        { peer: witness, address, reason },
        `witness ${witness} refuses this agent: ${end.details}`,
      );
      return;
    }
    if (end.kind !== "spared") this.trouble = `${address}: ${end.reason}`;
    log.debug({ peer: witness, address }, `connection ended: ${end.reason}`);
  }

  private isUp(nowMs: number): boolean {
    return this.lastAckMs !== null && nowMs - this.lastAckMs <= transportTiming(BEAT_MS).silentMs;
  }

  /** Logs one line when the witness has long been silent, even if it never responded, and one when it returns. */
  private logReachability(nowMs: number): void {
    const isUp = this.isUp(nowMs);
    const silentMs = Math.round(nowMs - (this.lastAckMs ?? this.openedMs));
    if (isUp === this.wasUp || (!isUp && silentMs <= transportTiming(BEAT_MS).silentMs)) return;
    const { log, onBack } = this.options;
    const peer = this.witness;
    if (isUp) {
      this.trouble = null;
      log.info({ peer }, `witness ${peer} is reachable`);
      if (this.wasUp === false) onBack?.(peer);
    } else
      log.warn(
        { peer, silentMs, trouble: this.trouble },
        `witness ${peer} is unreachable: ${this.trouble ?? "no answer"}`,
      );
    this.wasUp = isUp;
  }
}
