/** Writes that a follower forwards to the leader, and the leader's responses. */
import type { AdminResponse, WriteRequest } from "../../../core/model/admin.js";
import type { SessionKey } from "../../../core/model/state.js";
import type { PeerMessage } from "../../../core/witness/contract.js";
import { PEER_ADDRESSES_MAX } from "../../../io/limits/peers.js";
import {
  checked,
  count,
  decodeAt,
  epochCount,
  flag,
  indexCount,
  inline,
  list,
  type MessageCodec,
  message,
  nullable,
  optional,
  termCount,
  union,
  wireObject,
  zeroIfMissing,
} from "../../protobuf/codec.js";
import { refusalCode, writeTables } from "../../protobuf/writes.js";
import { configAdopt, configApply } from "./config.js";
import { name, text, witness } from "./text.js";

const addresses = list(
  checked(text, (address) => (address === "" ? "is empty: not an address" : null)),
  PEER_ADDRESSES_MAX,
);
// The witness that received the request has validated these.
const tables = writeTables({
  name: text,
  accessName: text,
  sha256: text,
  by: text,
  reason: text,
  requiredReason: text,
  option: zeroIfMissing(false, flag),
  address: text,
  addresses,
  anyAddresses: addresses,
});

const unnamedWrite = union<WriteRequest>("write", {
  switchover: message(tables.switchover),
  hold: message(tables.hold),
  resume: message(tables.resume),
  rejoin: message(tables.rejoin),
  leave: message(tables.leave),
  approve: message(tables.approve),
  reject: message(tables.reject),
  abort: message(tables.abort),
  maintenance: message(tables.maintenance),
  transfer: message(tables.transfer),
  access_grant: message(tables.access_grant),
  access_revoke: message(tables.access_revoke),
  access_invite: message(tables.access_invite),
  member_add: message(tables.member_add),
  member_promote: message(tables.member_promote),
  member_remove: message(tables.member_remove),
  member_replace: message(tables.member_replace),
  config_apply: configApply,
  config_adopt: configAdopt,
});

const session = optional(message<SessionKey>({ id: name, sequence: count }));

const write: MessageCodec<WriteRequest> = {
  encode: (value) => ({
    session: session.encode(value.session),
    ...unnamedWrite.encode(value),
  }),
  decode: (wire) => {
    const key = decodeAt("session", session, wireObject(wire)["session"]);
    return { ...unnamedWrite.decode(wire), ...(key === undefined ? {} : { session: key }) };
  },
};

type Of<Kind extends PeerMessage["kind"]> = Omit<Extract<PeerMessage, { kind: Kind }>, "kind">;

/** Forward. */
export const forward: MessageCodec<Of<"forward">> = message<Of<"forward">>({
  request: name,
  term: termCount,
  write: inline(write),
});

type ForwardResult = Extract<AdminResponse, { kind: "accepted" | "refused" }>;

const answer = union<ForwardResult>("response", {
  accepted: message<Omit<Extract<ForwardResult, { kind: "accepted" }>, "kind">>({
    index: indexCount,
    epoch: nullable(epochCount),
    message: text,
  }),
  refused: message<Omit<Extract<ForwardResult, { kind: "refused" }>, "kind">>({
    code: refusalCode,
    message: text,
    leader: nullable(witness),
  }),
});

/** Forwarded. */
export const forwarded: MessageCodec<Of<"forwarded">> = message<Of<"forwarded">>({
  request: name,
  // No other response is ever forwarded: reads are answered where they arrive.
  response: inline(answer as MessageCodec<AdminResponse>),
});
