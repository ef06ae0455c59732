/**
 * The witness's side of agent streams: reports in, replies out.
 *
 * A stream opens with a hello. An invalid one ends it with FAILED_PRECONDITION and a message that starts with a stable
 * reason, so that the agent's own log shows what to fix. A report may arrive over several connections: the first copy
 * is used, and older reports are dropped, because each is complete. Every frame is acknowledged at once, by count. A
 * reply goes to its incarnation over all of that incarnation's streams; on a full stream, only the newest reply waits.
 *
 * The failsafe's messages are relayed from agent to agent in the same way, without the core: they need no leader.
 *
 * An agent that the configuration does not list is heard too: it may be serving, and only a reply can stop it. Its
 * messages to other agents are dropped. Invariant: memory is bounded by the number of configured or connected agents.
 */
import { randomInt } from "node:crypto";
import { portsOfAgent } from "../../config/endpoints.js";
import type { AgentReply, AgentReport } from "../../core/model/agents/agent.js";
import type { FailsafeMessage } from "../../core/model/agents/failsafe.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { State } from "../../core/model/state.js";
import { AGENT_GROUPS_MAX, AGENT_MESSAGE_RATE, UNLISTED_AGENTS_MAX } from "../../io/limits/peers.js";
import type { TlsRefusal } from "../../io/tls/certificate-policy.js";
import { TokenBucket } from "../../io/token-bucket.js";
import type { AskBalancer } from "../../kinds/balancers/contract.js";
import { REFUSAL_REASONS, type RefusalReason } from "./errors.js";
import { LatenessGauge } from "./freshness.js";
import type { ByteStream, StreamStatus } from "./grpc/server.js";
import { quoted, refusalStatus } from "./inbound.js";
import type { RateLimitedLog } from "./log.js";
import {
  AGENT_PROTOCOL,
  type AgentFrame,
  type AgentHello,
  decodeAgentFrame,
  encodeWitnessFrame,
  type GroupStop,
  type LeaveAnswer,
  type LeaveQuery,
  refusalOfRelease,
  type WitnessFrame,
} from "./wire/agent-stream.js";

export interface AgentInboundOptions {
  readonly cluster: string;
  readonly self: string;
  /** A report delayed by more than this is dropped. Unit: ms. */
  readonly staleMs: number;
  readonly streamsPerAgent: number;
  /** Sent to agents in the response to their hello. */
  readonly tlsRequired: boolean;
  readonly nowMs: () => number;
  readonly quiet: RateLimitedLog;
  /** The agent's site in the configuration; null: the agent is not configured. */
  readonly siteOf: (agent: string) => string | null;
  readonly stopsOf?: ((agent: string) => readonly GroupStop[]) | undefined;
  /** The configuration in force; the same object until it changes. */
  readonly config?: (() => ClusterConfig) | undefined;
  /** Null: not known yet. */
  readonly members?: (() => Pick<State, "members" | "appliedIndex"> | null) | undefined;
  readonly onReport: (report: AgentReport) => void;
  /** A hello in the name of a configured agent was refused. `why` has none of the caller's own text. */
  readonly onRefused?: ((agent: string, why: string) => void) | undefined;
  /** Why the connection from that address may not act as `name` (`KIND/NAME`); null: it may. */
  readonly authorize: (remote: string, name: string, hello: AgentHello) => TlsRefusal | null;
  /** The TCP connection from that address belongs to an agent, and has just delivered a frame. */
  readonly onAlive: (remote: string) => void;
}

/** Used instead of a site for an agent that only manages balancers, and may run anywhere. */
export const ANY_SITE = "*";
/** Interval for resending an unanswered order and checking that its agent is still connected. Unit: ms. */
const RESEND_MS = 500;
/** An agent sends several frames a second. Unit: ms. */
const SILENT_MS = 2000;

/** The name of an unlisted agent ends up in the log and in notifications. */
const PLAIN_NAME = /^\w[\w.-]{0,62}$/;

/** What is known of one agent. */
interface KnownAgent {
  /** Oldest first. */
  readonly streams: InboundAgentStream[];
  /** The newest report: copies and older ones of that incarnation are dropped. */
  incarnation: number;
  seq: number;
  /** What it has sent to other agents, by kind and receiver. */
  readonly relayed: Map<string, Relayed>;
}

