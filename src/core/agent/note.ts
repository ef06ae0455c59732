/**
 * What an agent's process hands to its successor on a planned restart, so that the two act as one without a leader.
 *
 * A note may count only once, and only if no other process has run in between. The host ensures that by tying it to the
 * state of the kernel's gate (docs/internals/protocol.md, F7).
 */
import type { LogIndex } from "../base/ids.js";
import type { AgentGroupReply } from "../model/agent.js";
import { floor, panelMembers } from "../model/command-shape.js";
import { type DataReply, type DataSource, NOTHING_EXPECTED, type RejoinRequest } from "../model/data.js";
import type { Floor } from "../model/failsafe.js";
import type { LeaseTerms } from "../model/lease.js";
import { amount, count, flag, list, optional, orNull, shape, text } from "../model/shape.js";

export interface HandoverNote {
  /** The newest state that a reply was based on. */
  readonly heardIndex: LogIndex;
  readonly terms: LeaseTerms;
  readonly groups: readonly GroupNote[];
}

export interface GroupNote {
  readonly group: string;
  /** The leader's last reply; null: there was none. Its grant and orders were meant for the old process only. */
  readonly reply: NotedReply | null;
  readonly promises: PromisesNote;
}

export type NotedReply = Omit<AgentGroupReply, "renewed" | "orders">;

export interface PromisesNote {
  readonly token: number | null;
  readonly floor: Floor;
  /** A leader has granted a lease to this process, or to one that handed over to it. */
  readonly isConfirmed: boolean;
  /** Time since the last such grant, for display. Unit: ms. */
  readonly sinceGrantMs: number;
}

/** Positions would go out of date in a note, and the peers are on disk. */
export function forNote({ peers: _peers, ...reply }: NotedReply): NotedReply {
  if (reply.data === undefined) return reply;
  const { reading: _, expected: _expected, ...data } = reply.data;
  return { ...reply, data };
}

/** A database that is not running then waits for a leader to say what it must contain. */
export function fromNote({ data, ...reply }: NotedReply): AgentGroupReply {
  const expected = { ...NOTHING_EXPECTED, isPending: true };
  return { ...reply, renewed: null, orders: [], ...(data && { data: { ...data, expected } }) };
}

const data = shape<Omit<DataReply, "reading" | "expected">>({
  isSynchronous: flag,
  isLeaving: flag,
  isOnHold: flag,
  source: optional(shape<DataSource>({ site: text, epoch: count, synced: list(text), token: count })),
  rejoin: optional(shape<RejoinRequest>({ site: text, index: count, discard: optional(text) })),
});

const note = shape<HandoverNote>({
  heardIndex: count,
  terms: shape<LeaseTerms>({ leaseMs: amount, renewEveryMs: amount, maxClockDrift: amount }),
  groups: list(
    shape<GroupNote>({
      group: text,
      reply: orNull(
        shape<Omit<NotedReply, "peers">>({
          group: text,
          held: orNull(count),
          over: count,
          serve: flag,
          coming: orNull(count),
          primary: orNull(text),
          floor: optional(floor),
          panel: optional(panelMembers),
          stopMs: optional(amount),
          data: optional(data),
          ungated: optional(flag),
          gated: optional(flag),
        }),
      ),
      promises: shape<PromisesNote>({ token: orNull(count), floor, isConfirmed: flag, sinceGrantMs: amount }),
    }),
  ),
});

/** Whether parsed JSON is a note. */
export function isHandoverNote(value: unknown): value is HandoverNote {
  return note(value, "note") === null;
}
