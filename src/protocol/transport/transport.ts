/**
 * Messages between witnesses over gRPC streams, and the port on which witnesses and agents connect.
 *
 * Each witness dials every other one. What A tells B travels on streams that A opened; B only acknowledges there.
 * A message may be lost: what cannot leave soon is dropped, and so is what arrives late or twice. Raft sends again, and
 * views are repeated anyway.
 *
 * Promised: `onMessage` gets only checked messages of this cluster, from a witness that is a peer now; queues are
 * bounded; and when the network works again, messages arrive again within about a second.
 *
 * A MsgSnap is as large as the whole state. It is sent in chunks, continues after a broken connection, and arrives
 * whole or not at all; `onSnapshotSent` tells which.
 */

import { performance } from "node:perf_hooks";
import type { LogIndex, WitnessId } from "../../core/base/ids.js";
import { isCount } from "../../core/base/ids.js";
import type { AgentReply, AgentReport } from "../../core/model/agent.js";
import { LOG_VERSION } from "../../core/model/log-version.js";
import type { PeerAddress, PeerMessage } from "../../core/witness/contract.js";
import { everyBeat } from "../../io/aligned-timers.js";
import { CHUNK_BYTES_MAX, FRAME_BYTES_MAX, SNAPSHOT_BYTES_MAX } from "../../io/limits/peers.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { TlsDialer } from "../../io/tls/dialer.js";
import type { AskBalancer } from "../../kinds/balancers/contract.js";
import { parseAddress } from "./address.js";
import { AgentInbound } from "./agent-inbound.js";
import { type RefusalReason, TransportError } from "./errors.js";
import { type ArrivedBody, Inbound } from "./inbound.js";
import { type ConnectedMachine, Listener } from "./listener.js";
import { RateLimitedLog, type TransportLog } from "./log.js";
import { PeerLink } from "./peer-link.js";
import { IncomingSnapshots, type Origin } from "./snapshot-in.js";
import type { SnapshotProgress } from "./snapshot-out.js";
import { type TransportTiming, transportTiming } from "./timing.js";
import { AGENT_STREAM_PATH } from "./wire/agent-stream.js";
import { encodeFrame, PROTOCOL_VERSION, STREAM_PATH } from "./wire/frame.js";
import { offerMessage } from "./wire/snapshot.js";

export interface TransportOptions {
  readonly cluster: string;
  readonly self: WitnessId;
  /** The UUID of this witness's disk; peers hear it when a stream opens. */
  readonly disk: string;
  /** Random number of this incarnation, from 0 to 2^53 - 1. */
  readonly incarnation: number;
  /** `host:port` of each address of this witness. */
  readonly listen: readonly string[];
  /** The peers to begin with; `updatePeers` changes them. */
  readonly peers: readonly PeerAddress[];
  /** Raft's heartbeat interval; every timing of the transport follows from it. */
  readonly heartbeatMs: number;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs?: () => number;
  /**
   * Called for each message that passed every check; `disk` and `logVersion` are what its sender said of its disk, and
   * of what it can read. Never while `send` or `openTransport` runs.
   */
  readonly onMessage: (from: WitnessId, message: PeerMessage, disk: string, logVersion: number) => void;
  /**
   * Called once for each MsgSnap that `send` began to stream and that no newer one replaced. True: the peer has
   * it whole and hands it to its core. False: it was given up (docs/errors.md), and the log says why. Never while
   * `send` or `updatePeers` runs.
   */
  readonly onSnapshotSent?: (to: WitnessId, index: LogIndex, ok: boolean) => void;
  /**
   * A snapshot of which a peer has confirmed nothing for so long is given up; some election timeouts. Default:
   * fifty heartbeats, at least 10 s.
   */
  readonly snapshotPatienceMs?: number;
  /** What serves the agents; absent: no agent is taken. */
  readonly agents?: {
    /** The site at which the document has that agent; null: it names none. */
    readonly siteOf: (agent: string) => string | null;
    /** Called for each report that is newer than those before it. Never while `openTransport` runs. */
    readonly onReport: (report: AgentReport) => void;
  };
  readonly log: TransportLog;
  readonly limits?: Partial<TransportLimits>;
  /** Absent: plain TCP. */
  readonly tls?: TlsEndpoint | undefined;
}

export interface TransportLimits {
  /** Largest frame, in and out. */
  readonly frameBytes: number;
  /** Waiting messages of one peer: urgent, bulk, and bytes of each of the two. */
  readonly urgentMessages: number;
  readonly bulkMessages: number;
  readonly queueBytes: number;
  /** A message that is older than this is dropped, waiting or arrived. Default: ten heartbeats, at least 1 s. */
  readonly staleMs: number;
  /** Inbound streams of one peer. */
  readonly streamsPerPeer: number;
  /** Largest encoding of a snapshot that is taken. */
  readonly snapshotBytes: number;
  /** What is here of a snapshot that brings nothing for so long is dropped. */
  readonly snapshotAgeMs: number;
}

