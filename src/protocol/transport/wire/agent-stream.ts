/**
 * Encodes and decodes the frames between an agent and a witness. Agents send `AgentFrame`s, and a witness answers each
 * with a `WitnessFrame`, which may carry a reply. Both decoders accept any bytes and never throw.
 */

import type { CheckedPort, GroupPorts } from "../../../config/endpoints.js";
import type { AgentReply, AgentReport } from "../../../core/model/agents/agent.js";
import type { FailsafeMessage } from "../../../core/model/agents/failsafe.js";
import type { Departure, HostLeavePlan } from "../../../core/model/agents/leave.js";
import { WITNESSES_MAX } from "../../../core/model/config.js";
import { PREVIOUS_RELEASE } from "../../../core/model/log/log-version.js";
import type { PeerAddress } from "../../../core/witness/contract.js";
import { AGENT_GROUPS_MAX, CHECKED_PORTS_MAX, PEER_ADDRESSES_MAX } from "../../../io/limits/peers.js";
import { readHostPort } from "../../../io/net/host-port.js";
import type { BalancerAnswer, BalancerOrder } from "../../../kinds/balancers/contract.js";
import {
  checked,
  count,
  flag,
  inline,
  list,
  type MessageCodec,
  message,
  missingIfEmpty,
  nullable,
  oneOf,
  only,
  optional,
  real,
  string,
  union,
  wireObject,
} from "../../protobuf/codec.js";
import { hasTooManyFields } from "../field-count.js";
import { agentReply, agentReport, departure, panelMessage } from "./agent.js";
import { type Ack, clockMs, type Decoded, decodeWire, type NodeVersions } from "./frame.js";
import { incarnation, name, text, witness } from "./text.js";
import { AGENT_FRAME, pack, WITNESS_FRAME } from "./types.js";

/** Full name of the stream method. */
export const AGENT_STREAM_PATH = "/pointsman.v1.AgentTransport/Stream";
/** The same frames between two agents. */
export const DIRECT_STREAM_PATH = "/pointsman.v1.AgentTransport/Direct";
/** The oldest protocol version that can read what this agent writes. */
export const AGENT_PROTOCOL = 1;

/** The first frame of each stream, which identifies both sides. */
export interface AgentHello extends NodeVersions {
  readonly protocol: number;
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  /** The witness or agent that it expects to reach. */
  readonly to: string;
  /** The names of the CAs that it trusts, separated by spaces. It dials again when they change. */
  readonly trusts?: string;
  /** Random number of the agent's incarnation. */
  readonly incarnation: number;
}

/** Names a witness or an agent that is refused for its release. */
export function tooOld(kind: "witness" | "agent", name: string): string {
  return `${kind} ${JSON.stringify(name)} runs a release older than ${PREVIOUS_RELEASE.version}`;
}

/** Agents before the previous release do not name their Node.js. */
export function refusalOfRelease({
  agent,
  node,
}: AgentHello): { reason: "older_protocol"; what: string } | null {
  return node === undefined ? { reason: "older_protocol", what: tooOld("agent", agent) } : null;
}

/** An order, or the response to the order with that ID. */
export type Numbered<T> = T & { readonly id: number };

/** Asks what leaving would do on the agent's host. `isListed`: as for `whyAgentStays`. */
export interface LeaveQuery {
  readonly departures: readonly (Departure & { readonly isListed: boolean })[];
}

export interface LeaveAnswer {
  readonly plans: readonly HostLeavePlan[];
}

export interface AgentFrame {
  /** The agent's monotonic clock. Unit: ms. */
  readonly sentMs: number;
  readonly body:
    | { readonly kind: "hello"; readonly hello: AgentHello }
    | { readonly kind: "report"; readonly report: AgentReport }
    | { readonly kind: "answer"; readonly answer: Numbered<BalancerAnswer> }
    | { readonly kind: "leave_answer"; readonly answer: Numbered<LeaveAnswer> }
    | { readonly kind: "panel_message"; readonly message: FailsafeMessage }
    /** A keepalive. */
    | { readonly kind: "ping" };
}

/** How long a group's services may outlast a lease. */
export interface GroupStop {
  readonly group: string;
  readonly stopMs: number;
}

/** The cluster's members as of a log index. A witness that is being replaced appears twice. */
export interface MemberList {
  readonly index: number;
  readonly witnesses: readonly PeerAddress[];
}

export interface WitnessFrame extends Ack {
  readonly reply: AgentReply | null;
  /** In the response to the hello: whether this witness may only be reached with TLS (io/tls/pins.ts). */
  readonly tlsRequired?: boolean;
  /** In the same response, for incarnation 0, which only checks its host. */
  readonly stops?: readonly GroupStop[];
  /** In the first acknowledgement, and after each change. */
  readonly members?: MemberList;
  /** In the first acknowledgement, and after each change of the configuration. */
  readonly checkedPorts?: { readonly groups: readonly GroupPorts[] };
  readonly order?: Numbered<BalancerOrder>;
  readonly leaveQuery?: Numbered<LeaveQuery>;
  readonly panelMessage?: FailsafeMessage;
  readonly reportNow?: boolean;
  /** In the response to the hello: the configuration does not list the agent. */
  readonly unlisted?: boolean;
}

