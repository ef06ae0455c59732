/**
 * What a well-formed command looks like, field by field: the guard in front of `apply`.
 *
 * Only shapes: whether a well-formed command makes sense is decided by the compare-and-set in apply-*.ts.
 */

import { INVITATION_STAGES, TOKEN_ROLES } from "../access.js";
import { AGENT_FAULT_CODES, type AgentFault } from "../agents/agent-faults.js";
import type { FailsafeMember, MembershipVersion } from "../agents/failsafe.js";
import type { LeavingGroup } from "../agents/leave.js";
import { REFUSAL_CODE_LIST } from "../code.js";
import type { ConfigChange } from "../config-change.js";
import type { DataLoss, Diverged, Follower } from "../database/data.js";
import type { Branch } from "../database/history.js";
import type { CredentialWarning } from "../notify.js";
import type { Evidence, Observation } from "../observation.js";
import type { SessionKey, StepKey, StepOutcome } from "../state.js";
import { PLAN_CAUSES } from "../state.js";
import { SERVICE_PARTS } from "../status/clients.js";
import type { MoveOutage, Wait } from "../status/move-outage.js";
import { FAULT_SCOPES, type Fault, type Preflight } from "../status/readiness.js";
import { STEP_ORDER } from "../step.js";
import type { Command, DecideCommand, Envelope } from "./command.js";
import { config, witness } from "./config-shape.js";
import {
  amount,
  count,
  flag,
  type LogPath,
  list,
  name,
  oneOf,
  optional,
  orNull,
  shape,
  since,
  text,
  type UnionFields,
  union,
  type Validator,
} from "./shape.js";

const evidence = shape<Evidence>({
  kind: oneOf(["ok", "definite", "ambiguous", "stall", "start"]),
  text,
  count,
  falseAlarm: orNull(amount),
  rttMs: orNull(amount),
  loss: orNull(amount),
  epoch: since(11, optional(count)),
});

const stepName: Validator = oneOf(STEP_ORDER);
const stepKey = shape<StepKey>({ group: text, epoch: count, step: stepName, attempt: count });

const outcome = shape<StepOutcome>({
  kind: oneOf(["done", "failed", "unknown"]),
  code: text,
  message: text,
  retriable: flag,
  detail: text,
  reached: optional(oneOf(["announced", "observed"])),
});

const preflight = shape<Preflight>({
  group: text,
  checked: flag,
  epoch: count,
  faults: list(
    shape<Fault>({
      step: stepName,
      site: orNull(text),
      stops: oneOf(FAULT_SCOPES),
      stopsPlannedMove: optional(flag),
      isMisdirected: since(13, optional(flag)),
      target: since(16, optional(text)),
      code: text,
      message: text,
    }),
  ),
});

export const planKind = oneOf(["initial", "failover", "failback", "switchover", "rollback"]);

export const floor = shape<MembershipVersion>({ epoch: count, index: count });
export const failsafeMembers = list(
  shape<FailsafeMember>({ agent: text, token: count, address: optional(text) }),
);

export const lossEstimate = { behindBytes: orNull(count), unseenMs: orNull(amount) };
export const moveOutage = shape<MoveOutage>({
  upToMs: count,
  cacheMs: optional(count),
  ttlMs: since(16, optional(count)),
  waits: since(16, optional(list(shape<Wait>({ on: text, ms: count })))),
});
export const branches = list(shape<Branch>({ id: text, length: count, fingerprint: optional(text) }));

const decide = {
  group: text,
  epoch: count,
  plan: planKind,
  from: orNull(text),
  to: text,
  steps: list(stepName),
  reason: text,
  evidence: list(text),
  by: text,
  approves: optional(count),
  leavesDownSite: since(9, optional(flag)),
  isForShutdown: since(15, optional(flag)),
  cause: since(16, optional(oneOf(PLAN_CAUSES))),
  acceptsLoss: since(11, optional(flag)),
  hostsOff: since(10, optional(list(text))),
};

