/**
 * Messages between witnesses over gRPC streams, and the port on which witnesses and agents connect.
 *
 * Each witness dials every other one. Messages from A to B travel on streams that A opened, on which B only
 * acknowledges. Messages may be lost: those that cannot be sent promptly are dropped, as are late and duplicate ones.
 * Raft resends, and views are repeated anyway.
 *
 * Guarantees: `onMessage` gets only validated messages of this cluster, from a current peer; queues are bounded; and
 * messages flow again within about a second after the network recovers.
 *
 * A MsgSnap is as large as the whole state. It is sent in chunks, resumes after a broken connection, and arrives
 * completely or not at all; `onSnapshotSent` reports which.
 */

import { performance } from "node:perf_hooks";
import { isCount, type LogIndex, type WitnessId } from "../../core/base/ids.js";
import type { AgentReply, AgentReport } from "../../core/model/agents/agent.js";
import { LOG_VERSION } from "../../core/model/log/log-version.js";
import type { PeerAddress, PeerMessage } from "../../core/witness/contract.js";
import { everyBeat } from "../../io/aligned-timers.js";
import { CHUNK_BYTES_MAX, FRAME_BYTES_MAX, SNAPSHOT_BYTES_MAX } from "../../io/limits/peers.js";
import { PEER_CONNECTIONS_MAX } from "../../io/limits/tcp-ports.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { TlsDialer } from "../../io/tls/dialer.js";
import type { AskBalancer } from "../../kinds/balancers/contract.js";
import { parseAddress } from "./address.js";
import type { AskToLeave } from "./agent-inbound.js";
import { AgentInbound, type AgentInboundOptions } from "./agent-inbound.js";
import { type RefusalReason, TransportError } from "./errors.js";
import { type ArrivedBody, Inbound } from "./inbound.js";
import { type ConnectedMachine, Listener, type SelfReport } from "./listener.js";
import { RateLimitedLog } from "./log.js";
import { PeerLink } from "./peer-link.js";
import { IncomingSnapshots, type Origin } from "./snapshot-in.js";
import type { SnapshotProgress } from "./snapshot-out.js";
import { type TransportTiming, transportTiming } from "./timing.js";
import { AGENT_STREAM_PATH } from "./wire/agent-stream.js";
import { encodeFrame, NODE_VERSIONS, PROTOCOL_VERSION, STREAM_PATH } from "./wire/frame.js";
import { offerMessage } from "./wire/snapshot.js";

export interface TransportOptions {
  readonly cluster: string;
  readonly self: WitnessId;
  /** The UUID of this witness's disk, sent to peers when a stream opens. */
  readonly disk: string;
  /** Random number of this incarnation, from 0 to 2^53 - 1. */
  readonly incarnation: number;
  /** `host:port` of each address of this witness. */
  readonly listen: readonly string[];
  /** The initial peers; `updatePeers` changes them. */
  readonly peers: readonly PeerAddress[];
  /** Raft's heartbeat interval; every timing of the transport follows from it. */
  readonly heartbeatMs: number;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs?: () => number;
  /**
   * Called for each message that passed every check, with the disk ID and newest readable log version that its sender
   * reported. Never called during `send` or `openTransport`.
   */
  readonly onMessage: (from: WitnessId, message: PeerMessage, disk: string, logVersion: number) => void;
  /**
   * Called once for each MsgSnap that `send` started streaming and that no newer one replaced. True: the peer has all
   * of it and passes it to its core. False: the transfer failed (docs/reference/errors.md), and the log says why. Never
   * called during `send` or `updatePeers`.
   */
  readonly onSnapshotSent?: (to: WitnessId, index: LogIndex, ok: boolean) => void;
  /**
   * Time without a confirmation after which a snapshot transfer fails; several election timeouts. Default: fifty
   * heartbeats, at least 10 s.
   */
  readonly snapshotTimeoutMs?: number;
  /** Serves the agents; absent: all agents are refused. */
  readonly agents?: {
    /** The agent's site in the configuration; null: the agent is not configured. */
    readonly siteOf: (agent: string) => string | null;
    /** Those of its groups that have a `stop`. */
    readonly stopsOf?: AgentInboundOptions["stopsOf"];
    readonly config?: AgentInboundOptions["config"];
    readonly members?: AgentInboundOptions["members"];
    /** Called for each report that is newer than those before it. Never while `openTransport` runs. */
    readonly onReport: (report: AgentReport) => void;
    readonly onRefused?: AgentInboundOptions["onRefused"];
  };
  readonly log: StructuredLog;
  readonly limits?: Partial<TransportLimits>;
  /** Absent: plain TCP. */
  readonly tls?: TlsEndpoint | undefined;
}

