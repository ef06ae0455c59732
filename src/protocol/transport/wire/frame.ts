/**
 * Encodes and decodes frames between witnesses. This is the trust boundary between a peer and the core.
 *
 * `decodeFrame` accepts any bytes and never throws: it returns either a frame whose values are all in range, or the
 * reason for refusing it. A frame with too many fields is refused before protobuf unpacks it, because two bytes on the
 * wire can cost two hundred in memory.
 */

import { nodeId } from "../../../core/base/ids.js";
import { memoize } from "../../../core/base/memoize.js";
import { WITNESSES_MAX } from "../../../core/model/config.js";
import { BEAT_AGES_MAX, type BeatAge } from "../../../core/model/heartbeat.js";
import {
  CREDENTIAL_WARNINGS_MAX,
  type CredentialWarning,
  type NotifyCommand,
} from "../../../core/model/notify.js";
import { PROBE_AGAIN_MAX } from "../../../core/model/observation.js";
import { OUTAGE_STARTS_MAX, type OutageStart } from "../../../core/model/status/move-outage.js";
import type { PeerMessage } from "../../../core/witness/contract.js";
import { MEMBERS_REPORT_BYTES_MAX } from "../../../io/limits/peers.js";
import {
  bytes,
  type Codec,
  checked,
  count,
  counted,
  decodeAt,
  FieldError,
  flag,
  indexCount,
  inline,
  list,
  type MessageCodec,
  message,
  nullable,
  oneOf,
  only,
  optional,
  real,
  termCount,
  union,
  wireObject,
  zeroIfMissing,
} from "../../protobuf/codec.js";
import { hasTooManyFields } from "../field-count.js";
import { agentReply, agentReport } from "./agent.js";
import { trialAnswer, trialRequest } from "./config.js";
import { forward, forwarded } from "./forward.js";
import { raftMessage } from "./raft.js";
import {
  type SnapshotChunk,
  type SnapshotOffer,
  type SnapshotStatus,
  snapshotChunk,
  snapshotOffer,
  snapshotStatus,
} from "./snapshot.js";
import { incarnation, name, text, witness } from "./text.js";
import { ACK, FRAME, pack, unpack, type WireType } from "./types.js";
import { view, viewPart, viewRequest } from "./view.js";

/** The oldest protocol version that can read what this release writes. In 2, node IDs are not list positions. */
export const PROTOCOL_VERSION = 2;
/** The oldest protocol version that this release can read. */
export const OLDEST_PROTOCOL = 2;
/** Full name of the stream method. */
export const STREAM_PATH = "/pointsman.v1.PeerTransport/Stream";

/** The tags of a frame's first two fields: seq, a varint, and sent_ms, a double. */
const SEQ_TAG = (1 << 3) | 0;
const SENT_TAG = (2 << 3) | 1;
/** The tag and seven bytes of seven bits: below 2^49, which no incarnation reaches. */
const SEQ_BYTES = 8;

/** The versions of the sender's Node.js, and of its HTTP/2 library. */
export interface NodeVersions {
  readonly node?: string;
  readonly nghttp2?: string;
}

/** Those of this process. */
export const NODE_VERSIONS: NodeVersions = {
  node: process.versions.node,
  ...(process.versions["nghttp2"] && { nghttp2: process.versions["nghttp2"] }),
};

/** The first frame of each stream, which identifies both sides. */
export interface Hello extends NodeVersions {
  readonly protocol: number;
  readonly cluster: string;
  readonly from: string;
  readonly to: string;
  readonly incarnation: number;
  /** The sender's disk, a UUID. */
  readonly disk: string;
  /** The newest log version that the sender can read; absent: 0. */
  readonly logVersion?: number;
}

export type FrameBody =
  | { readonly kind: "hello"; readonly hello: Hello }
  | { readonly kind: "ping" }
  | { readonly kind: "message"; readonly message: PeerMessage }
  | { readonly kind: "offer"; readonly offer: SnapshotOffer }
  | { readonly kind: "chunk"; readonly chunk: SnapshotChunk }
  | { readonly kind: "status"; readonly status: SnapshotStatus };

export interface Frame {
  /** Number of the message in the sender's incarnation, from 1; 0 on hello, ping and chunk. */
  readonly seq: number;
  /** The sender's monotonic clock. Unit: ms. */
  readonly sentMs: number;
  readonly body: FrameBody;
}