const refusalCode = oneOf(REFUSAL_CODE_LIST, {
  older_release: 1,
  no_identity: 3,
  not_allowed: 3,
  tls_required: 3,
  token_exists: 3,
  unknown_token: 3,
  config_changed: 5,
  config_conflict: 5,
  config_forbidden: 5,
  config_in_files: 5,
  trial_failed: 5,
});

/** Every command that this release can apply, with its fields. */
export const COMMAND_FIELDS: UnionFields<Command> = {
  configure: {
    config,
    hash: text,
    disks: optional(list(text)),
    change: since(5, optional(shape<ConfigChange>({ by: text, reason: text, text, summary: list(text) }))),
  },
  observe: {
    witness: text,
    abstaining: flag,
    observations: list(
      shape<Observation>({ target: text, opinion: oneOf(["up", "down", "unknown"]), evidence }),
    ),
    preflights: since(5, optional(list(preflight))),
  },
  stale: { witness: text },
  config_adopt: { source: oneOf(["files", "cluster"]), version: count, text, by: text, reason: text },
  records_begin: { group: text, epoch: count },
  records_finish: { group: text, epoch: count, outcome },
  decide,
  decide_together: { decisions: list(union<DecideCommand>({ decide })) },
  maintenance: { site: name, active: flag, by: text, reason: text },
  propose: {
    group: text,
    after: count,
    plan: planKind,
    from: orNull(text),
    to: text,
    reason: text,
    evidence: list(text),
  },
  withdraw: { group: text, proposal: count, reason: text },
  reject: { group: text, proposal: count, by: text, reason: text },
  abort: { group: text, epoch: count, by: text, reason: text },
  begin: { key: stepKey, leader: text },
  finish: { key: stepKey, outcome, next: flag },
  lease: { group: text, epoch: count, agents: list(text) },
  panel: { group: text, epoch: count, after: floor, members: orNull(failsafeMembers) },
  panel_end: { group: text, numbers: list(floor), isPoweredOff: optional(flag) },
  hosts_off: { agents: list(text), by: text },
  agent_faults: {
    group: text,
    faults: list(
      shape<AgentFault>({
        agent: text,
        code: oneOf(AGENT_FAULT_CODES),
        message: text,
        seen: optional(count),
      }),
    ),
  },
  agent_host: {
    agent: name,
    host: text,
    copies: list(text),
    machineIds: since(15, optional(list(text))),
    by: since(15, optional(text)),
  },
  retire: { group: text, epoch: count, configVersion: count, agents: list(text) },
  leave: { groups: list(shape<LeavingGroup>({ group: text, epoch: count })), off: list(text), by: text },
  left: { group: text, agent: text },
  leave_remark: { group: text, agent: text, text: orNull(text) },
  synced: {
    group: text,
    epoch: count,
    after: count,
    token: count,
    synced: list(text),
    branches: since(13, optional(branches)),
  },
  reached: {
    group: text,
    epoch: count,
    branches,
    durable: since(16, optional(branches)),
    activity: text,
    followers: list(shape<Follower>({ site: text, position: count })),
  },
  accept_restore: { group: text, epoch: count, branches, abandons: branches, by: text, detail: text },
  rejoin: { group: text, site: text, by: text, discard: optional(text), detail: optional(text) },
  grant: {
    group: text,
    epoch: count,
    site: text,
    loss: since(11, optional(shape<Pick<DataLoss, keyof typeof lossEstimate>>(lossEstimate))),
  },
  compared: {
    group: text,
    site: text,
    diverged: optional(
      shape<Diverged>({
        id: text,
        transactions: orNull(count),
        keptIn: text,
        isWaiting: flag,
        tables: since(16, optional(text)),
      }),
    ),
    isIntact: since(15, optional(flag)),
  },
  resumed: { group: text, site: text, id: text, bytes: count },
  restarted: { group: text, site: text, id: text, why: text, isRecovery: since(16, optional(flag)) },
  gap: {
    group: text,
    site: text,
    agent: text,
    incarnation: count,
    epoch: count,
    number: count,
    isEpochOver: flag,
    ageMs: count,
    forMs: count,
    cause: text,
    bound: optional(oneOf(["at least", "at most"])),
    isCovered: optional(flag),
  },
  close: {
    group: text,
    epoch: count,
    status: oneOf(["done", "failed", "rolled_back"]),
    reason: text,
    hold: orNull(text),
    because: since(6, optional(text)),
    gapMs: since(13, optional(count)),
    outage: since(15, optional(moveOutage)),
  },
  hold: { group: text, by: text, reason: text, forMs: since(11, optional(count)) },
  hold_timer: { group: text },
  resume: { group: text, by: text },
  note: {
    group: text,
    code: orNull(text),
    message: text,
    evidence: list(text),
    withheld: since(11, optional(shape<{ from: string; to: string }>({ from: text, to: text }))),
  },
  serving: { group: text, site: text, signs: text },
  readiness: { group: text, code: orNull(text), message: text },
  clients: {
    group: text,
    isServed: flag,
    witnesses: list(text),
    text,
    forMs: count,
    database: since(13, optional(text)),
    part: since(15, optional(oneOf(SERVICE_PARTS))),
  },
  noop: { data: text },
  member_add: { witness, replaces: orNull(count), node: count, by: text },
  member_promote: { node: count, by: text },
  member_remove: { node: count, by: text },
  member_bind: { node: count, disk: text },
  access_grant: {
    name: text,
    role: oneOf(TOKEN_ROLES, { heartbeat: 8 }),
    sha256: text,
    expiresWallMs: count,
    by: text,
  },
  access_revoke: { name: text, untilWallMs: count, by: text },
  access_invite: {
    id: text,
    name: text,
    stage: oneOf(INVITATION_STAGES),
    key: orNull(text),
    host: text,
    by: text,
  },
  notify_claim: { receiver: text, claims: count, by: text, incarnation: count, askedAtMonoMs: amount },
  notify_result: {
    receiver: text,
    index: count,
    attempt: count,
    error: orNull(text),
    retryAfterMs: since(11, optional(count)),
  },
  notify_warn: { warnings: list(shape<CredentialWarning>({ key: text, subject: text, text })) },
  upgrade: { version: count, nodes: list(count) },
  refuse: { code: refusalCode, message: text },
};