export interface TransportLimits {
  /** Largest frame, in and out. */
  readonly frameBytes: number;
  /** Queue limits per peer: urgent messages, bulk messages, and bytes in each of the two lanes. */
  readonly urgentMessages: number;
  readonly bulkMessages: number;
  readonly queueBytes: number;
  /** Older messages are dropped, whether queued or received. Default: ten heartbeats, at least 1 s. */
  readonly staleMs: number;
  /** Inbound streams of one peer. */
  readonly streamsPerPeer: number;
  /** Maximum size of an encoded snapshot. */
  readonly snapshotBytes: number;
  /** Time without a chunk after which a partial snapshot is dropped. */
  readonly snapshotAgeMs: number;
}

/** Statistics of one peer, for status and metrics. Counters are monotonic. */
export interface PeerStats {
  readonly peer: WitnessId;
  readonly connectionsUp: number;
  /** Smoothed, of the best address; null before the first acknowledgement. */
  readonly rttMs: number | null;
  /** Fraction of packets lost in each direction, 0 to 1, estimated from late acknowledgements. */
  readonly lossEstimate: number;
  /** Since the last frame or acknowledgement of the peer; null: never. Unit: ms. */
  readonly lastHeardAgeMs: number | null;
  readonly sent: number;
  readonly received: number;
  readonly queued: { readonly messages: number; readonly bytes: number };
  /** Messages not sent or not delivered, by reason. `superseded` and `duplicates` occur in normal operation. */
  readonly dropped: {
    readonly superseded: number;
    readonly overflow: number;
    readonly staleUnsent: number;
    readonly staleReceived: number;
    readonly tooLarge: number;
    readonly duplicates: number;
  };
  readonly dials: number;
  /** Connections that had worked and were lost or replaced. */
  readonly replaced: number;
  /** This witness's refusals of the peer, by reason. */
  readonly refusedFrom: Readonly<Partial<Record<RefusalReason, number>>>;
  /** The peer's refusals of this witness, by reason. */
  readonly refusedBy: Readonly<Partial<Record<RefusalReason | "other", number>>>;
  /** Why the last connection ended; null: none has. */
  readonly lastTrouble: string | null;
}

/** Progress of an outgoing snapshot. */
export interface OutgoingSnapshotProgress extends SnapshotProgress {
  readonly to: WitnessId;
}

