/**
 * Admin API types and their messages in proto/pointsman/v1/admin.proto: one table per message, for both directions.
 *
 * The compiler checks the tables against core/model, so a field added there but not here fails the build. A test
 * round-trips through the real proto file, which catches a field missing from it.
 */

import { type LogIndex, siteId, type Term, type WitnessId, witnessId } from "../../core/base/ids.js";
import type {
  AdminResponse,
  AgentHeard,
  Explanation,
  GroupReport,
  MovesReport,
  PolicyStatus,
  RuntimeReport,
  StatusReport,
  StatusSelection,
  WithheldMove,
} from "../../core/model/admin.js";
import type { ReportedPorts } from "../../core/model/agents/agent.js";
import type { GapSeries, GapTotals } from "../../core/model/agents/gap.js";
import type { HoldTimes } from "../../core/model/hold.js";
import type { Maintenance } from "../../core/model/maintenance.js";
import type { Move, MoveStep } from "../../core/model/move.js";
import type { Evidence, OwnProbe, SiteVerdict, TargetVerdict } from "../../core/model/observation.js";
import { NOTE_KINDS, type RecordFields } from "../../core/model/record.js";
import type { OutdatedRecords } from "../../core/model/records.js";
import type {
  AuditRecord,
  GroupState,
  Plan,
  Proposal,
  RecordedObservation,
  Routed,
  StepOutcome,
  StepRecord,
  Ticket,
  TicketLease,
  UngatedAgents,
  WitnessRecord,
} from "../../core/model/state.js";
import { PLAN_CAUSES } from "../../core/model/state.js";
import type { MoveOutage, Wait } from "../../core/model/status/move-outage.js";
import type { PublishedEvent } from "../../core/witness/contract.js";
import {
  branded,
  bytes,
  count,
  epochCount,
  flag,
  indexCount,
  keyed,
  list,
  type MessageCodec,
  message,
  millis,
  missingIfEmpty,
  nullable,
  only,
  optional,
  real,
  string,
  termCount,
} from "../protobuf/codec.js";
import { openEnum, openUnion } from "./open-sets.js";
import { accessReport, tlsReport } from "./wire-access.js";
import { dataLoss, dataReport } from "./wire-data.js";
import { leave } from "./wire-leave.js";
import { memberReport, membersReport } from "./wire-members.js";
import { receiverReports } from "./wire-notify.js";
import { planPreview } from "./wire-plan.js";
import { clientStatus, failsafeStatus, readiness } from "./wire-readiness.js";
import { takeoverReport } from "./wire-takeover.js";

const site = branded(siteId, string);
const witness = branded(witnessId, string);
const stepName = openEnum(
  ["precheck", "drain", "fence", "promote", "route", "verify", "announce"],
  "STEP_NAME",
);
const opinion = openEnum(["up", "down", "unknown"], "OPINION");

const evidence = message<Omit<Evidence, "epoch">>({
  kind: openEnum(["ok", "definite", "ambiguous", "stall", "start"], "EVIDENCE_KIND"),
  text: string,
  count,
  falseAlarm: nullable(real()),
  rttMs: nullable(real()),
  loss: nullable(real()),
});

export const recordedObservation: MessageCodec<Omit<RecordedObservation, "wasDown">> = message<
  Omit<RecordedObservation, "wasDown">
>({
  opinion,
  sinceMs: millis,
  sinceWallMs: millis,
  index: indexCount,
  evidence,
});

export const witnessRecord: MessageCodec<Omit<WitnessRecord, "preflights">> = message<
  Omit<WitnessRecord, "preflights">
>({
  witness,
  stale: flag,
  abstaining: flag,
  sinceMs: millis,
  observations: keyed("target", recordedObservation),
});

const ticket = message<Ticket>({
  status: openEnum(["none", "held", "revoked"], "TICKET_STATUS"),
  site: nullable(site),
  epoch: epochCount,
  grantedAtMs: millis,
  lease: optional(
    message<TicketLease>({ agents: list(string), leaseMs: millis, waitMs: millis, stopMs: optional(millis) }),
  ),
  unconfirmed: optional(flag),
  unpromoted: optional(flag),
  ungated: optional(message<UngatedAgents>({ agents: list(string) })),
  grantEpoch: optional(epochCount),
});

const stepOutcome = message<StepOutcome>({
  kind: openEnum(["done", "failed", "unknown"], "OUTCOME_KIND"),
  code: string,
  message: string,
  retriable: flag,
  detail: string,
  reached: optional(openEnum(["announced", "observed"], "REACHED")),
});

const stepStatus = openEnum(["pending", "begun", "done", "failed", "unknown", "skipped"], "STEP_STATUS");

