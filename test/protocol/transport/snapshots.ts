/** What tests of snapshots share: states of any size, and the messages that carry them. */
import { crc32c } from "../../../src/core/base/crc32c.js";
import { logIndex, nodeId, term, witnessId } from "../../../src/core/base/ids.js";
import { encodeState } from "../../../src/core/model/log/snapshot.js";
import { type AuditRecord, EMPTY_STATE, type State } from "../../../src/core/model/state.js";
import type { PeerMessage } from "../../../src/core/witness/contract.js";
import { type OfferMessage, offerMessage } from "../../../src/protocol/transport/wire/snapshot.js";
import { raftMessage } from "./helpers.js";

/** A state at `index` with so many audit records, each of about so many bytes. */
export function stateOf(index: number, records: number, recordBytes: number): State {
  const history = Array.from(
    { length: records },
    (_, at): AuditRecord => ({
      index: logIndex(index),
      seq: at,
      term: term(1),
      atMs: at,
      wallMs: at,
      leader: witnessId("w1"),
      kind: "note",
      group: null,
      epoch: null,
      step: null,
      message: `record ${at} of the state at ${index}`,
      detail: [String.fromCharCode(97 + (at % 26)).repeat(recordBytes)],
    }),
  );
  return { ...EMPTY_STATE, appliedIndex: logIndex(index), appliedTerm: term(1), history };
}

/** The MsgSnap of a leader in `leaderTerm` that carries the state. */
export function snapMessage(state: State, leaderTerm = 1): OfferMessage {
  const confState = {
    voters: [nodeId(1), nodeId(2)],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  const snapshot = { index: state.appliedIndex, term: state.appliedTerm, confState, data: state };
  return offerMessage(raftMessage("MsgSnap", 1, 2, { term: term(leaderTerm), snapshot }));
}

/** The same as a peer's message. */
export function snap(state: State, leaderTerm = 1): PeerMessage {
  return { kind: "raft", message: snapMessage(state, leaderTerm) };
}

/** The state of a message that carries one, or null. */
export function stateIn(message: PeerMessage): State | null {
  return message.kind === "raft" ? ((message.message.snapshot?.data ?? null) as State | null) : null;
}

/** Length and checksum of the encoding, by which two states are told apart. */
export function fingerprint(state: State): { bytes: number; checksum: number } {
  let bytes = 0;
  let checksum = 0;
  for (const part of encodeState(state)) {
    bytes += part.length;
    checksum = crc32c(part, checksum);
  }
  return { bytes, checksum };
}
