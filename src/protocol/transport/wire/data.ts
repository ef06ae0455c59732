/** What agents and witnesses tell each other about a group's database. */
import {
  DATA_ROLES,
  type DataClaim,
  type DataReply,
  type DataSource,
  type DiskProblem,
  type Diverged,
  type Expected,
  type Follower,
  MEMBER_STATES,
  type RejoinRequest,
  type Restart,
  type SourceReading,
  type SyncRequest,
} from "../../../core/model/database/data.js";
import {
  BRANCHES_MAX,
  type Branch,
  type DataHistory,
  type SiteHistory,
} from "../../../core/model/database/history.js";
import type { MissingLog } from "../../../core/model/database/resumed.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { FAILSAFE_MEMBERS_MAX } from "../../../io/limits/peers.js";
import {
  count,
  epochCount,
  flag,
  indexCount,
  inline,
  list,
  type MessageCodec,
  message,
  missingIfEmpty,
  nullable,
  oneOf,
  optional,
  real,
} from "../../protobuf/codec.js";
import { incarnation, site, text } from "./text.js";

export const stepOutcome = message<Omit<StepOutcome, "reached">>({
  kind: oneOf(["done", "failed", "unknown"]),
  code: text,
  message: text,
  retriable: flag,
  detail: text,
});

const sites = list(site, FAILSAFE_MEMBERS_MAX);
const followers = list(message<Follower>({ site, position: count }), FAILSAFE_MEMBERS_MAX);
const elapsed = real(0, Number.MAX_SAFE_INTEGER);
const branches = list(
  message<Branch>({ id: text, length: count, fingerprint: optional(text) }),
  BRANCHES_MAX,
);
const history = message<Omit<DataHistory, "isRewritten" | "durable">>({
  branches,
  isCounted: optional(flag),
});

/** Impostors reach the witnesses as faults of the host. */
const facts = message<Omit<DataClaim["facts"], "impostors">>({
  role: oneOf(DATA_ROLES),
  timeline: text,
  position: count,
  history: optional(history),
  activity: optional(text),
  problem: optional(text),
  member: optional(oneOf(MEMBER_STATES)),
  whyAsynchronous: optional(text),
  isDurable: optional(flag),
  startsWritable: optional(flag),
  followers: missingIfEmpty(followers),
  waitsFor: missingIfEmpty(sites),
  holdsCommits: optional(flag),
  awaitsStandby: optional(flag),
  retainedBytes: optional(count),
  following: optional(site),
  applyMs: optional(elapsed),
  blockingReader: optional(text),
  progress: optional(text),
  disk: optional(message<DiskProblem>({ why: text, hasFailed: flag })),
  diverged: optional(
    message<Diverged>({
      id: text,
      transactions: nullable(count),
      keptIn: text,
      isWaiting: flag,
      tables: optional(text),
    }),
  ),
});

export const sourceReading: MessageCodec<SourceReading> = message<SourceReading>({
  epoch: epochCount,
  incarnation,
  seq: count,
  timeline: text,
  position: count,
  branches: missingIfEmpty(branches),
  durable: missingIfEmpty(branches),
  followers,
  ageMs: elapsed,
  unreadMs: elapsed,
});

export const dataClaim: MessageCodec<DataClaim> = message<DataClaim>({
  facts,
  unwritable: optional(
    message<NonNullable<DataClaim["unwritable"]>>({ why: text, isStorage: flag, forMs: count }),
  ),
  reading: optional(sourceReading),
  request: optional(message<SyncRequest>({ epoch: epochCount, after: count, token: count, synced: sites })),
  rejoinFailure: optional(text),
  behind: optional(message<NonNullable<DataClaim["behind"]>>({ epoch: epochCount, branches, why: text })),
  resumedWithout: optional(message<MissingLog>({ id: text, bytes: count })),
  restart: optional(message<Restart>({ id: text, why: text })),
  recovery: optional(message<Restart>({ id: text, why: text })),
  hasCrashed: optional(flag),
  knowsStrict: optional(flag),
  disputes: optional(flag),
  verified: optional(
    message<NonNullable<DataClaim["verified"]>>({ epoch: epochCount, outcome: inline(stepOutcome) }),
  ),
});

export const dataReply: MessageCodec<DataReply> = message<DataReply>({
  isSynchronous: flag,
  isStrict: optional(flag),
  isLeaving: flag,
  isOnHold: flag,
  source: optional(
    message<DataSource>({
      site,
      epoch: epochCount,
      synced: sites,
      covers: missingIfEmpty(sites),
      token: count,
    }),
  ),
  reading: optional(sourceReading),
  expected: optional(
    message<Expected>({
      reached: branches,
      durable: missingIfEmpty(branches),
      lossBytes: count,
      elsewhere: branches,
      doubt: optional(text),
      later: missingIfEmpty(list(message<SiteHistory>({ site, branches }), FAILSAFE_MEMBERS_MAX)),
      confirmed: followers,
      isPending: optional(flag),
      abandons: missingIfEmpty(branches),
    }),
  ),
  rejoin: optional(message<RejoinRequest>({ site, index: indexCount, discard: optional(text) })),
  shuttingDown: missingIfEmpty(sites),
});