const command = union<Command>(COMMAND_FIELDS, {
  upgrade: 1,
  access_grant: 3,
  access_revoke: 3,
  access_invite: 11,
  readiness: 5,
  config_adopt: 5,
  records_begin: 5,
  records_finish: 5,
  notify_claim: 5,
  notify_result: 5,
  notify_warn: 5,
  decide_together: 6,
  maintenance: 6,
  panel: 10,
  panel_end: 10,
  hosts_off: 10,
  hold_timer: 11,
  serving: 11,
  clients: 11,
  synced: 11,
  rejoin: 11,
  agent_faults: 12,
  agent_host: 12,
  retire: 12,
  compared: 13,
  gap: 13,
  reached: 13,
  accept_restore: 13,
  leave: 14,
  left: 14,
  leave_remark: 15,
  resumed: 15,
  restarted: 15,
});

/** Everything that a log entry may hold. Paths within a command start with its kind, the others with `envelope`. */
export function entryPaths(): readonly LogPath[] {
  return (envelope.paths?.("envelope") ?? []).map((one) => ({
    ...one,
    path: one.path.replace("envelope.command:", ""),
  }));
}

const ordinal: Validator = (value, path) =>
  value === 0 ? `${path} is 0, and the first one is 1` : count(value, path);
const session = shape<SessionKey>({ id: name, sequence: ordinal });

export const wallMs: Validator = (value, path) =>
  typeof value === "number" && Number.isFinite(value) ? null : `${path} is not a time`;

const envelope = shape<Envelope>({
  atMs: count,
  wallMs,
  leader: text,
  request: orNull(text),
  session: optional(session),
  command,
});

/** Null when the envelope and its command are well formed, else one line that names the first wrong field. */
export function envelopeError(value: unknown): string | null {
  return envelope(value, "envelope");
}