export interface Ack {
  readonly frames: number;
  readonly heldMs: number;
}

/** A value, or why the bytes do not hold one. `unreadable`: not protobuf at all; else some field is out of range. */
export type Decoded<T> =
  | { readonly kind: "ok"; readonly value: T }
  | { readonly kind: "refused"; readonly unreadable: boolean; readonly reason: string };

/** A time or duration on a monotonic clock. */
export const clockMs = real(0, Number.MAX_SAFE_INTEGER);

const ackCodec = message<Ack>({ frames: count, heldMs: clockMs });

const hello = checked(
  message<Hello>({
    protocol: count,
    cluster: name,
    from: name,
    to: name,
    incarnation,
    // Protocol 1 has no disk field. Its hello is still decoded, so that it can be refused for the right reason.
    disk: { encode: name.encode, decode: (wire) => (wire === undefined ? "" : name.decode(wire)) },
    logVersion: zeroIfMissing(0, count),
    node: optional(name),
    nghttp2: optional(name),
  }),
  ({ protocol, disk }) =>
    protocol >= OLDEST_PROTOCOL && disk === "" ? "does not identify the sender's disk" : null,
);

type Tagged = PeerMessage | NotifyCommand;
type Of<Kind extends Tagged["kind"]> = Omit<Extract<Tagged, { kind: Kind }>, "kind">;

/** Notify: what a witness asks the leader to write about notifications. */
const notifyCommand: MessageCodec<NotifyCommand> = union<NotifyCommand>("command", {
  notify_claim: message<Of<"notify_claim">>({
    receiver: name,
    claims: count,
    by: witness,
    incarnation,
    askedAtMonoMs: real(0, Number.MAX_SAFE_INTEGER),
  }),
  notify_result: message<Of<"notify_result">>({
    receiver: name,
    index: indexCount,
    attempt: count,
    error: nullable(text),
    retryAfterMs: optional(count),
  }),
  notify_warn: message<Of<"notify_warn">>({
    warnings: list(message<CredentialWarning>({ key: name, subject: text, text }), CREDENTIAL_WARNINGS_MAX),
  }),
});

const peerMessage = union<PeerMessage>(
  "body",
  {
    raft: message<Of<"raft">>({
      message: inline(raftMessage),
      quietMs: optional(count),
      appliedIndex: optional(count),
    }),
    view: only("view", view),
    view_part: only("part", viewPart),
    view_request: only("request", viewRequest),
    probe_again: message<Of<"probe_again">>({ targets: list(name, PROBE_AGAIN_MAX) }),
    outage_starts: message<Of<"outage_starts">>({
      starts: list(
        message<OutageStart>({ group: name, planAtMs: count, beforeMs: count, leaderlessMs: count }),
        OUTAGE_STARTS_MAX,
      ),
    }),
    beats: message<Of<"beats">>({ ages: list(message<BeatAge>({ name, ageMs: count }), BEAT_AGES_MAX) }),
    roll_call: message<object>({}),
    roll_call_answer: message<Of<"roll_call_answer">>({
      leader: nullable(witness),
      node: counted(nodeId),
      canVote: flag,
      lastTerm: termCount,
      lastIndex: indexCount,
    }),
    superseded: message<Of<"superseded">>({ node: counted(nodeId) }),
    forward,
    forwarded,
    members_request: message<Of<"members_request">>({ id: name }),
    members_answer: message<Of<"members_answer">>({ id: name, report: bytes(MEMBERS_REPORT_BYTES_MAX) }),
    config_version: message<Of<"config_version">>({ version: count, isQuestion: flag }),
    trial: trialRequest,
    trial_answer: trialAnswer,
    refused: message<Of<"refused">>({ code: oneOf(["other_disk", "no_member"]), message: text }),
    agent_report: only("report", agentReport),
    agent_reply: only("reply", agentReply),
    notify: only("command", notifyCommand),
    muster: message<Of<"muster">>({
      founded: flag,
      disks: list(message<Of<"muster">["disks"][number]>({ witness, disk: name }), WITNESSES_MAX),
    }),
  },
  { refused: "refusal" },
);