/** What is known of one peer, for status, metrics and people. Counters grow only. */
export interface PeerStats {
  readonly peer: WitnessId;
  readonly connectionsUp: number;
  readonly connectionsWanted: number;
  /** Smoothed, of the best address; null before the first acknowledgement. */
  readonly rttMs: number | null;
  /** Estimated share of packets lost each way, from late acknowledgements, 0 to 1. */
  readonly lossEstimate: number;
  /** Since the last frame or acknowledgement of the peer; null: never. Unit: ms. */
  readonly lastHeardAgeMs: number | null;
  readonly sent: number;
  readonly received: number;
  readonly queued: { readonly messages: number; readonly bytes: number };
  /** Not sent or not delivered, by reason. `superseded` and `duplicates` are the rule, not the exception. */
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
  /** What this witness refused of the peer, by reason. */
  readonly refusedFrom: Readonly<Partial<Record<RefusalReason, number>>>;
  /** What the peer refused of this witness, by reason. */
  readonly refusedBy: Readonly<Partial<Record<RefusalReason | "other", number>>>;
  /** How the last connection ended, in words; null: none has. */
  readonly lastTrouble: string | null;
}

/** A snapshot on its way, and how far it is. */
export interface OutgoingSnapshotProgress extends SnapshotProgress {
  readonly to: WitnessId;
}

export interface Transport {
  /**
   * Sends or queues one message; returns at once, promises nothing. `urgent`: small and better new than
   * complete: it overtakes bulk, and a newer one of its kind replaces it while it waits. A message to a
   * witness that is no peer is dropped: it may have been removed while the message waited for the disk. A MsgSnap,
   * whose `snapshot.data` must be a `State` that nobody changes any more, is streamed: while one is under way to the
   * peer, another one takes its place if it is of a later index or term, and is dropped else.
   */
  send(to: WitnessId, message: PeerMessage, options: { readonly urgent: boolean }): void;
  /**
   * Who the peers are from now on, and where; this witness itself is left out. New ones are dialled. Of those
   * that are gone every connection ends and what waits for them is dropped. Those that stay keep the connections
   * to the addresses that stay. An address that cannot be used is told in the log and left out.
   */
  updatePeers(peers: readonly PeerAddress[]): void;
  /** To that incarnation of that agent, over each of its streams to this witness; without one, nothing is done. */
  reply(reply: AgentReply): void;
  /** Gives an order to an agent that is connected to this witness. */
  readonly askBalancer: AskBalancer;
  stats(): readonly PeerStats[];
  /**
   * Stops the snapshots that are on their way: this witness leads no longer, and whoever does sends its own.
   * Nothing comes back for them.
   */
  abandonSnapshots(): void;
  /** The snapshots that are on their way to peers. */
  snapshots(): readonly OutgoingSnapshotProgress[];
  /** Streams refused before their sender was known, by reason. */
  strangers(): Readonly<Partial<Record<RefusalReason, number>>>;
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

/** What a chunk carries: small enough that a slow line is not taken up for long. Unit: bytes. */
const CHUNK_BYTES = 64 * 1024;

/** A sweep that comes so much too late tells of this process's own sleep, not of the peers. Unit: ms. */
const OWN_GAP_MS = 150;

/**
 * Listens and begins to dial. Throws `TransportError` when an address cannot be used or the options
 * contradict each other.
 */
export async function openTransport(options: TransportOptions): Promise<Transport> {
  checkOptions(options);
  const transport = new GrpcTransport(options);
  await transport.open();
  return transport;
}

class GrpcTransport implements Transport {
  private readonly options: TransportOptions;
  private readonly nowMs: () => number;
  private readonly timing: TransportTiming;
  private readonly limits: TransportLimits;
  private readonly quiet: RateLimitedLog;
  private readonly lookup = new CachedLookup(PEER_NAMES).lookup;
  private readonly inbound: Inbound;
  private readonly agentInbound: AgentInbound;
  private readonly incomingSnapshots: IncomingSnapshots;
  private readonly links = new Map<WitnessId, PeerLink>();
  /** Where the numbers of a removed peer's messages ended: should it come back, it still remembers them. */
  private readonly nextSeqs = new Map<WitnessId, number>();
  private transfers = 0;
  private readonly listener: Listener;
  /** Between two listening addresses a peer may already speak: the caller is not ready before `open` returns. */
  private phase: "opening" | "open" | "closed" = "opening";
  private stopSweeping: (() => void) | null = null;
  private lastSweepMs: number;
  /** The last look was skipped, because this process had slept. */
  private isExcused = false;

