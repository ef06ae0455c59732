/** What a witness relays between `join` and `invite`, as messages in proto/pointsman/v1/admin.proto. */
import { createHash } from "node:crypto";
import type { Invitation } from "../../core/model/access.js";
import { JOIN_ANSWER_BYTES, JOIN_REQUEST_BYTES } from "../../io/limits/tcp-ports.js";
import { bytes, count, type MessageCodec, message, nullable, string } from "../protobuf/codec.js";
import { invitationStage } from "../protobuf/writes.js";

export interface JoinRequest {
  readonly pass: Uint8Array;
  readonly body: Uint8Array;
}

export interface RelayJoinRequest {
  readonly id: string;
  readonly tag: number;
  readonly body: Uint8Array;
}

export interface JoinDelivery extends Invitation {
  readonly body: Uint8Array;
  readonly tag: number;
  readonly source: string;
}

export const NO_BODY: Uint8Array = new Uint8Array();

/** Viewers can read the id in a backup, so it must not be enough to reach `invite`. */
export function invitationId(pass: Uint8Array): string {
  return createHash("sha256").update(pass).digest("hex");
}

export const joinRequest: MessageCodec<JoinRequest> = message<JoinRequest>({
  pass: bytes(32),
  body: bytes(JOIN_REQUEST_BYTES),
});

export const relayJoinRequest: MessageCodec<RelayJoinRequest> = message<RelayJoinRequest>({
  id: string,
  tag: count,
  body: bytes(JOIN_ANSWER_BYTES),
});

export const joinDelivery: MessageCodec<JoinDelivery> = message<JoinDelivery>({
  id: string,
  name: string,
  stage: invitationStage,
  key: nullable(string),
  body: bytes(JOIN_ANSWER_BYTES),
  tag: count,
  source: string,
});
