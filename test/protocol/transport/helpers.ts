/** Small parts that the transport tests share: messages, and members that run on the fake clock. */

import { logIndex, NO_NODE, nodeId, term, witnessId } from "../../../src/core/base/ids.js";
import type { Entry, Message, MessageType } from "../../../src/core/raft/types.js";
import type { PeerAddress, PeerMessage } from "../../../src/core/witness/contract.js";
import {
  openTransport,
  type Transport,
  type TransportOptions,
} from "../../../src/protocol/transport/transport.js";
import { freePort } from "../../support/ports.js";
import { clock } from "./clock.js";
import { MemoryLog } from "./memory-log.js";

/** A reserved address at which nothing listens. */
export const NOWHERE = `127.0.0.1:${await freePort()}`;

/** A raft message between nodes with everything else at zero. */
export function raftMessage(
  type: MessageType,
  from: number,
  to: number,
  more: Partial<Message> = {},
): Message {
  return {
    type,
    from: nodeId(from),
    to: nodeId(to),
    term: term(1),
    logTerm: term(0),
    index: logIndex(0),
    entries: [],
    commit: logIndex(0),
    vote: NO_NODE,
    reject: false,
    rejectHint: logIndex(0),
    context: new Uint8Array(0),
    responses: [],
    snapshot: null,
    recovering: false,
    ...more,
  };
}

/** A heartbeat whose commit index tells it from others. */
export function heartbeat(from: number, to: number, commit: number): PeerMessage {
  return { kind: "raft", message: raftMessage("MsgHeartbeat", from, to, { commit: logIndex(commit) }) };
}

/** An append of one entry of so many bytes at `index`. */
export function append(from: number, to: number, index: number, bytes: number): PeerMessage {
  const entry: Entry = {
    term: term(1),
    index: logIndex(index),
    type: "EntryNormal",
    data: new Uint8Array(bytes).fill(index),
  };
  const more = { index: logIndex(index - 1), logTerm: term(1), entries: [entry] };
  return { kind: "raft", message: raftMessage("MsgApp", from, to, more) };
}

/** A message of which there are few: it goes over every connection. */
export function vote(from: number, to: number): PeerMessage {
  return { kind: "raft", message: raftMessage("MsgVote", from, to, {}) };
}

/** The number that `heartbeat` was given, or null. */
export function commitOf(message: PeerMessage): number | null {
  return message.kind === "raft" ? message.message.commit : null;
}

export interface Member {
  readonly transport: Transport;
  readonly got: { from: string; message: PeerMessage; disk: string }[];
  readonly log: MemoryLog;
}

/** The disk of member `w<number>`. */
export function diskOf(number: number): string {
  return `00000000-0000-4000-8000-${String(number).padStart(12, "0")}`;
}

/** Peers as the transport takes them. */
export function peersOf(peers: readonly (readonly [number, ...string[]])[]): PeerAddress[] {
  return peers.map(([peer, ...addresses]) => ({ witness: witnessId(`w${peer}`), addresses }));
}

/** Opens a member named `w<number>` that dials the given peers, `[number, address…]`. */
export async function member(
  number: number,
  peers: readonly (readonly [number, ...string[]])[],
  more: Partial<TransportOptions> = {},
): Promise<Member> {
  const got: Member["got"] = [];
  const log = new MemoryLog();
  const transport = await openTransport({
    cluster: "test",
    self: witnessId(`w${number}`),
    disk: diskOf(number),
    incarnation: 1000 + number,
    listen: ["127.0.0.1:0"],
    peers: peersOf(peers),
    heartbeatMs: 50,
    nowMs: clock.nowMs,
    onMessage: (from, message, disk) => got.push({ from, message, disk }),
    log,
    ...more,
  });
  return { transport, got, log };
}