  constructor(options: TransportOptions) {
    const { cluster, self, agents, log } = options;
    this.options = options;
    this.nowMs = options.nowMs ?? (() => performance.now());
    this.lastSweepMs = this.nowMs();
    this.timing = transportTiming(options.heartbeatMs);
    const staleMs = Math.max(1000, 10 * options.heartbeatMs);
    this.limits = { ...DEFAULT_LIMITS, staleMs, ...options.limits };
    this.quiet = new RateLimitedLog(log, this.nowMs);
    const common = {
      cluster,
      self,
      staleMs: this.limits.staleMs,
      nowMs: this.nowMs,
      quiet: this.quiet,
      authorize: (remote: string, name: string) => this.listener.authorize(remote, name),
      onAlive: (remote: string) => this.listener.onAlive(remote),
    };
    this.inbound = new Inbound({
      ...common,
      peers: options.peers.map(({ witness }) => witness),
      ackMs: this.timing.ackMs,
      streamsPerPeer: this.limits.streamsPerPeer,
      onArrival: (origin, body, seq) => this.onArrival(origin, body, seq),
    });
    this.agentInbound = new AgentInbound({
      ...common,
      tlsRequired: options.tls?.mode === "require",
      streamsPerAgent: this.limits.streamsPerPeer,
      siteOf: (agent) => agents?.siteOf(agent) ?? null,
      onReport: (report) => {
        if (this.phase === "open") agents?.onReport(report);
      },
    });
    this.listener = new Listener({
      tls: options.tls,
      frameBytes: this.limits.frameBytes,
      timing: this.timing,
      nowMs: this.nowMs,
      log,
      lookup: this.lookup,
      methods: {
        [STREAM_PATH]: (stream) => this.inbound.accept(stream),
        [AGENT_STREAM_PATH]: (stream) => this.agentInbound.accept(stream),
      },
    });
    this.incomingSnapshots = new IncomingSnapshots({
      limitBytes: this.limits.snapshotBytes,
      ageMs: this.limits.snapshotAgeMs,
      nowMs: this.nowMs,
      log,
      answer: (to, status) => this.links.get(to)?.sendStatus(status),
      onSnapshot: (message, { from, disk, logVersion }) =>
        options.onMessage(from, { kind: "raft", message }, disk, logVersion),
    });
  }

  async open(): Promise<void> {
    const { listen, peers, log } = this.options;
    for (const { witness, addresses } of peers)
      this.addLink(
        witness,
        addresses.map((text) => parseAddress(text, `address of peer ${witness}`)),
      );
    await this.listener.open(listen.map((text) => parseAddress(text, "listen", true)));
    this.listener.updateWitnesses(peers.flatMap(({ witness, addresses }) => usable(witness, addresses, log)));
    this.lastSweepMs = this.nowMs();
    this.stopSweeping = everyBeat(this.timing.sweepMs, () => this.sweep());
    this.sweep();
    this.phase = "open";
  }

  get ports(): readonly number[] {
    return this.listener.ports;
  }

  send(to: WitnessId, message: PeerMessage, { urgent }: { readonly urgent: boolean }): void {
    const link = this.links.get(to);
    if (message.kind !== "raft" || message.message.type !== "MsgSnap") return link?.send(message, urgent);
    const offer = offerMessage(message.message);
    if (link !== undefined) link.sendSnapshot(offer);
    else this.onSnapshotSent(to, offer.snapshot.index, false);
  }

  updatePeers(peers: readonly PeerAddress[]): void {
    if (this.phase === "closed") return;
    const { self, log } = this.options;
    const wanted = new Map(
      peers.flatMap(({ witness, addresses }) =>
        witness === self ? [] : [[witness, usable(witness, addresses, log)] as const],
      ),
    );
    for (const [peer, gone] of [...this.links]) {
      if (wanted.has(peer)) continue;
      this.links.delete(peer);
      this.nextSeqs.set(peer, gone.nextSeq);
      gone.remove();
      log.info({ peer }, `witness ${peer} is no longer a member; its connections are closed`);
    }
    this.inbound.updatePeers([...wanted.keys()]);
    this.incomingSnapshots.updatePeers([...wanted.keys()]);
    this.listener.updateWitnesses([...wanted.values()].flat());
    for (const [peer, addresses] of wanted) {
      const kept = this.links.get(peer);
      if (kept !== undefined) kept.updateAddresses(addresses);
      else {
        this.addLink(peer, addresses);
        log.info({ peer, addresses: addresses.map(formatHostPort) }, `connecting to the new member ${peer}`);
      }
    }
  }

  readonly askBalancer: AskBalancer = (...order) => this.agentInbound.ask(...order);

