/**
 * Raft messages, named as in etcd's raftpb.
 *
 * Only messages between members may be sent. Messages to a member's own storage, and the fields that go with them
 * (`responses`, `vote`), stay local. A MsgSnap is sent without its state, as an offer (snapshot.ts). An inconsistent
 * message is refused here, so that Raft never has to check whether an append's entries have consecutive indexes.
 */
import { assert } from "../../../core/base/assert.js";
import { NO_NODE, nodeId } from "../../../core/base/ids.js";
import type { Entry, Message, MessageType } from "../../../core/raft/types.js";
import { CONTEXT_BYTES_MAX, FRAME_ENTRIES_MAX } from "../../../io/limits/peers.js";
import {
  bytes,
  type Codec,
  checked,
  choice,
  counted,
  flag,
  indexCount,
  list,
  type MessageCodec,
  message,
  termCount,
} from "../../protobuf/codec.js";

/** Node IDs are never reused, so this limits the number of members over a cluster's lifetime. */
export const NODE_LIMIT = 65_535;
/** No entry can be larger than a frame, whose size is limited first. Unit: bytes. */
const ENTRY_BYTES_LIMIT = 64 * 1024 * 1024;

/** The messages between members; all others are local. */
const MESSAGE_NAMES = {
  MsgApp: "MSG_APP",
  MsgAppResp: "MSG_APP_RESP",
  MsgVote: "MSG_VOTE",
  MsgVoteResp: "MSG_VOTE_RESP",
  MsgPreVote: "MSG_PRE_VOTE",
  MsgPreVoteResp: "MSG_PRE_VOTE_RESP",
  MsgHeartbeat: "MSG_HEARTBEAT",
  MsgHeartbeatResp: "MSG_HEARTBEAT_RESP",
  MsgTimeoutNow: "MSG_TIMEOUT_NOW",
  MsgTransferLeader: "MSG_TRANSFER_LEADER",
  MsgReadIndex: "MSG_READ_INDEX",
  MsgReadIndexResp: "MSG_READ_INDEX_RESP",
  MsgProp: "MSG_PROP",
  MsgSnap: "MSG_SNAP",
} as const satisfies Partial<Record<MessageType, string>>;

/** The message types that can travel as they are: all but MsgSnap. */
export const WIRE_MESSAGE_TYPES: readonly MessageType[] = (
  Object.keys(MESSAGE_NAMES) as MessageType[]
).filter((type) => type !== "MsgSnap");

const node = counted(nodeId, NODE_LIMIT);

const entry = message<Entry>({
  term: termCount,
  index: indexCount,
  type: choice({
    EntryNormal: "NORMAL",
    EntryConfChange: "CONF_CHANGE",
    EntryConfChangeV2: "CONF_CHANGE_V2",
  }),
  data: bytes(ENTRY_BYTES_LIMIT),
});

/** A local-only field of the message, which always decodes to `empty`. */
function localOnly<T>(empty: T, isEmpty: (value: T) => boolean, what: string): Codec<T> {
  return { encode: (value) => assert(isEmpty(value), what), decode: () => empty };
}

/** RaftMessage, without the extra fields of a MsgSnap. */
export const raftMessage: MessageCodec<Message> = checked(
  message<Message>({
    type: {
      encode: (value) => {
        assert(Object.hasOwn(MESSAGE_NAMES, value), () => `${value} is not a message between members`);
        return MESSAGE_NAMES[value as keyof typeof MESSAGE_NAMES];
      },
      decode: choice(MESSAGE_NAMES).decode,
    },
    from: node,
    to: node,
    term: termCount,
    logTerm: termCount,
    index: indexCount,
    entries: list(entry, FRAME_ENTRIES_MAX),
    commit: indexCount,
    vote: localOnly(NO_NODE, (vote) => vote === NO_NODE, "a vote belongs to storage"),
    reject: flag,
    rejectHint: indexCount,
    context: bytes(CONTEXT_BYTES_MAX),
    responses: localOnly<Message["responses"]>(
      [],
      ({ length }) => length === 0,
      "responses belong to storage",
    ),
    snapshot: localOnly<Message["snapshot"]>(
      null,
      (snapshot) => snapshot === null,
      "a snapshot travels in chunks",
    ),
    recovering: flag,
  }),
  contradiction,
);

/** An append continues the log from `index`, with non-decreasing terms (paper, 5.3). Proposals have no index yet. */
function contradiction({ type, entries, index, logTerm, term }: Message): string | null {
  // A ReadIndex request consists of one entry without an index, as in etcd.
  if (entries.length === 0 || type === "MsgProp" || type === "MsgReadIndex" || type === "MsgReadIndexResp")
    return null;
  if (type !== "MsgApp") return `is a ${type} with entries`;
  let previous: Pick<Entry, "index" | "term"> = { index, term: logTerm };
  for (const next of entries) {
    if (next.index !== previous.index + 1) return `has entry ${next.index} after ${previous.index}`;
    if (next.term < previous.term || next.term > term)
      return `has entry ${next.index} of term ${next.term}, outside ${previous.term} to ${term}`;
    previous = next;
  }
  return null;
}