export interface Transport {
  /**
   * Sends or queues one message. Returns at once, and does not guarantee delivery. `urgent` is for small messages where
   * freshness matters more than completeness: they overtake bulk, and a newer one of the same kind supersedes a queued
   * one. A message to a non-peer is dropped, as the peer may have been removed while the message waited for the disk. A
   * MsgSnap is streamed, and its `snapshot.data` must be a `State` that is no longer mutated. During a transfer to that
   * peer, another MsgSnap replaces it if it has a later index or term, and is dropped otherwise.
   */
  send(to: WitnessId, message: PeerMessage, options: { readonly urgent: boolean }): void;
  /**
   * Sets the peers and their addresses, ignoring this witness itself. New peers are dialled. Removed peers lose their
   * connections and queued messages. Remaining peers keep their connections to unchanged addresses. An invalid address
   * is logged and skipped.
   */
  updatePeers(peers: readonly PeerAddress[]): void;
  /** Sends a reply to that incarnation of the agent, over each of its streams to this witness, if it has any. */
  reply(reply: AgentReply): void;
  /** Asks an agent that is connected to this witness for a report. */
  promptAgent(agent: string): void;
  /** Gives an order to an agent that is connected to this witness. */
  readonly askBalancer: AskBalancer;
  readonly askToLeave: AskToLeave;
  stats(): readonly PeerStats[];
  /**
   * Stops all outgoing snapshots, because this witness is no longer the leader and the new one sends its own. No result
   * is reported for them.
   */
  abandonSnapshots(): void;
  /** The snapshots being sent to peers. */
  snapshots(): readonly OutgoingSnapshotProgress[];
  /** Streams refused before their sender was known, by reason. */
  unidentifiedRefusals(): Readonly<Partial<Record<RefusalReason, number>>>;
  /** The witnesses and agents that are connected to this one, once for each connection. */
  machines(): readonly ConnectedMachine[];
  /** Ports listened on, in the order of `listen`. */
  readonly ports: readonly number[];
  /** Ends every connection and stops listening. */
  close(): Promise<void>;
}

const DEFAULT_LIMITS: Omit<TransportLimits, "staleMs"> = {
  frameBytes: FRAME_BYTES_MAX,
  urgentMessages: 256,
  bulkMessages: 256,
  queueBytes: 8 * 1024 * 1024,
  streamsPerPeer: 16,
  snapshotBytes: SNAPSHOT_BYTES_MAX,
  snapshotAgeMs: 120_000,
};

/** Data per chunk: small enough not to occupy a slow link for long. Unit: bytes. */
const CHUNK_BYTES = 64 * 1024;

/** A sweep delayed by more than this means that this process was paused, not that the peers are slow. Unit: ms. */
const OWN_GAP_MS = 150;

/** Listens and starts dialling. Throws `TransportError` if an address cannot be used or the options conflict. */
export async function openTransport(options: TransportOptions): Promise<Transport> {
  checkOptions(options);
  const transport = new GrpcTransport(options);
  await transport.open();
  return transport;
}

class GrpcTransport implements Transport {
  readonly #options: TransportOptions;
  readonly #nowMs: () => number;
  readonly #timing: TransportTiming;
  readonly #limits: TransportLimits;
  readonly #quiet: RateLimitedLog;
  readonly #lookup = new CachedLookup(PEER_NAMES).lookup;
  readonly #inbound: Inbound;
  readonly #agentInbound: AgentInbound;
  readonly #incomingSnapshots: IncomingSnapshots;
  readonly #links = new Map<WitnessId, PeerLink>();
  /** The next sequence number of each removed peer. If it is added again, it still remembers the earlier numbers. */
  readonly #nextSeqs = new Map<WitnessId, number>();
  #transfers = 0;
  readonly #listener: Listener;
  /** A peer may send before all addresses are bound, but the caller is not ready until `open` returns. */
  #phase: "opening" | "open" | "closed" = "opening";
  #stopSweeping: (() => void) | null = null;
  #lastSweepMs: number;
  /** The last sweep was skipped because this process had been paused. */
  #skippedSweep = false;

