/**
 * The agent's transport: it sends reports to every witness and accepts replies from any. The failsafe's messages to
 * other agents go through every witness too, and directly (direct-path.ts).
 *
 * Each witness has its own link (agent-link.ts). Guarantees: `onReply` gets only validated replies for this incarnation
 * of this agent, and `onMessage` only validated messages to this agent. Reports flow again within about 200 ms after a
 * short cut, and within about a second after a long one.
 */

import { performance } from "node:perf_hooks";
import type { GroupPorts } from "../../config/endpoints.js";
import type { WitnessId } from "../../core/base/ids.js";
import type { AgentReply, AgentReport } from "../../core/model/agents/agent.js";
import type { FailsafeMessage } from "../../core/model/agents/failsafe.js";
import type { PeerAddress } from "../../core/witness/contract.js";
import { FRAME_BYTES_MAX } from "../../io/limits/peers.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { TlsDialer } from "../../io/tls/dialer.js";
import type { TlsPins } from "../../io/tls/pins.js";
import type { BalancerAnswer, BalancerOrder } from "../../kinds/balancers/contract.js";
import { parseAddress } from "./address.js";
import { AgentLink, type LinkContact, type LinkContext, REPORT } from "./agent-link.js";
import { DirectPath } from "./direct-path.js";
import { REFUSAL_REASONS } from "./errors.js";
import { RateLimitedLog } from "./log.js";
import { AGENT_TIMING } from "./timing.js";
import {
  AGENT_STREAM_PATH,
  encodeAgentFrame,
  type GroupStop,
  type LeaveAnswer,
  type LeaveQuery,
  type MemberList,
  type Numbered,
} from "./wire/agent-stream.js";
import { WitnessLinks } from "./witness-links.js";

export interface AgentTransportOptions {
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  /** Random number of this incarnation, from 0 to 2^53 - 1. */
  readonly incarnation: number;
  readonly witnesses: readonly PeerAddress[];
  /** The members that an earlier process learned. */
  readonly members?: MemberList | undefined;
  /** A witness has named other members, which are dialled from now on. */
  readonly onMembers?: (members: MemberList) => void;
  /** Where to listen for other agents, as host:port. Absent: nowhere. */
  readonly listen?: string | undefined;
  /** Resolves when the port may be bound, which a predecessor may still hold. Absent: at once. */
  readonly mayListen?: Promise<void>;
  /** Called for each reply, including duplicates. Never called during `send` or `openAgentTransport`. */
  readonly onReply: (reply: AgentReply, from: WitnessId) => void;
  /** Called for each copy of another agent's message. `isDirect`: no witness relayed it. Never called during a send. */
  readonly onMessage?: (message: FailsafeMessage, isDirect: boolean) => void;
  /** A link works for the first time, or again: what was sent over it before may have been lost. */
  readonly onReconnected?: () => void;
  /** A witness is waiting for a report. */
  readonly onPrompted?: () => void;
  /** Carries out an order for a balancer, and never rejects. Absent or undefined: the order gets no answer. */
  readonly onOrder?: (order: BalancerOrder) => Promise<BalancerAnswer | undefined>;
  /** The same for a query about leaving. */
  readonly onLeaveQuery?: (query: LeaveQuery) => Promise<LeaveAnswer | undefined>;
  /** An unreachable witness is responding again, so its side's view of the network may be out of date. */
  readonly onBack?: (from: WitnessId) => void;
  /** Called with each witness's answer to the hello of incarnation 0, unless it is empty. */
  readonly onStops?: (stops: readonly GroupStop[]) => void;
  /** Called when a witness is reached, and when its configuration changes. */
  readonly onPorts?: (ports: readonly GroupPorts[]) => void;
  readonly log: StructuredLog;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs?: () => number;
  /** Absent: plain TCP. */
  readonly tls?: TlsEndpoint | undefined;
  /** Absent: the witnesses' TLS requirements are not remembered. */
  readonly pins?: TlsPins;
}

/** The state of the agent's link to one witness. */
export interface WitnessContact extends LinkContact {
  readonly witness: WitnessId;
}

export interface AgentTransport {
  /** Sends to every witness. Returns at once, and does not guarantee delivery. */
  send(report: AgentReport): void;
  /** Sends to another agent in the same way. `address`: where that agent listens; null: unknown. */
  sendMessage(message: FailsafeMessage, address: string | null): void;
  contacts(): readonly WitnessContact[];
  /** Resolves when every reachable witness has the newest report, or after `limitMs`. */
  settle(limitMs: number): Promise<void>;
  close(): void;
}

/** How often a stopping agent checks whether its final report has arrived. */
const SETTLE_MS = 5;

