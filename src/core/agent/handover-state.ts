/**
 * The state that an agent hands to its successor on a planned restart, so that the two act as one without a leader.
 *
 * The state may count only once, and only if no other process has run in between. The host ensures that by tying it to
 * the state of the kernel's gate (docs/internals/protocol.md, F7).
 */
import type { LogIndex } from "../base/ids.js";
import type { AgentGroupReply } from "../model/agents/agent.js";
import type { MembershipVersion } from "../model/agents/failsafe.js";
import type { Gap } from "../model/agents/gap.js";
import type { LeaseTerms } from "../model/agents/lease.js";
import {
  type DataReply,
  type DataSource,
  NOTHING_EXPECTED,
  type RejoinRequest,
} from "../model/database/data.js";
import { failsafeMembers, floor } from "../model/log/command-shape.js";
import { amount, count, flag, list, optional, orNull, shape, text } from "../model/log/shape.js";

export interface HandoverState {
  /** The newest state that a reply was based on. */
  readonly heardIndex: LogIndex;
  readonly terms: LeaseTerms;
  readonly groups: readonly GroupHandover[];
  /** The clock of the groups' `gaps`; absent if there are none. */
  readonly clockMs?: number;
}

export interface GroupHandover {
  readonly group: string;
  /** The leader's last reply; null: there was none. Its grant and orders were meant for the old process only. */
  readonly reply: SavedReply | null;
  readonly promises: PromisesHandover;
  readonly gaps?: GapsHandover;
}

type BegunGap = Pick<Gap, "epoch" | "atMs" | "cause" | "isFromStart">;

export interface GapsHandover {
  readonly current: BegunGap | null;
  /** They have ended, but are not known to be in the log. */
  readonly waiting: readonly Gap[];
}

export type SavedReply = Omit<
  AgentGroupReply,
  "renewed" | "recordedGaps" | "requestsMs" | "isMoving" | "orders" | "leave"
>;

export interface PromisesHandover {
  readonly token: number | null;
  /** The membership version (`floor` is the stored name). */
  readonly floor: MembershipVersion;
  /** A leader has granted a lease to this process, or to one that handed over to it. */
  readonly isConfirmed: boolean;
  /** Time since the last such grant, for display. Unit: ms. */
  readonly sinceGrantMs: number;
}

/** Drops database positions, which would go out of date in the handover state, and the peers, which are on disk. */
export function forHandover({ peers: _peers, ...reply }: SavedReply): SavedReply {
  if (reply.data === undefined) return reply;
  const { reading: _, expected: _expected, shuttingDown: _sites, ...data } = reply.data;
  return { ...reply, data };
}

/** A database that is not running then waits for a leader to say what it must contain. */
export function fromHandover({ data, ...reply }: SavedReply): AgentGroupReply {
  const expected = { ...NOTHING_EXPECTED, isPending: true };
  return { ...reply, renewed: null, orders: [], ...(data && { data: { ...data, expected } }) };
}

const data = shape<Omit<DataReply, "reading" | "expected" | "shuttingDown">>({
  isSynchronous: flag,
  isStrict: optional(flag),
  isLeaving: flag,
  isOnHold: flag,
  source: optional(
    shape<DataSource>({
      site: text,
      epoch: count,
      synced: list(text),
      covers: optional(list(text)),
      token: count,
    }),
  ),
  rejoin: optional(shape<RejoinRequest>({ site: text, index: count, discard: optional(text) })),
});

const begunGap = { epoch: count, atMs: count, cause: text, isFromStart: flag };
const gaps = shape<GapsHandover>({
  current: orNull(shape<BegunGap>(begunGap)),
  waiting: list(
    shape<Gap>({ ...begunGap, incarnation: count, number: count, forMs: count, isEpochOver: flag }),
  ),
});

const note = shape<HandoverState>({
  clockMs: optional(count),
  heardIndex: count,
  terms: shape<LeaseTerms>({ leaseMs: amount, renewEveryMs: amount, maxClockDrift: amount }),
  groups: list(
    shape<GroupHandover>({
      group: text,
      reply: orNull(
        shape<Omit<SavedReply, "peers">>({
          group: text,
          held: orNull(count),
          over: count,
          serve: flag,
          coming: orNull(count),
          primary: orNull(text),
          floor: optional(floor),
          panel: optional(failsafeMembers),
          stopMs: optional(amount),
          data: optional(data),
          ungated: optional(flag),
          gated: optional(flag),
        }),
      ),
      gaps: optional(gaps),
      promises: shape<PromisesHandover>({
        token: orNull(count),
        floor,
        isConfirmed: flag,
        sinceGrantMs: amount,
      }),
    }),
  ),
});

export function isHandoverState(value: unknown): value is HandoverState {
  return note(value, "note") === null;
}
