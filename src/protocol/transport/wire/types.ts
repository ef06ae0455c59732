/** The protobuf messages between witnesses, and between agents and witnesses. */
import { FieldError, type MessageCodec } from "../../protobuf/codec.js";
import { type MessageType, messageOf, readProto } from "../../protobuf/messages.js";

export type WireType = MessageType;

const DEFINITION = readProto(["pointsman/v1/peer.proto", "pointsman/v1/agent.proto"]);
export const FRAME = messageType("PeerFrame");
export const ACK = messageType("PeerAck");
export const AGENT_FRAME = messageType("AgentFrame");
export const WITNESS_FRAME = messageType("WitnessFrame");
export const SNAPSHOT_META = messageType("SnapshotMeta");

/** The message of that name in the proto files. */
function messageType(name: string): WireType {
  // An integer past 2^53 is rounded, but never to one below, so the codec refuses it.
  return messageOf(DEFINITION.lookupType(`pointsman.v1.${name}`), { longs: Number, defaults: false });
}

/** The bytes of a message. */
export function pack<T>(type: WireType, codec: MessageCodec<T>, value: T): Buffer {
  return type.serialize(codec.encode(value));
}

/** Unpacks `bytes` as a message of that type, without validating it. Throws `FieldError` for invalid protobuf. */
export function unpack(type: WireType, bytes: Uint8Array): object {
  try {
    return type.deserialize(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  } catch (error) {
    throw new FieldError(`is not a message of this protocol: ${String(error)}`);
  }
}