type StreamBody = Exclude<FrameBody, { kind: "message" | "offer" }>;

/** Frames that manage the stream itself, or a snapshot on it. */
const streamBody = union<StreamBody>("body", {
  hello: only("hello", hello),
  ping: message<object>({}),
  chunk: only("chunk", snapshotChunk),
  status: only("status", snapshotStatus),
});

const body: MessageCodec<FrameBody> = {
  encode: (value) => {
    if (value.kind === "message") return peerMessage.encode(value.message);
    if (value.kind === "offer") return { raft: snapshotOffer.encode(value.offer) };
    return streamBody.encode(value);
  },
  decode: (wire) => {
    const from = wireObject(wire);
    switch (from["body"]) {
      case "hello":
      case "ping":
      case "chunk":
      case "status":
        return streamBody.decode(wire);
      case "raft":
        if (wireObject(from["raft"])["type"] === "MSG_SNAP")
          return { kind: "offer", offer: decodeAt("raft", snapshotOffer, from["raft"]) };
    }
    return { kind: "message", message: peerMessage.decode(wire) };
  },
};

const frameCodec = checked(
  message<Frame>({ seq: count, sentMs: clockMs, body: inline(body) }),
  ({ seq, body: { kind } }) => {
    // A chunk carries its offset, so it needs no sequence number for deduplication.
    const isNumbered = kind === "message" || kind === "offer" || kind === "status";
    return seq > 0 === isNumbered ? null : `a ${kind} cannot have the number ${seq}`;
  },
);

/** Encodes a frame. Asserts on values that cannot be sent, which would be a bug in this program. */
export function encodeFrame(frame: Frame): Buffer {
  const carried = frame.body.kind === "message" ? frame.body.message : null;
  if (carried?.kind !== "view_part") return pack(FRAME, frameCodec, frame);
  // Two protobuf messages in a row are read as one.
  return Buffer.concat([pack(FRAME, headCodec, frame), packedPart(carried)]);
}

const headCodec = message<Omit<Frame, "body">>({ seq: count, sentMs: clockMs });

/** The parts of a large view are most of what a witness encodes, and every peer is sent the same ones. */
const packedPart = memoize((part: PeerMessage) => pack(FRAME, peerMessage, part));

/** The frame in `bytes`. Never throws. */
export function decodeFrame(bytes: Uint8Array): Decoded<Frame> {
  if (hasTooManyFields(bytes))
    return { kind: "refused", unreadable: true, reason: "too many fields in one message" };
  return decodeWire(FRAME, bytes, frameCodec);
}

/**
 * Reads a frame's sequence number and time without decoding the rest. Null unless they come first, as we write them.
 */
export function peekFrame(bytes: Uint8Array): Pick<Frame, "seq" | "sentMs"> | null {
  if (bytes[0] !== SEQ_TAG) return null;
  let seq = 0;
  let at = 1;
  for (let unit = 1; ; unit *= 128) {
    const byte = bytes[at++];
    if (byte === undefined || at > SEQ_BYTES) return null;
    seq += (byte & 0x7f) * unit;
    if (byte < 0x80) break;
  }
  if (bytes[at] !== SENT_TAG || bytes.length < at + 9) return null;
  const sentMs = new DataView(bytes.buffer, bytes.byteOffset + at + 1, 8).getFloat64(0, true);
  return sentMs >= 0 && sentMs <= Number.MAX_SAFE_INTEGER ? { seq, sentMs } : null;
}

/** The bytes of an acknowledgement. */
export function encodeAck(ack: Ack): Buffer {
  return pack(ACK, ackCodec, ack);
}

/** The acknowledgement in `bytes`. Never throws. */
export function decodeAck(bytes: Uint8Array): Decoded<Ack> {
  return decodeWire(ACK, bytes, ackCodec);
}

/** The value in `bytes`, or why there is none. Never throws, whatever the bytes. */
export function decodeWire<T>(type: WireType, bytes: Uint8Array, codec: Codec<T>): Decoded<T> {
  let unreadable = true;
  try {
    const wire = unpack(type, bytes);
    unreadable = false;
    return { kind: "ok", value: codec.decode(wire) };
  } catch (error) {
    if (error instanceof FieldError) return { kind: "refused", unreadable, reason: error.message };
    throw error;
  }
}