const stepRecord = message<StepRecord>({
  step: stepName,
  status: stepStatus,
  attempt: count,
  begunAtMs: nullable(millis),
  finishedAtMs: nullable(millis),
  by: nullable(witness),
  outcome: nullable(stepOutcome),
});

const planKind = openEnum(["initial", "failover", "failback", "switchover", "rollback"], "PLAN_KIND");
const operatorDecision = message<NonNullable<Plan["aborted"]>>({ by: string, reason: string, atMs: millis });

const proposal = message<Proposal>({
  index: indexCount,
  plan: planKind,
  from: nullable(site),
  to: site,
  reason: string,
  evidence: list(string),
  proposedAtMs: millis,
  expiresAtMs: millis,
  rejected: nullable(operatorDecision),
});

const moveOutage = message<MoveOutage>({
  upToMs: millis,
  cacheMs: optional(millis),
  ttlMs: optional(millis),
  waits: missingIfEmpty(list(message<Wait>({ on: string, ms: millis }))),
});

const plan = message<
  Omit<Plan, "acceptsLoss" | "isOfLiveService" | "startedWallMs" | "leavesDownSite" | "isForShutdown">
>({
  group: string,
  epoch: epochCount,
  kind: planKind,
  from: nullable(site),
  to: site,
  reason: string,
  cause: optional(openEnum(PLAN_CAUSES, "PLAN_CAUSE")),
  evidence: list(string),
  by: string,
  status: openEnum(["running", "done", "failed", "rolled_back"], "PLAN_STATUS"),
  index: indexCount,
  startedAtMs: millis,
  endedAtMs: nullable(millis),
  endReason: nullable(string),
  cursor: count,
  steps: list(stepRecord),
  aborted: nullable(operatorDecision),
  loss: optional(dataLoss),
  gapMs: optional(millis),
  outage: optional(moveOutage),
});

const move = message<Move>({
  epoch: epochCount,
  kind: planKind,
  from: nullable(site),
  to: site,
  by: string,
  reason: string,
  status: openEnum(["done", "failed", "rolled_back"], "PLAN_STATUS"),
  endReason: nullable(string),
  startedAtMs: millis,
  endedAtMs: millis,
  startedWallMs: millis,
  endedWallMs: millis,
  coldStart: optional(flag),
  loss: optional(dataLoss),
  gapMs: optional(millis),
  outage: optional(moveOutage),
  steps: list(
    message<MoveStep>({
      step: stepName,
      status: stepStatus,
      attempt: count,
      begunAtMs: nullable(millis),
      finishedAtMs: nullable(millis),
      code: nullable(string),
    }),
  ),
});

const outdatedRecords = message<Omit<OutdatedRecords, "former">>({
  after: epochCount,
  epoch: optional(epochCount),
  problem: optional(message<NonNullable<OutdatedRecords["problem"]>>({ code: string, message: string })),
});

const gapSeries = message<GapSeries>({
  count,
  longestMs: millis,
  sinceMs: millis,
  untilMs: millis,
  site,
  cause: string,
  bound: optional(string),
});

const groupState = message<
  Omit<
    GroupState,
    | "source"
    | "reached"
    | "rejoins"
    | "formerSources"
    | "toldFindings"
    | "recordedRestarts"
    | "agentFaults"
    | "recordedGaps"
    | "formerTtl"
    | "automaticAtMs"
    | "newChecks"
    | "failedServices"
    | "moves"
    | "notReady"
    | "notServed"
    | "takeover"
    | "failsafe"
  >
>({
  id: string,
  ticket,
  mode: openEnum(["automatic", "approve", "hold", "observe"], "MODE"),
  observed: optional(message<Pick<NonNullable<GroupState["observed"]>, "site">>({ site: nullable(site) })),
  holdReason: nullable(string),
  hold: optional(message<Omit<HoldTimes, "remindedAtMs">>({ sinceMs: millis, untilMs: optional(millis) })),
  proposal: nullable(proposal),
  routed: nullable(
    message<Omit<Routed, "records">>({ site, epoch: epochCount, recordsEpoch: optional(epochCount) }),
  ),
  outdated: optional(outdatedRecords),
  lastEpoch: epochCount,
  plan: nullable(plan),
  lastSwitchAtMs: nullable(millis),
  failedSites: list(site),
  notedCode: nullable(string),
  leave: optional(leave),
  gaps: optional(message<GapTotals>({ count, totalMs: millis, recent: optional(gapSeries) })),
});

const targetVerdict = message<TargetVerdict>({
  target: string,
  required: flag,
  forPromotion: optional(flag),
  atPrimary: optional(flag),
  isIdle: optional(flag),
  isNew: optional(flag),
  weight: optional(count),
  verdict: opinion,
  up: list(witness),
  down: list(witness),
  unknown: list(witness),
  sinceMs: nullable(millis),
  failingForMs: optional(millis),
  reasons: list(message<TargetVerdict["reasons"][number]>({ witness, text: string })),
  answer: optional(string),
});