/** The newest message of one kind between two agents. */
interface Relayed extends Pick<FailsafeMessage, "incarnation" | "seq"> {
  readonly bucket: TokenBucket;
}

type AgentAnswer = Extract<AgentFrame["body"], { kind: "answer" | "leave_answer" }>;
type Patience = Parameters<AskBalancer>[2];

/** `silent`: the agent is not connected to this witness. `slow`: it is, but gave no answer in time. */
export type AskToLeave = (
  agent: string,
  query: LeaveQuery,
  patience: Patience,
) => Promise<LeaveAnswer | "silent" | "slow">;

/** All streams of agents to this witness. */
export class AgentInbound {
  readonly options: AgentInboundOptions;
  readonly #known = new Map<string, KnownAgent>();
  /** Callbacks of unanswered orders, by agent and order ID. */
  readonly #asked = new Map<string, (answer: AgentAnswer) => void>();
  /** Starts at a random value, so that a response meant for an earlier process of this witness matches no order. */
  #orderCount = randomInt(2 ** 47);

  constructor(options: AgentInboundOptions) {
    this.options = options;
  }

  /** Serves a new stream until it ends. */
  accept(stream: ByteStream): void {
    new InboundAgentStream(this, stream).start();
  }

  /** Sends a reply to the incarnation that it is for, if it has a stream here. */
  reply(reply: AgentReply): void {
    for (const stream of this.#known.get(reply.agent)?.streams ?? [])
      if (stream.incarnation === reply.incarnation) stream.reply(reply);
  }

  /** Asks for a report over one stream only: each copy would cause a report, and the next is due soon anyway. */
  prompt(agent: string): void {
    this.#known
      .get(agent)
      ?.streams.findLast(({ isAlive, incarnation }) => isAlive && incarnation !== 0)
      ?.prompt();
  }

  readonly ask: AskBalancer = async (agent, order, patience) => {
    const { body, isSent } = await this.#ask(agent, (id) => ({ order: { ...order, id } }), patience);
    if (body?.kind !== "answer") return { answer: null, isSent };
    const { id: _, ...answer } = body.answer;
    return { answer, isSent };
  };

  readonly askToLeave: AskToLeave = async (agent, query, patience) => {
    const { body } = await this.#ask(agent, (id) => ({ leaveQuery: { ...query, id } }), patience);
    if (body?.kind === "leave_answer") return body.answer;
    return this.#liveStreams(agent).length > 0 ? "slow" : "silent";
  };

  #liveStreams(agent: string): readonly InboundAgentStream[] {
    return this.#known.get(agent)?.streams.filter(({ isAlive }) => isAlive) ?? [];
  }

