/**
 * Snapshot transfer messages: the offer, the chunks, and the receiver's statuses.
 *
 * An offer is the MsgSnap without the state, which follows in chunks (snapshot-out.ts). The receiver verifies a chunk's
 * checksum rather than this decoder, because it has to respond to a mismatch.
 */
import { assert } from "../../../core/base/assert.js";
import { nodeId } from "../../../core/base/ids.js";
import type { ConfState, Message, Snapshot } from "../../../core/raft/types.js";
import { CHUNK_BYTES_MAX, SNAPSHOT_HEAD_BYTES_MAX, SNAPSHOT_MEMBERS_MAX } from "../../../io/limits/peers.js";
import {
  bytes,
  type Codec,
  checked,
  choice,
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
  oneOf,
  termCount,
  wireObject,
} from "../../protobuf/codec.js";
import type { SnapshotFailure } from "../errors.js";
import { NODE_LIMIT, raftMessage } from "./raft.js";
import { incarnation, text } from "./text.js";
import { pack, SNAPSHOT_META, unpack } from "./types.js";

/** A snapshot that its sender is ready to stream. */
export interface SnapshotOffer {
  /** Which transfer of the sender's incarnation, from 1. */
  readonly transfer: number;
  /** A MsgSnap. In a received offer, `snapshot.data` is null. */
  readonly message: OfferMessage;
}

export type OfferMessage = Message & { readonly snapshot: Snapshot };

/** A slice of the encoded state. */
export interface SnapshotChunk {
  readonly transfer: number;
  readonly offset: number;
  /** Not empty. */
  readonly data: Uint8Array;
  /** CRC-32C of `data`. */
  readonly checksum: number;
  /** SHA-256 of the entire encoded state on the last chunk; otherwise null. */
  readonly digest: Uint8Array | null;
}

/** Why a receiver refuses a snapshot. */
export type SnapshotRefusal = Extract<
  SnapshotFailure,
  "snapshot_checksum" | "snapshot_too_large" | "snapshot_undecodable"
>;

/** A receiver's progress with a transfer. */
export type SnapshotStatus = {
  /** The incarnation of the snapshot's sender, and the transfer in it. */
  readonly incarnation: number;
  readonly transfer: number;
} & (
  | { readonly state: "receiving"; readonly offset: number }
  | { readonly state: "unknown" | "done" }
  | { readonly state: "refused"; readonly reason: SnapshotRefusal; readonly message: string }
);

const DIGEST_BYTES = 32;

/** Narrows the message to an offer. Asserts that it is a MsgSnap with a snapshot. */
export function offerMessage(message: Message): OfferMessage {
  const { type, snapshot } = message;
  assert(
    type === "MsgSnap" && snapshot !== null,
    () => `${type} with ${snapshot === null ? "no" : "a"} snapshot`,
  );
  return { ...message, snapshot };
}

const members = checked(list(counted(nodeId, NODE_LIMIT), SNAPSHOT_MEMBERS_MAX), (ids) =>
  ids.every((id, at) => id > (ids[at - 1] ?? 0)) ? null : "is not sorted, or names nobody",
);

/** SnapshotMeta. */
const meta = message<Omit<Snapshot, "data">>({
  index: indexCount,
  term: termCount,
  confState: inline(
    message<ConfState>({
      voters: checked(members, (ids) => (ids.length > 0 ? null : "is empty: nobody could vote")),
      learners: members,
      votersOutgoing: members,
      learnersNext: members,
      autoLeave: flag,
    }),
  ),
});

/** A RaftMessage that offers a snapshot. */
export const snapshotOffer: MessageCodec<SnapshotOffer> = {
  encode: ({ transfer, message: { snapshot, ...rest } }) => ({
    ...raftMessage.encode({ ...rest, snapshot: null }),
    snapshot: pack(SNAPSHOT_META, meta, snapshot),
    transfer: count.encode(transfer),
  }),
  decode: (wire) => {
    const from = wireObject(wire);
    const rest = raftMessage.decode(wire);
    const transfer = decodeAt("transfer", count, from["transfer"]);
    if (transfer === 0) throw new FieldError("offers a snapshot without the number of its transfer");
    const snapshot = { ...decodeAt("snapshot", packedMeta, from["snapshot"]), data: null };
    const { index, term } = snapshot;
    if (index === 0 || term === 0 || term > rest.term)
      throw new FieldError(`of term ${rest.term} offers a snapshot at index ${index} of term ${term}`);
    return { transfer, message: { ...rest, snapshot } };
  },
};

/** Bytes, so that their size is known before they are unpacked. */
const packedMeta: Codec<Omit<Snapshot, "data">> = {
  encode: (value) => pack(SNAPSHOT_META, meta, value),
  decode: (wire) => meta.decode(unpack(SNAPSHOT_META, bytes(SNAPSHOT_HEAD_BYTES_MAX).decode(wire))),
};

const data = bytes(CHUNK_BYTES_MAX);
const digest = bytes(DIGEST_BYTES);

/** SnapshotChunk; its checksum is not compared here. */
export const snapshotChunk: MessageCodec<SnapshotChunk> = message<SnapshotChunk>({
  transfer: count,
  offset: counted((value) => value, Number.MAX_SAFE_INTEGER - CHUNK_BYTES_MAX),
  data: {
    encode: (value) => {
      assert(value.length > 0 && value.length <= CHUNK_BYTES_MAX, () => `a chunk of ${value.length} bytes`);
      return value;
    },
    decode: checked(data, (value) => (value.length > 0 ? null : "is empty")).decode,
  },
  checksum: counted((value) => value, 0xffff_ffff),
  digest: {
    encode: (value) => value,
    decode: (wire) => {
      const value = digest.decode(wire);
      if (value.length === 0) return null;
      if (value.length !== DIGEST_BYTES)
        throw new FieldError(`has ${value.length} bytes, not ${DIGEST_BYTES}`);
      return value;
    },
  },
});

type In<State extends SnapshotStatus["state"]> = Extract<SnapshotStatus, { readonly state: State }>;

const head = message<Pick<SnapshotStatus, "incarnation" | "transfer" | "state">>({
  incarnation,
  transfer: count,
  state: oneOf(["receiving", "unknown", "done", "refused"]),
});
const receiving = message<Pick<In<"receiving">, "offset">>({ offset: count });
const refused = message<Pick<In<"refused">, "reason" | "message">>({
  reason: choice({
    snapshot_checksum: "CHECKSUM",
    snapshot_too_large: "TOO_LARGE",
    snapshot_undecodable: "UNDECODABLE",
  }),
  message: text,
});

/** SnapshotStatus. */
export const snapshotStatus: MessageCodec<SnapshotStatus> = {
  encode: (status) => {
    const wire = head.encode(status);
    if (status.state === "receiving") return { ...wire, ...receiving.encode(status) };
    if (status.state === "refused") return { ...wire, ...refused.encode(status) };
    return wire;
  },
  decode: (wire) => {
    const { state, ...transfer } = head.decode(wire);
    if (state === "receiving") return { ...transfer, state, ...receiving.decode(wire) };
    if (state === "refused") return { ...transfer, state, ...refused.decode(wire) };
    return { ...transfer, state };
  },
};