  constructor(options: TransportOptions) {
    const { cluster, self, agents, log } = options;
    this.#options = options;
    this.#nowMs = options.nowMs ?? (() => performance.now());
    this.#lastSweepMs = this.#nowMs();
    this.#timing = transportTiming(options.heartbeatMs);
    const staleMs = Math.max(1000, 10 * options.heartbeatMs);
    this.#limits = { ...DEFAULT_LIMITS, staleMs, ...options.limits };
    this.#quiet = new RateLimitedLog(log, this.#nowMs);
    const common = {
      cluster,
      self,
      staleMs: this.#limits.staleMs,
      nowMs: this.#nowMs,
      quiet: this.#quiet,
      authorize: (remote: string, name: string, said: SelfReport) =>
        this.#listener.authorize(remote, name, said),
      onAlive: (remote: string) => this.#listener.onAlive(remote),
    };
    this.#inbound = new Inbound({
      ...common,
      peers: options.peers.map(({ witness }) => witness),
      ackMs: this.#timing.ackMs,
      streamsPerPeer: this.#limits.streamsPerPeer,
      onArrival: (origin, body, seq) => this.#onArrival(origin, body, seq),
    });
    this.#agentInbound = new AgentInbound({
      ...common,
      tlsRequired: options.tls?.mode === "require",
      streamsPerAgent: this.#limits.streamsPerPeer,
      siteOf: (agent) => agents?.siteOf(agent) ?? null,
      stopsOf: agents?.stopsOf,
      config: agents?.config,
      members: agents?.members,
      onRefused: (agent, why) => {
        if (this.#phase === "open") agents?.onRefused?.(agent, why);
      },
      onReport: (report) => {
        if (this.#phase === "open") agents?.onReport(report);
      },
    });
    this.#listener = new Listener({
      port: "peer",
      connectionsMax: PEER_CONNECTIONS_MAX,
      tls: options.tls,
      frameBytes: this.#limits.frameBytes,
      timing: this.#timing,
      nowMs: this.#nowMs,
      log,
      lookup: this.#lookup,
      onTurnedAway: (name, address, reason) => {
        if (name.startsWith("agent/"))
          this.#agentInbound.onRefused(name.slice("agent/".length), address, reason);
      },
      methods: {
        [STREAM_PATH]: (stream) => this.#inbound.accept(stream),
        [AGENT_STREAM_PATH]: (stream) => this.#agentInbound.accept(stream),
      },
    });
    this.#incomingSnapshots = new IncomingSnapshots({
      limitBytes: this.#limits.snapshotBytes,
      ageMs: this.#limits.snapshotAgeMs,
      nowMs: this.#nowMs,
      log,
      answer: (to, status) => this.#links.get(to)?.sendStatus(status),
      onSnapshot: (message, { from, disk, logVersion }) =>
        options.onMessage(from, { kind: "raft", message }, disk, logVersion),
    });
  }

  async open(): Promise<void> {
    const { listen, peers, log } = this.#options;
    for (const { witness, addresses } of peers)
      this.#addLink(
        witness,
        addresses.map((text) => parseAddress(text, `address of peer ${witness}`)),
      );
    await this.#listener.open(listen.map((text) => parseAddress(text, "listen", true)));
    this.#listener.updateWitnesses(
      peers.flatMap(({ witness, addresses }) => usable(witness, addresses, log)),
    );
    this.#lastSweepMs = this.#nowMs();
    this.#stopSweeping = everyBeat(this.#timing.sweepMs, () => this.#sweep());
    this.#sweep();
    this.#phase = "open";
  }

  get ports(): readonly number[] {
    return this.#listener.ports;
  }

  send(to: WitnessId, message: PeerMessage, { urgent }: { readonly urgent: boolean }): void {
    const link = this.#links.get(to);
    if (message.kind !== "raft" || message.message.type !== "MsgSnap") return link?.send(message, urgent);
    const offer = offerMessage(message.message);
    if (link !== undefined) link.sendSnapshot(offer);
    else this.#onSnapshotSent(to, offer.snapshot.index, false);
  }

  updatePeers(peers: readonly PeerAddress[]): void {
    if (this.#phase === "closed") return;
    const { self, log } = this.#options;
    const wanted = new Map(
      peers.flatMap(({ witness, addresses }) =>
        witness === self ? [] : [[witness, usable(witness, addresses, log)] as const],
      ),
    );
    for (const [peer, gone] of [...this.#links]) {
      if (wanted.has(peer)) continue;
      this.#links.delete(peer);
      this.#nextSeqs.set(peer, gone.nextSeq);
      gone.remove();
      log.info({ peer }, `witness ${peer} is no longer a member; its connections are closed`);
    }
    this.#inbound.updatePeers([...wanted.keys()]);
    this.#incomingSnapshots.updatePeers([...wanted.keys()]);
    this.#listener.updateWitnesses([...wanted.values()].flat());
    for (const [peer, addresses] of wanted) {
      const kept = this.#links.get(peer);
      if (kept !== undefined) kept.pool.updateAddresses(addresses);
      else {
        this.#addLink(peer, addresses);
        log.info({ peer, addresses: addresses.map(formatHostPort) }, `connecting to the new member ${peer}`);
      }
    }
  }

  readonly askBalancer: AskBalancer = (...order) => this.#agentInbound.ask(...order);
  readonly askToLeave: AskToLeave = (...query) => this.#agentInbound.askToLeave(...query);

  reply(reply: AgentReply): void {
    this.#agentInbound.reply(reply);
  }

  promptAgent(agent: string): void {
    this.#agentInbound.prompt(agent);
  }

  abandonSnapshots(): void {
    for (const link of this.#links.values()) link.abandonSnapshot("this witness is no longer the leader");
  }

  snapshots(): readonly OutgoingSnapshotProgress[] {
    return [...this.#links].flatMap(([to, { snapshotProgress }]) =>
      snapshotProgress === null ? [] : [{ to, ...snapshotProgress }],
    );
  }

  stats(): readonly PeerStats[] {
    return [...this.#links.values()].map((link) => peerStats(link, this.#inbound, this.#nowMs()));
  }

  machines(): readonly ConnectedMachine[] {
    return this.#listener.machines;
  }

  unidentifiedRefusals(): Readonly<Partial<Record<RefusalReason, number>>> {
    return { ...this.#inbound.unidentifiedRefusals };
  }

  async close(): Promise<void> {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#stopSweeping?.();
    for (const link of this.#links.values()) link.close();
    await this.#listener.close();
  }

  #addLink(peer: WitnessId, addresses: readonly HostPort[]): void {
    const limits = this.#limits;
    const nowMs = this.#nowMs;
    const { heartbeatMs, snapshotTimeoutMs, tls, log } = this.#options;
    this.#links.set(
      peer,
      new PeerLink({
        peer,
        addresses,
        firstSeq: this.#nextSeqs.get(peer) ?? 1,
        hello: () => helloFrame(this.#options, peer, nowMs()),
        lookup: this.#lookup,
        timing: this.#timing,
        limits: { ...limits, bytes: limits.queueBytes },
        secure: tls === undefined ? null : new TlsDialer(tls, peer),
        nowMs,
        log,
        quiet: this.#quiet,
        snapshots: {
          // A frame must hold a chunk plus its overhead.
          chunkBytes: Math.min(CHUNK_BYTES, CHUNK_BYTES_MAX, limits.frameBytes - 1024),
          retryMs: Math.max(500, 5 * heartbeatMs),
          timeoutMs: snapshotTimeoutMs ?? Math.max(10_000, 50 * heartbeatMs),
          nextTransfer: () => ++this.#transfers,
          onSent: (to, index, ok) => this.#onSnapshotSent(to, index, ok),
        },
      }),
    );
  }

  #onArrival(origin: Origin, body: ArrivedBody, seq: number): void {
    if (this.#phase !== "open") return;
    switch (body.kind) {
      case "message":
        return this.#options.onMessage(origin.from, body.message, origin.disk, origin.logVersion);
      case "offer":
        return this.#incomingSnapshots.onOffer(origin, body.offer);
      case "chunk":
        return this.#incomingSnapshots.onChunk(origin, body.chunk);
      case "status":
        if (body.status.incarnation === this.#options.incarnation)
          this.#links.get(origin.from)?.onStatus(origin.incarnation, seq, body.status);
    }
  }

  #onSnapshotSent(to: WitnessId, index: LogIndex, ok: boolean): void {
    queueMicrotask(() => {
      if (this.#phase === "open") this.#options.onSnapshotSent?.(to, index, ok);
    });
  }

  #sweep(): void {
    const nowMs = this.#nowMs();
    const gapMs = nowMs - this.#lastSweepMs - this.#timing.sweepMs;
    this.#lastSweepMs = nowMs;
    // After a pause of our own, acknowledgements are still waiting to be read. Skip one sweep, but only one, before
    // blaming a peer.
    this.#skippedSweep = gapMs > OWN_GAP_MS && !this.#skippedSweep;
    if (this.#skippedSweep) return;
    for (const link of this.#links.values()) link.sweep(nowMs);
    this.#incomingSnapshots.sweep(nowMs);
    this.#listener.sweep(nowMs);
  }
}

/** The valid addresses; invalid ones are logged, because replicated data must not be able to stop a witness. */
function usable(peer: WitnessId, addresses: readonly string[], log: StructuredLog): HostPort[] {
  return addresses.flatMap((text) => {
    try {
      return [parseAddress(text, `address of peer ${peer}`)];
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      log.error({ peer, code: error.code }, `${error.message}; the peer is not dialled there`);
      return [];
    }
  });
}

function helloFrame(options: TransportOptions, to: WitnessId, nowMs: number): Buffer {
  const { cluster, self: from, incarnation, disk } = options;
  const hello = { protocol: PROTOCOL_VERSION, cluster, from, to, incarnation, disk, logVersion: LOG_VERSION };
  return encodeFrame({
    seq: 0,
    sentMs: nowMs,
    body: { kind: "hello", hello: { ...hello, ...NODE_VERSIONS } },
  });
}

function checkOptions({ self, disk, incarnation, peers, heartbeatMs, listen }: TransportOptions): void {
  const bad = (message: string): never => {
    throw new TransportError("TRANSPORT_OPTIONS_INVALID", message);
  };
  const ids = [self, ...peers.map(({ witness }) => witness)];
  if (new Set(ids).size !== ids.length)
    bad(`duplicate witness ids: ${ids.join(", ")}; give each witness its own`);
  if (disk === "") bad("disk is empty; give the UUID of the data directory");
  if (!isCount(incarnation)) bad(`incarnation is ${incarnation}, not an integer from 0 to 2^53 - 1`);
  if (!(heartbeatMs > 0)) bad(`heartbeatMs is ${heartbeatMs}, not above 0`);
  if (listen.length === 0) bad("listen is empty; give at least one host:port");
  const silent = peers.find((peer) => peer.addresses.length === 0);
  if (silent !== undefined)
    bad(`peer ${silent.witness} has no address; give at least one host:port in \`peer\``);
}

function peerStats(link: PeerLink, inbound: Inbound, nowMs: number): PeerStats {
  const sender = inbound.senders.get(link.peer);
  const heard = [sender?.lastHeardMs, link.lastAckMs].filter((at) => typeof at === "number");
  const { superseded, overflow, stale } = link.queue.drops;
  return {
    peer: link.peer,
    connectionsUp: link.pool.up(nowMs),
    ...link.pool.roundTrips(),
    lastHeardAgeMs: heard.length === 0 ? null : nowMs - Math.max(...heard),
    sent: link.sent.messages,
    received: sender?.received.messages ?? 0,
    queued: { messages: link.queue.messages, bytes: link.queue.bytes },
    dropped: {
      superseded,
      overflow,
      staleUnsent: stale,
      staleReceived: sender?.received.stale ?? 0,
      tooLarge: link.sent.tooLarge,
      duplicates: sender?.received.duplicates ?? 0,
    },
    dials: link.pool.dials,
    replaced: link.sent.replaced,
    refusedFrom: { ...sender?.received.refused },
    refusedBy: { ...link.sent.refused },
    lastTrouble: link.lastTrouble,
  };
}
