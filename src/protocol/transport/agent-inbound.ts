/**
 * The streams of agents, as a witness serves them: reports in, replies out.
 *
 * A stream opens with a hello; a wrong one ends it with FAILED_PRECONDITION and a text that opens with a stable reason,
 * so that a person reads in the agent's own log what to mend. Of the copies of a report that come over several
 * connections the first counts, and what is older than the newest is dropped: reports are whole. Each frame is
 * acknowledged at once, by count. A reply goes to the incarnation that it is for, over every stream of it; where a
 * stream does not take it, the newest waits. Invariant: what is kept is bounded by the agents that the document names.
 */
import { randomInt } from "node:crypto";
import type { AgentReply, AgentReport } from "../../core/model/agent.js";
import type { TlsRefusal } from "../../io/tls/certificate-policy.js";
import type { AskBalancer, BalancerAnswer, BalancerOrder } from "../../kinds/balancers/contract.js";
import { REFUSAL_REASONS, type RefusalReason } from "./errors.js";
import { LatenessGauge } from "./freshness.js";
import { type ByteStream, GRPC_STATUS, type StreamStatus } from "./grpc/server.js";
import type { RateLimitedLog } from "./log.js";
import {
  AGENT_PROTOCOL,
  type AgentFrame,
  type AgentHello,
  decodeAgentFrame,
  encodeWitnessFrame,
  type Numbered,
} from "./wire/agent-stream.js";

export interface AgentInboundOptions {
  readonly cluster: string;
  readonly self: string;
  /** A report that was longer on its way is dropped. Unit: ms. */
  readonly staleMs: number;
  readonly streamsPerAgent: number;
  /** What agents are told in the answer to their hello. */
  readonly tlsRequired: boolean;
  readonly nowMs: () => number;
  readonly quiet: RateLimitedLog;
  /** The site at which the document has that agent; null: it names none. */
  readonly siteOf: (agent: string) => string | null;
  readonly onReport: (report: AgentReport) => void;
  /** Why the connection with that remote address may not speak for `name` (`KIND/NAME`); null: it may. */
  readonly authorize: (remote: string, name: string) => TlsRefusal | null;
  /** The TCP connection with that remote address carries an agent, and has just brought a frame. */
  readonly onAlive: (remote: string) => void;
}

/** In place of a site: the agent only changes balancers, and may be anywhere. */
export const ANY_SITE = "*";
/** How often it is looked whether an agent that owes an answer is still connected. Unit: ms. */
const ASK_AGAIN_MS = 500;
/** An agent sends several frames a second. Unit: ms. */
const SILENT_MS = 2000;

/** What is known of one agent. */
interface KnownAgent {
  /** Oldest first. */
  readonly streams: InboundAgentStream[];
  /** The newest report: copies and older ones of that incarnation are dropped. */
  incarnation: number;
  seq: number;
}

/** All streams of agents to this witness. */
export class AgentInbound {
  readonly options: AgentInboundOptions;
  private readonly known = new Map<string, KnownAgent>();
  /** Who waits for the answer to an order, by agent and number. */
  private readonly asked = new Map<string, (answer: BalancerAnswer) => void>();
  /** Random at first, so that an answer to a former process of this witness fits no order. */
  private orderCount = randomInt(2 ** 47);

  constructor(options: AgentInboundOptions) {
    this.options = options;
  }

  /** Takes a new stream in hand until it ends. */
  accept(stream: ByteStream): void {
    new InboundAgentStream(this, stream).start();
  }

  /** Sends a reply to the incarnation that it is for, if it has a stream here. */
  reply(reply: AgentReply): void {
    for (const stream of this.known.get(reply.agent)?.streams ?? [])
      if (stream.incarnation === reply.incarnation) stream.reply(reply);
  }

