/** The protobuf messages between witnesses, and between agents and witnesses. */
import type { MessageTypeDefinition } from "@grpc/proto-loader";
import { assert } from "../../../core/base/assert.js";
import { FieldError, type MessageCodec } from "../../protobuf/codec.js";
import { loadProto } from "../../protobuf/loader.js";

export type WireType = MessageTypeDefinition<object, object>;

// An integer past 2^53 is rounded, but never to one below, so the codec refuses it.
const DEFINITION = loadProto(["pointsman/v1/peer.proto", "pointsman/v1/agent.proto"], {
  longs: Number,
  defaults: false,
});
export const FRAME = messageType("PeerFrame");
export const ACK = messageType("PeerAck");
export const AGENT_FRAME = messageType("AgentFrame");
export const WITNESS_FRAME = messageType("WitnessFrame");
export const SNAPSHOT_META = messageType("SnapshotMeta");

/** The message of that name in the proto files. */
export function messageType(name: string): WireType {
  const definition = DEFINITION[`pointsman.v1.${name}`];
  assert(definition !== undefined && "serialize" in definition, () => `the proto file defines no ${name}`);
  return definition as WireType;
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