const siteVerdict = message<Omit<SiteVerdict, "plannedFault" | "emptied">>({
  site,
  verdict: opinion,
  sinceMs: nullable(millis),
  targets: list(targetVerdict),
  fault: optional(string),
});

const standing = message<PolicyStatus>({
  action: openEnum(["stay", "switch", "plan"], "STANDING_ACTION"),
  code: string,
  message: string,
  evidence: list(string),
  noteworthy: flag,
  withheld: optional(message<WithheldMove>({ to: string, needsFitData: flag })),
  awaited: optional(string),
  blockedBy: optional(string),
});

export const groupReport: MessageCodec<GroupReport> = message<GroupReport>({
  group: groupState,
  sites: list(siteVerdict),
  fence: openEnum(["none", "exec", "agent"], "FENCE"),
  standing,
  readiness,
  together: missingIfEmpty(list(string)),
  failsafe: optional(failsafeStatus),
  clients: optional(clientStatus),
  data: optional(dataReport),
  cacheMs: optional(millis),
  ownProbes: missingIfEmpty(list(message<OwnProbe>({ site, opinion, text: string }))),
});

const raftReport = message<StatusReport["raft"]>({
  term: termCount,
  leader: nullable(witness),
  role: openEnum(["leader", "follower", "candidate", "pre-candidate"], "RAFT_ROLE"),
  commit: indexCount,
  applied: indexCount,
  lastIndex: indexCount,
  recovering: flag,
  noVoice: nullable(string),
  outdated: optional(string),
  disk: message<StatusReport["raft"]["disk"]>({ stalledMs: nullable(millis) }),
  peers: list(
    message<StatusReport["raft"]["peers"][number]>({
      witness,
      match: indexCount,
      active: flag,
      state: string,
      slowMs: nullable(millis),
      silentMs: nullable(millis),
    }),
  ),
});

/** StatusReport. */
export const statusReport: MessageCodec<StatusReport> = message<StatusReport>({
  cluster: string,
  witness,
  raft: raftReport,
  leaderContactAgeMs: nullable(millis),
  clusterTimeMs: millis,
  configVersion: nullable(count),
  configDiffers: flag,
  configRefusal: nullable(string),
  witnesses: list(witnessRecord),
  members: list(memberReport),
  groups: list(groupReport),
  tls: optional(tlsReport),
  loneFile: optional(string),
  unheard: missingIfEmpty(list(string)),
  unstatedFences: missingIfEmpty(list(string)),
  runtimes: missingIfEmpty(
    list(message<RuntimeReport>({ name: string, node: string, nghttp2: optional(string) })),
  ),
  receivers: receiverReports,
  maintenance: missingIfEmpty(
    list(
      message<Maintenance>({
        site: branded(siteId, string),
        by: string,
        reason: string,
        sinceWallMs: millis,
        groups: list(string),
      }),
    ),
  ),
  selection: optional(
    message<StatusSelection>({ configured: count, matching: count, brief: flag, unknownSite: flag }),
  ),
  agents: list(
    message<AgentHeard>({
      agent: string,
      ageMs: millis,
      groups: list(
        message<Omit<AgentHeard["groups"][number], "whyAsynchronous">>({
          group: string,
          serving: nullable(epochCount),
          trouble: nullable(string),
          unit: optional(string),
          running: optional(flag),
          ungated: optional(flag),
          ports: optional(
            message<ReportedPorts>({
              named: list(string),
              assumed: list(string),
              open: list(string),
              allow: list(string),
            }),
          ),
        }),
      ),
    }),
  ),
});

/** AuditRecord. */
const auditRecord = message<AuditRecord>({
  index: indexCount,
  seq: count,
  term: termCount,
  atMs: millis,
  wallMs: millis,
  leader: witness,
  kind: openEnum(
    [
      "config",
      "observation",
      "witness",
      "decision",
      "step_begun",
      "step_finished",
      "grant",
      "plan_done",
      "plan_failed",
      "plan_rolled_back",
      "hold",
      "resume",
      "note",
      "member",
      "proposal",
      "abort",
      ...NOTE_KINDS,
    ],
    "AUDIT_KIND",
  ),
  group: nullable(string),
  epoch: nullable(epochCount),
  step: nullable(stepName),
  message: string,
  detail: list(string),
  fields: optional(
    message<RecordFields>({
      result: optional(string),
      code: optional(string),
      site: optional(string),
      from: optional(string),
      target: optional(string),
      witness: optional(string),
      node: optional(count),
      text: optional(string),
    }),
  ),
});