  /** Sends the order over every stream of the agent, again and again, until it answers or falls silent. */
  readonly ask: AskBalancer = (agent, order, { timeoutMs, signal }) =>
    new Promise((resolve) => {
      const id = ++this.orderCount;
      let isSent = false;
      const end = (answer: BalancerAnswer | null = null): void => {
        clearTimeout(timer);
        clearInterval(again);
        signal.removeEventListener("abort", giveUp);
        this.asked.delete(`${agent} ${id}`);
        resolve({ answer, isSent });
      };
      const giveUp = (): void => end();
      const send = (): void => {
        const streams = this.known.get(agent)?.streams.filter(({ isAlive }) => isAlive) ?? [];
        if (streams.length === 0 || signal.aborted) return end();
        isSent = true;
        for (const stream of streams) stream.order({ ...order, id });
      };
      const timer = setTimeout(giveUp, timeoutMs);
      const again = setInterval(send, ASK_AGAIN_MS);
      signal.addEventListener("abort", giveUp);
      this.asked.set(`${agent} ${id}`, end);
      send();
    });

  onAnswer(agent: string, { id, ...answer }: Numbered<BalancerAnswer>): void {
    this.asked.get(`${agent} ${id}`)?.(answer);
  }

  /** Why a hello is refused; null: it is taken. */
  judge(hello: AgentHello): { readonly reason: RefusalReason; readonly what: string } | null {
    const { cluster, self, siteOf } = this.options;
    if (hello.protocol > AGENT_PROTOCOL) {
      const what = `the agent needs protocol ${hello.protocol}, this witness knows up to ${AGENT_PROTOCOL}`;
      return { reason: "newer_protocol", what };
    }
    if (hello.cluster !== cluster) {
      const what = `this is cluster ${quoted(cluster)}, the agent is of cluster ${quoted(hello.cluster)}`;
      return { reason: "foreign_cluster", what };
    }
    if (hello.to !== self) {
      const what = `this is witness ${quoted(self)}, the agent looks for ${quoted(hello.to)}`;
      return { reason: "wrong_witness", what };
    }
    const site = siteOf(hello.agent);
    if (site === null)
      return { reason: "unknown_agent", what: `the configuration names no agent ${quoted(hello.agent)}` };
    if (site === hello.site || site === ANY_SITE) return null;
    const what = `agent ${quoted(hello.agent)} belongs to site ${quoted(site)}, not to ${quoted(hello.site)}`;
    return { reason: "unknown_agent", what };
  }

  /** A stream has said whose it is. */
  join(agent: string, stream: InboundAgentStream): void {
    const found = this.known.get(agent) ?? { streams: [], incarnation: stream.incarnation, seq: 0 };
    this.known.set(agent, found);
    found.streams.push(stream);
    const { streamsPerAgent } = this.options;
    // The newest are the ones that the agent believes in.
    if (found.streams.length > streamsPerAgent)
      found.streams[0]?.refuse("too_many_streams", `more than ${streamsPerAgent} streams of one agent`);
  }

  /** A stream has ended. */
  leave(agent: string, stream: InboundAgentStream): void {
    const found = this.known.get(agent);
    if (found === undefined) return;
    const at = found.streams.indexOf(stream);
    if (at >= 0) found.streams.splice(at, 1);
    // An agent that the document no longer names leaves nothing behind.
    if (found.streams.length === 0 && this.options.siteOf(agent) === null) this.known.delete(agent);
  }

  /** Hands on a report that is news. */
  onReport(report: AgentReport): void {
    const found = this.known.get(report.agent);
    if (found === undefined || (found.incarnation === report.incarnation && report.seq <= found.seq)) return;
    found.incarnation = report.incarnation;
    found.seq = report.seq;
    this.options.onReport(report);
  }
}

class InboundAgentStream {
  private readonly inbound: AgentInbound;
  private readonly stream: ByteStream;
  private readonly remote: string;
  private readonly gauge = new LatenessGauge();
  private hello: AgentHello | null = null;
  private frames = 0;
  private heardAtMs = 0;
  /** The newest reply that the stream did not take yet. */
  private waiting: AgentReply | null = null;
  private ended = false;
  /** Since when all that came was late; null: the last report was not. */
  private staleSinceMs: number | null = null;

  constructor(inbound: AgentInbound, stream: ByteStream) {
    this.inbound = inbound;
    this.stream = stream;
    this.remote = stream.remote;
  }

  /** The agent's incarnation; 0 before the hello. */
  get incarnation(): number {
    return this.hello?.incarnation ?? 0;
  }

  get isAlive(): boolean {
    return this.inbound.options.nowMs() - this.heardAtMs < SILENT_MS;
  }