  /** Sends the frame repeatedly over every stream of the agent, until it responds or goes silent. */
  #ask(
    agent: string,
    frame: (id: number) => Partial<WitnessFrame>,
    { timeoutMs, signal }: Patience,
  ): Promise<{ readonly body: AgentAnswer | null; readonly isSent: boolean }> {
    return new Promise((resolve) => {
      const id = ++this.#orderCount;
      let isSent = false;
      const end = (body: AgentAnswer | null = null): void => {
        clearTimeout(timer);
        clearInterval(again);
        signal.removeEventListener("abort", giveUp);
        this.#asked.delete(`${agent} ${id}`);
        resolve({ body, isSent });
      };
      const giveUp = (): void => end();
      const send = (): void => {
        const streams = this.#liveStreams(agent);
        if (streams.length === 0 || signal.aborted) return end();
        isSent = true;
        for (const stream of streams) stream.order(frame(id));
      };
      const timer = setTimeout(giveUp, timeoutMs);
      const again = setInterval(send, RESEND_MS);
      signal.addEventListener("abort", giveUp);
      this.#asked.set(`${agent} ${id}`, end);
      send();
    });
  }

  onAnswer(agent: string, body: AgentAnswer): void {
    this.#asked.get(`${agent} ${body.answer.id}`)?.(body);
  }

  /** Why a hello is refused; null: it is accepted. */
  validateHello(hello: AgentHello): { readonly reason: RefusalReason; readonly what: string } | null {
    const { cluster, self, siteOf } = this.options;
    if (hello.protocol > AGENT_PROTOCOL) {
      const what = `the agent needs protocol ${hello.protocol}, this witness supports up to ${AGENT_PROTOCOL}`;
      return { reason: "newer_protocol", what };
    }
    if (hello.cluster !== cluster) {
      const what = `this is cluster ${quoted(cluster)}, the agent belongs to cluster ${quoted(hello.cluster)}`;
      return { reason: "foreign_cluster", what };
    }
    if (hello.to !== self) {
      const what = `this is witness ${quoted(self)}, the agent expects ${quoted(hello.to)}`;
      return { reason: "wrong_witness", what };
    }
    const refusal = refusalOfRelease(hello);
    if (refusal !== null) return refusal;
    const site = siteOf(hello.agent);
    if (site === null && this.#hasRoomFor(hello)) return null;
    if (site === null)
      return { reason: "unknown_agent", what: `the configuration names no agent ${quoted(hello.agent)}` };
    if (site === hello.site || site === ANY_SITE) return null;
    const what = `agent ${quoted(hello.agent)} belongs to site ${quoted(site)}, not to ${quoted(hello.site)}`;
    return { reason: "unknown_agent", what };
  }

  /** Tells the core, if the agent is configured. */
  onRefused(agent: string, address: string, reason: RefusalReason): void {
    const { siteOf, onRefused } = this.options;
    const from = address.replace(/^::ffff:/, "");
    if (siteOf(agent) !== null)
      onRefused?.(agent, `its connection from ${from} is refused (${reason}): ${REFUSAL_REASONS[reason]}`);
  }

  /** Incarnation 0 is `agent check`, which asks whether the agent is configured. */
  #hasRoomFor({ agent, incarnation }: AgentHello): boolean {
    if (incarnation === 0 || !PLAIN_NAME.test(agent)) return false;
    const others = [...this.#known].filter(
      ([name, { streams }]) => name !== agent && streams.some((one) => one.isUnlisted),
    );
    return others.length < UNLISTED_AGENTS_MAX;
  }

  /** Registers a stream whose agent has identified itself. */
  join(agent: string, stream: InboundAgentStream): void {
    const found: KnownAgent = this.#known.get(agent) ?? {
      streams: [],
      incarnation: stream.incarnation,
      seq: 0,
      relayed: new Map(),
    };
    this.#known.set(agent, found);
    found.streams.push(stream);
    const { streamsPerAgent } = this.options;
    // Keep the newest, which are the ones that the agent is using.
    if (found.streams.length > streamsPerAgent)
      found.streams[0]?.refuse("too_many_streams", `more than ${streamsPerAgent} streams of one agent`);
  }

  /** A stream has ended. */
  leave(agent: string, stream: InboundAgentStream): void {
    const found = this.#known.get(agent);
    if (found === undefined) return;
    const at = found.streams.indexOf(stream);
    if (at >= 0) found.streams.splice(at, 1);
    // Forget an agent that is no longer configured.
    if (found.streams.length === 0 && this.options.siteOf(agent) === null) this.#known.delete(agent);
  }

  /** Passes a message on to its receiver, if it is new and the receiver is connected. */
  relay(message: FailsafeMessage): void {
    const { kind, from, to, incarnation, seq } = message;
    const streams = this.#known.get(to)?.streams ?? [];
    const relayed = this.#known.get(from)?.relayed;
    if (relayed === undefined || streams.length === 0) return;
    const last = relayed.get(`${kind} ${to}`);
    if (last?.incarnation === incarnation && seq <= last.seq) return;
    const bucket = last?.bucket ?? new TokenBucket(AGENT_MESSAGE_RATE);
    if (!bucket.take(this.options.nowMs())) return;
    relayed.set(`${kind} ${to}`, { incarnation, seq, bucket });
    for (const stream of streams) stream.relay(message);
  }

  /** Passes a report on if it is new. */
  onReport(report: AgentReport): void {
    const found = this.#known.get(report.agent);
    if (found === undefined || (found.incarnation === report.incarnation && report.seq <= found.seq)) return;
    found.incarnation = report.incarnation;
    found.seq = report.seq;
    this.options.onReport(report);
  }
}