/** Starts dialling. Throws `TransportError` if an address is invalid. */
export function openAgentTransport(options: AgentTransportOptions): AgentTransport {
  const { cluster, agent, site, incarnation, log, nowMs = () => performance.now() } = options;
  let isClosed = false;
  // Callbacks wait until the socket has been read, because they may close the connection.
  const defer = (callback: () => void): void =>
    queueMicrotask(() => {
      if (!isClosed) callback();
    });
  const context: LinkContext = {
    self: { cluster, agent, site, incarnation },
    nowMs,
    log,
    quiet: new RateLimitedLog(log, nowMs),
    lookup: new CachedLookup(PEER_NAMES).lookup,
    onReconnected: () => defer(() => options.onReconnected?.()),
  };
  const onMembers = (members: MemberList): void => {
    if (witnesses.learn(members)) options.onMembers?.(members);
  };
  const witnesses = new WitnessLinks(options.witnesses, (to, isLearned) =>
    linkToWitness(
      to,
      context,
      { ...options, onMembers, tls: isLearned ? strictTls(options) : options.tls },
      defer,
    ),
  );
  if (options.members !== undefined) witnesses.learn(options.members);
  witnesses.sweep(nowMs());
  const links = witnesses.all;
  const direct = new DirectPath(context, {
    listen: options.listen === undefined ? null : parseAddress(options.listen, "listen"),
    mayListen: options.mayListen,
    tls: strictTls(options),
    onMessage: (message) => {
      if (message.to === agent) defer(() => options.onMessage?.(message, true));
    },
  });
  const sweep = (): void => {
    direct.sweep(nowMs());
    witnesses.sweep(nowMs());
  };
  const timer = setInterval(sweep, AGENT_TIMING.sweepMs);
  sweep();
  return {
    send(report) {
      const frame = encodeAgentFrame({ sentMs: nowMs(), body: { kind: "report", report } });
      for (const link of links.values()) link.send(REPORT, frame);
    },
    sendMessage(message, address) {
      const frame = encodeAgentFrame({ sentMs: nowMs(), body: { kind: "panel_message", message } });
      direct.send(message, frame, address);
      for (const link of links.values()) link.send(`${message.kind} ${message.to}`, frame);
    },
    contacts: () => [...links].map(([witness, link]) => ({ witness, ...link.contact(nowMs()) })),
    async settle(limitMs) {
      const endMs = nowMs() + limitMs;
      while (nowMs() < endMs && [...links.values()].some((link) => !link.isSettled(nowMs())))
        await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
    },
    close() {
      isClosed = true;
      clearInterval(timer);
      direct.close();
      for (const link of links.values()) link.close("the agent is stopping");
    },
  };
}

/** Once any witness requires TLS, it is required of other agents and of new witnesses: each could forge a lease. */
function strictTls({ tls, pins, witnesses }: AgentTransportOptions): TlsEndpoint | undefined {
  return (
    tls && {
      ...tls,
      get mode() {
        return witnesses.some(({ witness }) => pins?.has(witness)) ? "require" : tls.mode;
      },
    }
  );
}

function linkToWitness(
  { witness, addresses }: PeerAddress,
  context: LinkContext,
  { agent, incarnation, tls, pins, ...receiver }: AgentTransportOptions,
  defer: (callback: () => void) => void,
): AgentLink {
  // A response that no connection has room for is dropped; the witness resends the order.
  const carryOut = async ({ id, ...order }: Numbered<BalancerOrder>): Promise<void> => {
    const answer = await receiver.onOrder?.(order);
    if (answer === undefined) return;
    const body = { kind: "answer", answer: { ...answer, id } } as const;
    link.sendOnce(encodeAgentFrame({ sentMs: context.nowMs(), body }));
  };
  // A query is resent while it is being answered, which takes seconds.
  const answering = new Set<number>();
  const answerQuery = async ({ id, ...query }: Numbered<LeaveQuery>): Promise<void> => {
    answering.add(id);
    const answer = await receiver.onLeaveQuery?.(query);
    answering.delete(id);
    if (answer === undefined) return;
    const body = { kind: "leave_answer", answer: { ...answer, id } } as const;
    link.sendOnce(encodeAgentFrame({ sentMs: context.nowMs(), body }));
  };
  const link = new AgentLink(context, {
    kind: "witness",
    peer: witness,
    addresses: addresses.map((text) => parseAddress(text, `address of witness ${witness}`)),
    method: { path: AGENT_STREAM_PATH, answerBytes: FRAME_BYTES_MAX },
    secure: tls === undefined ? null : new TlsDialer(tls, witness, () => pins?.has(witness) ?? false),
    onFrame: (
      {
        reply,
        tlsRequired,
        stops,
        checkedPorts,
        members,
        order,
        leaveQuery,
        panelMessage,
        reportNow,
        unlisted,
      },
      isTls,
    ) => {
      if (unlisted === true)
        context.quiet.warn(
          `unlisted ${witness}`,
          { peer: witness, reason: "unknown_agent" },
          `witness ${witness} gives this agent no lease: unknown_agent: ${REFUSAL_REASONS.unknown_agent}`,
        );
      if (isTls && tlsRequired !== undefined) pins?.set(witness, tlsRequired);
      if (reply?.agent === agent && reply.incarnation === incarnation)
        defer(() => receiver.onReply(reply, witness));
      if (panelMessage?.to === agent) defer(() => receiver.onMessage?.(panelMessage, false));
      if (isTls && members !== undefined) defer(() => receiver.onMembers?.(members));
      if (reportNow === true) defer(() => receiver.onPrompted?.());
      if (stops !== undefined) receiver.onStops?.(stops);
      if (checkedPorts !== undefined) receiver.onPorts?.(checkedPorts.groups);
      if (order !== undefined) void carryOut(order);
      if (leaveQuery !== undefined && !answering.has(leaveQuery.id)) void answerQuery(leaveQuery);
    },
    onBack: () => receiver.onBack?.(witness),
  });
  return link;
}