  /** Dropped if the stream is full: orders are repeated. */
  order(order: Numbered<BalancerOrder>): void {
    if (!this.ended && !this.stream.isFull)
      this.stream.write(encodeWitnessFrame({ frames: this.frames, heldMs: 0, reply: null, order }));
  }

  start(): void {
    this.stream.listen({
      onMessage: (bytes) => this.onFrame(bytes),
      onDrain: () => this.onDrain(),
      onEnd: () => this.end(),
    });
  }

  /** Sends a reply, or keeps it until the stream takes more. */
  reply(reply: AgentReply): void {
    if (this.ended) return;
    if (this.stream.isFull) this.waiting = reply;
    else this.stream.write(encodeWitnessFrame({ frames: this.frames, heldMs: 0, reply }));
  }

  /** Ends the stream and tells the agent why. */
  refuse(reason: RefusalReason, what: string): void {
    if (this.ended) return;
    const remedy = REFUSAL_REASONS[reason];
    const agent = this.hello?.agent;
    const fields = { agent, remote: this.remote, reason };
    this.inbound.options.quiet.warn(`refuse agent ${agent} ${reason}`, fields, `${what}: ${remedy}`);
    const isInvalid = reason === "bad_hello" || reason === "malformed";
    const code = isInvalid ? GRPC_STATUS.invalidArgument : GRPC_STATUS.failedPrecondition;
    this.end({ code, details: `${reason}: ${what}; ${remedy}` });
  }

  private onFrame(bytes: Buffer): void {
    if (this.ended) return;
    const nowMs = this.inbound.options.nowMs();
    this.frames += 1;
    this.heardAtMs = nowMs;
    const frame = decodeAgentFrame(bytes);
    if (frame.kind === "refused") {
      this.refuse(this.hello === null ? "bad_hello" : "malformed", frame.reason);
      return;
    }
    const latenessMs = this.gauge.latenessMs(frame.value.sentMs, nowMs);
    if (this.hello === null) this.onHello(frame.value);
    else if (frame.value.body.kind === "report") this.onReport(frame.value.body.report, latenessMs, nowMs);
    else if (frame.value.body.kind === "answer")
      this.inbound.onAnswer(this.hello.agent, frame.value.body.answer);
    if (this.ended) return;
    this.inbound.options.onAlive(this.remote);
    const told = this.frames === 1 ? { tlsRequired: this.inbound.options.tlsRequired } : {};
    if (!this.stream.isFull)
      this.stream.write(encodeWitnessFrame({ frames: this.frames, heldMs: 0, reply: null, ...told }));
  }

  private onHello({ body }: AgentFrame): void {
    if (body.kind !== "hello") {
      this.refuse("bad_hello", "the first frame is no hello");
      return;
    }
    const refusal =
      this.inbound.options.authorize(this.remote, `agent/${body.hello.agent}`) ??
      this.inbound.judge(body.hello);
    if (refusal !== null) {
      this.refuse(refusal.reason, refusal.what);
      return;
    }
    this.hello = body.hello;
    this.inbound.join(body.hello.agent, this);
  }

  private onReport(report: AgentReport, latenessMs: number, nowMs: number): void {
    const { agent, incarnation } = this.hello ?? {};
    if (report.agent !== agent || report.incarnation !== incarnation) {
      this.refuse("malformed", "a report speaks for another agent than the hello");
      return;
    }
    if (latenessMs > this.inbound.options.staleMs) {
      this.onStale(latenessMs, nowMs);
      return;
    }
    this.staleSinceMs = null;
    this.inbound.onReport(report);
  }

  /** An agent whose machine was paused is late for good by the clock that it began with: it has to begin anew. */
  private onStale(latenessMs: number, nowMs: number): void {
    this.staleSinceMs ??= nowMs;
    const sinceMs = nowMs - this.staleSinceMs;
    if (sinceMs > this.inbound.options.staleMs)
      this.refuse("stale", `${Math.round(latenessMs)} ms late for ${Math.round(sinceMs)} ms`);
  }

  private onDrain(): void {
    const { waiting } = this;
    this.waiting = null;
    if (waiting !== null) this.reply(waiting);
  }

  private end(status?: StreamStatus): void {
    if (this.ended) return;
    this.ended = true;
    if (this.hello !== null) this.inbound.leave(this.hello.agent, this);
    this.stream.end(status);
  }
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