class InboundAgentStream {
  readonly #inbound: AgentInbound;
  readonly #stream: ByteStream;
  readonly #remote: string;
  readonly #gauge = new LatenessGauge();
  #hello: AgentHello | null = null;
  /** The configuration has not listed the agent since its hello. */
  isUnlisted = false;
  #frames = 0;
  #heardAtMs = 0;
  /** The newest reply that is waiting for room in the stream. */
  #waiting: AgentReply | null = null;
  /** The same for the messages of other agents, by kind and sender. */
  readonly #waitingMessages = new Map<string, FailsafeMessage>();
  #sentMembers: State["members"] | null = null;
  #sentConfig: ClusterConfig | null = null;
  #ended = false;
  /** Since when every report has been late; null: the last one was on time. */
  #staleSinceMs: number | null = null;

  constructor(inbound: AgentInbound, stream: ByteStream) {
    this.#inbound = inbound;
    this.#stream = stream;
    this.#remote = stream.remote;
  }

  /** The agent's incarnation; 0 before the hello. */
  get incarnation(): number {
    return this.#hello?.incarnation ?? 0;
  }

  /** The caller's IP address. */
  get #address(): string {
    return this.#remote.replace(/^::ffff:|:\w+$/g, "");
  }

  get isAlive(): boolean {
    return this.#inbound.options.nowMs() - this.#heardAtMs < SILENT_MS;
  }

  /** Dropped if the stream is full: orders are repeated. */
  order(frame: Partial<WitnessFrame>): void {
    if (!this.#ended && !this.#stream.isFull) this.#write(frame);
  }

  prompt(): void {
    if (!this.#ended && !this.#stream.isFull) this.#write({ reportNow: true });
  }

  start(): void {
    this.#stream.listen({
      onMessage: (bytes) => this.#onFrame(bytes),
      onDrain: () => this.#onDrain(),
      onEnd: () => this.#end(),
    });
  }

  /** Sends a reply, or keeps it until the stream has room. */
  reply(reply: AgentReply): void {
    if (this.#ended) return;
    if (this.#stream.isFull) this.#waiting = reply;
    else this.#write({ reply });
  }

  /** Sends another agent's message, or keeps it until the stream has room. */
  relay(panelMessage: FailsafeMessage): void {
    if (this.#ended) return;
    if (this.#stream.isFull)
      this.#waitingMessages.set(`${panelMessage.kind} ${panelMessage.from}`, panelMessage);
    else this.#write({ panelMessage });
  }

  /** Ends the stream and tells the agent why. */
  refuse(reason: RefusalReason, what: string): void {
    if (this.#ended) return;
    const remedy = REFUSAL_REASONS[reason];
    const agent = this.#hello?.agent;
    const fields = { agent, remote: this.#remote, reason };
    this.#inbound.options.quiet.warn(`refuse agent ${agent} ${reason}`, fields, `${what}: ${remedy}`);
    this.#end(refusalStatus(reason, what));
  }

  #onFrame(bytes: Buffer): void {
    if (this.#ended) return;
    const nowMs = this.#inbound.options.nowMs();
    this.#frames += 1;
    this.#heardAtMs = nowMs;
    const frame = decodeAgentFrame(bytes);
    if (frame.kind === "refused") {
      this.refuse(this.#hello === null ? "bad_hello" : "malformed", frame.reason);
      return;
    }
    const latenessMs = this.#gauge.latenessMs(frame.value.sentMs, nowMs);
    if (this.isUnlisted) this.#checkListing();
    if (this.#ended) return;
    if (this.#hello === null) this.#onHello(frame.value);
    else if (frame.value.body.kind === "report") this.#onReport(frame.value.body.report, latenessMs, nowMs);
    else if (frame.value.body.kind === "answer" || frame.value.body.kind === "leave_answer")
      this.#inbound.onAnswer(this.#hello.agent, frame.value.body);
    else if (frame.value.body.kind === "panel_message") this.#onMessage(frame.value.body.message, latenessMs);
    if (this.#ended) return;
    this.#inbound.options.onAlive(this.#remote);
    if (this.#stream.isFull) return;
    this.#write({ ...(this.#frames === 1 && this.#greeting()), ...this.#newMembers(), ...this.#newPorts() });
  }

  /** Every frame also acknowledges those received so far. */
  #write(content: Partial<WitnessFrame>): void {
    this.#stream.write(encodeWitnessFrame({ frames: this.#frames, heldMs: 0, reply: null, ...content }));
  }

  #newMembers(): Pick<WitnessFrame, "members"> {
    const state = this.#inbound.options.members?.();
    if (!state || state.members.length === 0 || state.members === this.#sentMembers) return {};
    this.#sentMembers = state.members;
    const witnesses = state.members.map(({ witness, peers }) => ({ witness, addresses: peers }));
    return { members: { index: state.appliedIndex, witnesses } };
  }

  #newPorts(): Pick<WitnessFrame, "checkedPorts"> {
    const config = this.#inbound.options.config?.();
    if (config === undefined || config === this.#sentConfig || this.#hello === null) return {};
    this.#sentConfig = config;
    return { checkedPorts: { groups: portsOfAgent(config, this.#hello.agent).slice(0, AGENT_GROUPS_MAX) } };
  }

  #greeting(): Pick<WitnessFrame, "tlsRequired" | "stops" | "unlisted" | "checkedPorts"> {
    const { tlsRequired, stopsOf } = this.#inbound.options;
    const stops = (this.#hello?.incarnation === 0 && stopsOf?.(this.#hello.agent)) || [];
    // An agent refuses a witness whose first answer lacks `checkedPorts` (agent-link.ts).
    return { tlsRequired, stops, checkedPorts: { groups: [] }, ...(this.isUnlisted && { unlisted: true }) };
  }

  /** An agent that has been added meanwhile must be at the site that lists it. */
  #checkListing(): void {
    const hello = this.#hello;
    if (hello === null || this.#inbound.options.siteOf(hello.agent) === null) return;
    this.isUnlisted = false;
    const refusal = this.#inbound.validateHello(hello);
    if (refusal !== null) this.refuse(refusal.reason, refusal.what);
  }

  #onHello({ body }: AgentFrame): void {
    if (body.kind !== "hello") {
      this.refuse("bad_hello", "the first frame is not a hello");
      return;
    }
    const refusal =
      this.#inbound.options.authorize(this.#remote, `agent/${body.hello.agent}`, body.hello) ??
      this.#inbound.validateHello(body.hello);
    const { agent } = body.hello;
    const { siteOf, quiet } = this.#inbound.options;
    const isListed = siteOf(agent) !== null;
    if (refusal !== null) {
      const { reason, what } = refusal;
      this.#inbound.onRefused(agent, this.#address, reason);
      this.refuse(reason, what);
      return;
    }
    this.#hello = body.hello;
    this.isUnlisted = !isListed;
    this.#inbound.join(agent, this);
    if (isListed) return;
    const fields = { agent, remote: this.#remote, reason: "unknown_agent" };
    quiet.warn("unlisted agent", fields, `agent ${agent} gets no lease: ${REFUSAL_REASONS.unknown_agent}`);
  }

  #onReport(report: AgentReport, latenessMs: number, nowMs: number): void {
    const { agent, incarnation } = this.#hello ?? {};
    if (report.agent !== agent || report.incarnation !== incarnation) {
      this.refuse("malformed", "a report names a different agent than the hello");
      return;
    }
    if (latenessMs > this.#inbound.options.staleMs) {
      this.#onStale(latenessMs, nowMs);
      return;
    }
    this.#staleSinceMs = null;
    this.#inbound.onReport({ ...report, remote: this.#address });
  }

  #onMessage(message: FailsafeMessage, latenessMs: number): void {
    if (message.from !== this.#hello?.agent)
      this.refuse("malformed", "a message names a different sender than the hello");
    else if (!this.isUnlisted && latenessMs <= this.#inbound.options.staleMs) this.#inbound.relay(message);
  }

  /** After its machine was paused, an agent stays late relative to the stream's clock offset, so it must reconnect. */
  #onStale(latenessMs: number, nowMs: number): void {
    this.#staleSinceMs ??= nowMs;
    const sinceMs = nowMs - this.#staleSinceMs;
    if (sinceMs > this.#inbound.options.staleMs)
      this.refuse("stale", `${Math.round(latenessMs)} ms late for ${Math.round(sinceMs)} ms`);
  }

  #onDrain(): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    if (waiting !== null) this.reply(waiting);
    const messages = [...this.#waitingMessages.values()];
    this.#waitingMessages.clear();
    for (const message of messages) this.relay(message);
  }

  #end(status?: StreamStatus): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.#hello !== null) this.#inbound.leave(this.#hello.agent, this);
    this.#stream.end(status);
  }
}