/** Explanation. */
export const explanation: MessageCodec<Explanation> = message<Explanation>({
  group: string,
  report: groupReport,
  recent: list(auditRecord),
  missing: list(string),
  asOfIndex: indexCount,
  configRefusal: nullable(string),
});

/** A committed write. */
export type AcceptedResponse = Omit<Extract<AdminResponse, { kind: "accepted" }>, "kind">;

/** Accepted. */
const accepted: MessageCodec<AcceptedResponse> = message<AcceptedResponse>({
  index: indexCount,
  epoch: nullable(epochCount),
  message: string,
});

/** Any response except a refusal, which is sent as the gRPC status. */
export type Answer = Exclude<AdminResponse, { kind: "refused" }>;

const answers: {
  readonly [Kind in Answer["kind"]]: MessageCodec<Omit<Extract<Answer, { kind: Kind }>, "kind">>;
} = {
  status: only("status", statusReport),
  explain: only("explanation", explanation),
  moves: only("report", message<MovesReport>({ group: string, moves: list(move), kept: flag })),
  members: only("report", membersReport),
  access: only("report", accessReport),
  takeover: only("report", takeoverReport),
  plan: only("preview", planPreview),
  accepted,
};

/** The codec for responses of that kind. */
export function answerCodec<Kind extends Answer["kind"]>(kind: Kind): MessageCodec<Answer> {
  const codec = answers[kind] as unknown as MessageCodec<Answer>;
  return { encode: codec.encode, decode: (wire) => ({ ...codec.decode(wire), kind }) as Answer };
}

/** A page of retained audit records, oldest first. */
export interface HistoryPage {
  readonly records: readonly AuditRecord[];
  /** More records match than were requested. */
  readonly more: boolean;
  /** Records before this page were dropped; the oldest kept one has this index. Null: nothing is missing. */
  readonly truncatedBeforeIndex: number | null;
}

/** HistoryResponse. */
export const historyPage: MessageCodec<HistoryPage> = message<HistoryPage>({
  records: list(auditRecord),
  more: flag,
  truncatedBeforeIndex: nullable(count),
});

/** The first message of a watch: where it starts, and whether any requested records were dropped. */
export interface WatchStarted {
  readonly kind: "started";
  readonly afterIndex: number;
  /** Null: all of `afterIndex` counts as seen. */
  readonly afterSeq: number | null;
  readonly truncatedBeforeIndex: number | null;
}

/** What a watch sends. */
export type WatchMessage = WatchStarted | PublishedEvent;

const watchStarted = message<Omit<WatchStarted, "kind">>({
  afterIndex: count,
  afterSeq: nullable(count),
  truncatedBeforeIndex: nullable(count),
});
const roleChanged = message<Omit<Extract<PublishedEvent, { kind: "role" }>, "kind">>({
  term: termCount,
  role: string,
  leader: nullable(witness),
});
const routedChanged = message<Omit<Extract<PublishedEvent, { kind: "routed" }>, "kind">>({
  group: string,
  site,
});
const warning = message<Omit<Extract<PublishedEvent, { kind: "warning" }>, "kind">>({
  code: string,
  message: string,
});

/** WatchEvent. */
export const watchMessage: MessageCodec<WatchMessage> = openUnion<WatchMessage>("event", {
  started: watchStarted,
  audit: only("record", auditRecord),
  role: roleChanged,
  routed: routedChanged,
  warning,
});

/** What a backup sends: one start, parts, one end. */
export type BackupChunk = BackupStart | BackupPart | BackupEnd;

export interface BackupStart {
  readonly kind: "start";
  readonly cluster: string;
  readonly witness: WitnessId;
  /** The last entry of the log that the state contains. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly wallMs: number;
}

interface BackupPart {
  readonly kind: "part";
  readonly data: Uint8Array;
  /** CRC-32C of `data`. */
  readonly crc: number;
}

interface BackupEnd {
  readonly kind: "end";
  readonly parts: number;
  /** Digest of the concatenated data of all parts. */
  readonly sha256: Uint8Array;
}

const backupStart = message<Omit<BackupStart, "kind">>({
  cluster: string,
  witness,
  index: indexCount,
  term: termCount,
  wallMs: millis,
});
const backupPart = message<Omit<BackupPart, "kind">>({ data: bytes(), crc: count });
const backupEnd = message<Omit<BackupEnd, "kind">>({ parts: count, sha256: bytes() });

/** BackupChunk. */
export const backupChunk: MessageCodec<BackupChunk> = openUnion<BackupChunk>("chunk", {
  start: backupStart,
  part: backupPart,
  end: backupEnd,
});
