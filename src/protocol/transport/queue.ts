/**
 * Messages waiting for room on a connection: two bounded lanes per peer, urgent and bulk.
 *
 * The queue drops messages rather than growing, because Raft resends what still matters and a stale backlog only delays
 * new messages. In the urgent lane, a message supersedes an older one with the same key (a heartbeat, an
 * acknowledgement, a view). A full lane drops its oldest message. A message that has waited longer than `staleMs` is
 * dropped when it reaches the front.
 */
import type { PeerMessage } from "../../core/witness/contract.js";
import type { FrameBody } from "./wire/frame.js";

/**
 * How often similar messages are sent: a heartbeat or its response; steady replication traffic; or a single message
 * with nothing similar following soon.
 */
export type Traffic = "heartbeat" | "steady" | "single";

/** One encoded message on its way out. */
export interface Outgoing {
  readonly seq: number;
  readonly bytes: Buffer;
  readonly urgent: boolean;
  readonly traffic: Traffic;
  /** A newer message with this key supersedes it; null: it is never superseded. */
  readonly key: string | null;
  /** When it was queued, on the monotonic clock. */
  readonly madeMs: number;
}

export interface QueueLimits {
  readonly urgentMessages: number;
  readonly bulkMessages: number;
  /** Per lane. */
  readonly bytes: number;
  readonly staleMs: number;
}

/** Monotonic counters. */
export interface QueueDrops {
  superseded: number;
  overflow: number;
  stale: number;
}

/** Bounded queue of one peer. Invariant: no lane holds more messages or bytes than its limits. */
export class PeerQueue {
  readonly drops: QueueDrops = { superseded: 0, overflow: 0, stale: 0 };
  readonly #limits: QueueLimits;
  readonly #lanes = { urgent: new Lane(), bulk: new Lane() };

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get messages(): number {
    return this.#lanes.urgent.items.length + this.#lanes.bulk.items.length;
  }

  get bytes(): number {
    return this.#lanes.urgent.bytes + this.#lanes.bulk.bytes;
  }

  push(item: Outgoing): void {
    const lane = item.urgent ? this.#lanes.urgent : this.#lanes.bulk;
    const limit = item.urgent ? this.#limits.urgentMessages : this.#limits.bulkMessages;
    if (item.key !== null) {
      const older = lane.items.findIndex((waiting) => waiting.key === item.key);
      if (older >= 0) {
        lane.remove(older);
        this.drops.superseded += 1;
      }
    }
    lane.add(item);
    this.#trim(lane, limit);
  }

  /** Returns a dequeued message to the front, if there is room. */
  putBack(item: Outgoing): void {
    const lane = item.urgent ? this.#lanes.urgent : this.#lanes.bulk;
    const limit = item.urgent ? this.#limits.urgentMessages : this.#limits.bulkMessages;
    lane.addFirst(item);
    this.#trim(lane, limit);
  }

  #trim(lane: Lane, limit: number): void {
    while (lane.items.length > limit || lane.bytes > this.#limits.bytes) {
      lane.remove(0);
      this.drops.overflow += 1;
    }
  }

  /** The next message of a lane, without removing it. First drops messages that are stale at `nowMs`. */
  peek(kind: "urgent" | "bulk", nowMs: number): Outgoing | undefined {
    const lane = this.#lanes[kind];
    for (let first = lane.items[0]; first !== undefined; first = lane.items[0]) {
      if (nowMs - first.madeMs <= this.#limits.staleMs) return first;
      lane.remove(0);
      this.drops.stale += 1;
    }
    return undefined;
  }

  /** Removes the message that `peek` returned. */
  take(kind: "urgent" | "bulk"): void {
    this.#lanes[kind].remove(0);
  }
}

class Lane {
  readonly items: Outgoing[] = [];
  bytes = 0;

  add(item: Outgoing): void {
    this.items.push(item);
    this.bytes += item.bytes.length;
  }

  addFirst(item: Outgoing): void {
    this.items.unshift(item);
    this.bytes += item.bytes.length;
  }

  remove(at: number): void {
    const [gone] = this.items.splice(at, 1);
    this.bytes -= gone?.bytes.length ?? 0;
  }
}

/** See `Traffic`. */
export function trafficOf(body: FrameBody): Traffic {
  if (body.kind !== "message" || body.message.kind !== "raft") return "single";
  switch (body.message.message.type) {
    case "MsgHeartbeat":
    case "MsgHeartbeatResp":
      return "heartbeat";
    case "MsgApp":
    case "MsgAppResp":
      return "steady";
    default:
      return "single";
  }
}

/**
 * The key under which a newer message supersedes an older one, or null. Messages with a ReadIndex context get different
 * keys from those without, and rejections from acknowledgements, because neither implies the other.
 */
export function supersedingKey(message: PeerMessage): string | null {
  if (message.kind === "view") return `view of ${message.view.witness}`;
  if (message.kind === "refused") return message.kind;
  if (message.kind !== "raft") return null;
  const { type, context, reject, entries } = message.message;
  const mark = `${type} ${context.length > 0 ? "marked" : "plain"} ${reject ? "reject" : "accept"}`;
  switch (type) {
    case "MsgHeartbeat":
    case "MsgHeartbeatResp":
    case "MsgAppResp":
    case "MsgVote":
    case "MsgVoteResp":
    case "MsgPreVote":
    case "MsgPreVoteResp":
      return mark;
    case "MsgApp":
      return entries.length === 0 ? mark : null;
    default:
      return null;
  }
}