/** For each list in the plan of one group. */
const LEAVE_LINES_MAX = 1000;

const FLOOD = { kind: "refused", unreadable: true, reason: "too many fields in one message" } as const;

const hello = message<AgentHello>({
  protocol: count,
  cluster: name,
  agent: name,
  site: name,
  to: name,
  incarnation,
  trusts: optional(string),
  node: optional(name),
  nghttp2: optional(name),
});

const planLines = list(text, LEAVE_LINES_MAX);
const hostLeavePlan = message<HostLeavePlan>({
  ...departure,
  steps: planLines,
  settings: planLines,
  warnings: planLines,
  obstacles: planLines,
});

type Body = AgentFrame["body"];
const knownBody = union<Exclude<Body, { kind: "ping" }>>("body", {
  hello: only("hello", hello),
  report: only("report", agentReport),
  panel_message: only("message", panelMessage),
  leave_answer: only(
    "answer",
    message<Numbered<LeaveAnswer>>({ id: count, plans: list(hostLeavePlan, AGENT_GROUPS_MAX) }),
  ),
  answer: only(
    "answer",
    message<Numbered<BalancerAnswer>>({
      id: count,
      code: name,
      message: text,
      changed: flag,
      sessions: count,
    }),
  ),
});
const body: MessageCodec<Body> = {
  encode: (value) => (value.kind === "ping" ? {} : knownBody.encode(value)),
  decode: (wire) => {
    const kind = wireObject(wire)["body"];
    // An unknown body from a newer agent also counts as a keepalive.
    return ["hello", "report", "answer", "leaveAnswer", "panelMessage"].includes(String(kind))
      ? knownBody.decode(wire)
      : { kind: "ping" };
  },
};

/** The name becomes part of a file name, and the addresses of firewall rules. */
const memberAddress = message<PeerAddress>({
  witness: checked(witness, (id) => (/^[\w.-]+$/.test(id) ? null : "is not a name")),
  addresses: list(
    checked(text, (one) => (typeof readHostPort(one) === "string" ? "is not host:port" : null)),
    PEER_ADDRESSES_MAX,
  ),
});

export const memberList = message<MemberList>({
  index: count,
  witnesses: list(memberAddress, 2 * WITNESSES_MAX),
});

/** A list that this agent cannot use must not end the stream that its leases need. It counts as the oldest of all. */
const usableMembers: MessageCodec<MemberList> = {
  encode: memberList.encode,
  decode: (wire) => {
    try {
      return memberList.decode(wire);
    } catch {
      return { index: 0, witnesses: [] };
    }
  },
};

const groupPorts = message<GroupPorts>({
  group: name,
  ports: list(
    message<CheckedPort>({ port: count, usesUdp: flag, address: optional(text) }),
    CHECKED_PORTS_MAX,
  ),
  hasPromote: flag,
});

const agentFrame = message<AgentFrame>({ sentMs: clockMs, body: inline(body) });
const witnessFrame = message<WitnessFrame>({
  frames: count,
  heldMs: clockMs,
  reply: nullable(agentReply),
  tlsRequired: optional(flag),
  reportNow: optional(flag),
  unlisted: optional(flag),
  stops: missingIfEmpty(list(message<GroupStop>({ group: name, stopMs: real(0) }), AGENT_GROUPS_MAX)),
  members: optional(usableMembers),
  checkedPorts: optional(
    message<{ readonly groups: readonly GroupPorts[] }>({ groups: list(groupPorts, AGENT_GROUPS_MAX) }),
  ),
  panelMessage: optional(panelMessage),
  leaveQuery: optional(
    message<Numbered<LeaveQuery>>({
      id: count,
      departures: list(
        message<LeaveQuery["departures"][number]>({ ...departure, isListed: flag }),
        AGENT_GROUPS_MAX,
      ),
    }),
  ),
  order: optional(
    message<Numbered<BalancerOrder>>({
      id: count,
      action: oneOf(["check", "drain", "switch", "verify"]),
      group: name,
      site: name,
      epoch: count,
    }),
  ),
});

/** The bytes of a frame. */
export function encodeAgentFrame(frame: AgentFrame): Buffer {
  return pack(AGENT_FRAME, agentFrame, frame);
}

/** The frame in `bytes`. */
export function decodeAgentFrame(bytes: Uint8Array): Decoded<AgentFrame> {
  return hasTooManyFields(bytes, AGENT_FRAME) ? FLOOD : decodeWire(AGENT_FRAME, bytes, agentFrame);
}

/** The bytes of an answer. */
export function encodeWitnessFrame(frame: WitnessFrame): Buffer {
  return pack(WITNESS_FRAME, witnessFrame, frame);
}

/** The answer in `bytes`. */
export function decodeWitnessFrame(bytes: Uint8Array): Decoded<WitnessFrame> {
  return hasTooManyFields(bytes, WITNESS_FRAME) ? FLOOD : decodeWire(WITNESS_FRAME, bytes, witnessFrame);
}