  reply(reply: AgentReply): void {
    this.agentInbound.reply(reply);
  }

  abandonSnapshots(): void {
    for (const link of this.links.values()) link.abandonSnapshot("this witness no longer leads");
  }

  snapshots(): readonly OutgoingSnapshotProgress[] {
    return [...this.links].flatMap(([to, { snapshotProgress }]) =>
      snapshotProgress === null ? [] : [{ to, ...snapshotProgress }],
    );
  }

  stats(): readonly PeerStats[] {
    return [...this.links.values()].map((link) => peerStats(link, this.inbound, this.nowMs()));
  }

  machines(): readonly ConnectedMachine[] {
    return this.listener.machines;
  }

  strangers(): Readonly<Partial<Record<RefusalReason, number>>> {
    return { ...this.inbound.strangers };
  }

  async close(): Promise<void> {
    if (this.phase === "closed") return;
    this.phase = "closed";
    this.stopSweeping?.();
    for (const link of this.links.values()) link.close();
    await this.listener.close();
  }

  private addLink(peer: WitnessId, addresses: readonly HostPort[]): void {
    const { options, limits, nowMs } = this;
    const { heartbeatMs, snapshotPatienceMs, tls, log } = options;
    this.links.set(
      peer,
      new PeerLink({
        peer,
        addresses,
        firstSeq: this.nextSeqs.get(peer) ?? 1,
        hello: () => helloFrame(options, peer, nowMs()),
        lookup: this.lookup,
        timing: this.timing,
        limits: { ...limits, bytes: limits.queueBytes },
        secure: tls === undefined ? null : new TlsDialer(tls, peer),
        nowMs,
        log,
        quiet: this.quiet,
        snapshots: {
          // A frame must hold a chunk and what is around it.
          chunkBytes: Math.min(CHUNK_BYTES, CHUNK_BYTES_MAX, limits.frameBytes - 1024),
          retryMs: Math.max(500, 5 * heartbeatMs),
          patienceMs: snapshotPatienceMs ?? Math.max(10_000, 50 * heartbeatMs),
          nextTransfer: () => ++this.transfers,
          onSent: (to, index, ok) => this.onSnapshotSent(to, index, ok),
        },
      }),
    );
  }

  private onArrival(origin: Origin, body: ArrivedBody, seq: number): void {
    if (this.phase !== "open") return;
    switch (body.kind) {
      case "message":
        return this.options.onMessage(origin.from, body.message, origin.disk, origin.logVersion);
      case "offer":
        return this.incomingSnapshots.onOffer(origin, body.offer);
      case "chunk":
        return this.incomingSnapshots.onChunk(origin, body.chunk);
      case "status":
        if (body.status.incarnation === this.options.incarnation)
          this.links.get(origin.from)?.onStatus(origin.incarnation, seq, body.status);
    }
  }

  private onSnapshotSent(to: WitnessId, index: LogIndex, ok: boolean): void {
    queueMicrotask(() => {
      if (this.phase === "open") this.options.onSnapshotSent?.(to, index, ok);
    });
  }

  private sweep(): void {
    const nowMs = this.nowMs();
    const gapMs = nowMs - this.lastSweepMs - this.timing.sweepMs;
    this.lastSweepMs = nowMs;
    // After a gap of our own the acknowledgements are waiting to be read: look once more before blaming a
    // peer, but only once.
    this.isExcused = gapMs > OWN_GAP_MS && !this.isExcused;
    if (this.isExcused) return;
    for (const link of this.links.values()) link.sweep(nowMs);
    this.incomingSnapshots.sweep(nowMs);
    this.listener.sweep(nowMs);
  }
}

/** The addresses that can be dialled; the others are told. What is replicated must not be able to stop a witness. */
function usable(peer: WitnessId, addresses: readonly string[], log: TransportLog): HostPort[] {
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
  return encodeFrame({ seq: 0, sentMs: nowMs, body: { kind: "hello", hello } });
}

function checkOptions({ self, disk, incarnation, peers, heartbeatMs, listen }: TransportOptions): void {
  const bad = (message: string): never => {
    throw new TransportError("TRANSPORT_OPTIONS_INVALID", message);
  };
  const ids = [self, ...peers.map(({ witness }) => witness)];
  if (new Set(ids).size !== ids.length)
    bad(`witness ids repeat: ${ids.join(", ")}; give each witness its own`);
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
    connectionsUp: link.connectionsUp(nowMs),
    connectionsWanted: link.connectionsWanted,
    ...link.roundTrips(),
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
    dials: link.dials,
    replaced: link.sent.replaced,
    refusedFrom: { ...sender?.received.refused },
    refusedBy: { ...link.sent.refused },
    lastTrouble: link.lastTrouble,
  };
}
