/**
 * Constructing and classifying messages.
 */
import { type LogIndex, logIndex, NO_NODE, type NodeId, type Term, term } from "../base/ids.js";
import {
  type Entry,
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  type Message,
  type MessageType,
} from "./types.js";

export const ZERO_TERM: Term = term(0);
export const ZERO_INDEX: LogIndex = logIndex(0);
export const NO_BYTES = new Uint8Array(0);
const NO_ENTRIES: readonly Entry[] = [];
const NO_MESSAGES: readonly Message[] = [];

/**
 * The marker in a vote request's `context` for a campaign that the leader requested. It overrides leader stickiness.
 */
const CAMPAIGN_TRANSFER = "CampaignTransfer";
const CAMPAIGN_TRANSFER_BYTES = Uint8Array.from(CAMPAIGN_TRANSFER, (ch) => ch.charCodeAt(0));

/** A message whose unspecified fields are zero. */
export function message(
  fields: Partial<Message> & { readonly type: MessageType; readonly from: NodeId; readonly to: NodeId },
): Message {
  return {
    term: ZERO_TERM,
    logTerm: ZERO_TERM,
    index: ZERO_INDEX,
    entries: NO_ENTRIES,
    commit: ZERO_INDEX,
    vote: NO_NODE,
    reject: false,
    rejectHint: ZERO_INDEX,
    context: NO_BYTES,
    responses: NO_MESSAGES,
    snapshot: null,
    recovering: false,
    ...fields,
  };
}

/** The marker for a campaign that the leader asked for. */
export function campaignTransferContext(): Uint8Array {
  return CAMPAIGN_TRANSFER_BYTES.slice();
}

/** True when a vote request carries that marker. */
export function isCampaignTransfer(m: Message): boolean {
  const { context } = m;
  return (
    context.length === CAMPAIGN_TRANSFER_BYTES.length &&
    CAMPAIGN_TRANSFER_BYTES.every((byte, i) => byte === context[i])
  );
}

/** True for the two targets (and senders) that represent this member's own disk and state machine. */
function isLocalTarget(id: NodeId): boolean {
  return id === LOCAL_APPEND_THREAD || id === LOCAL_APPLY_THREAD;
}

const STORAGE_RESPONSES: ReadonlySet<MessageType> = new Set(["MsgStorageAppendResp", "MsgStorageApplyResp"]);
const STORAGE_REQUESTS: ReadonlySet<MessageType> = new Set(["MsgStorageAppend", "MsgStorageApply"]);
const RESPONSES: ReadonlySet<MessageType> = new Set([
  "MsgAppResp",
  "MsgVoteResp",
  "MsgPreVoteResp",
  "MsgHeartbeatResp",
  "MsgReadIndexResp",
]);
/** True for responses, which only a known peer may send. */
export function isResponse(type: MessageType): boolean {
  return RESPONSES.has(type);
}

/** What a member sends to itself: promises that wait for a write, and requests of the caller. */
const TO_SELF: ReadonlySet<MessageType> = new Set([
  "MsgAppResp",
  "MsgVoteResp",
  "MsgPreVoteResp",
  "MsgProp",
  "MsgReadIndex",
  "MsgTransferLeader",
  "MsgForgetLeader",
]);

/** True for types that may come from the member itself. */
export function isToSelf(type: MessageType): boolean {
  return TO_SELF.has(type);
}

/**
 * True for a storage message that does not come from this member's own storage (storage requests are never addressed to
 * Raft).
 */
export function isStrayStorageMessage(m: Message): boolean {
  if (STORAGE_REQUESTS.has(m.type)) return true;
  return STORAGE_RESPONSES.has(m.type) !== isLocalTarget(m.from);
}
