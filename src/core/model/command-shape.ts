/**
 * What a well-formed command looks like, field by field: the guard in front of `apply`.
 *
 * Only shapes: whether a well-formed command makes sense is the compare-and-set in apply-*.ts, and whether a
 * document is wise is `config check`'s. A document is checked whole, because the whole core reads the replicated
 * one without asking.
 */

import { type TlsConfig, TOKEN_ROLES } from "./access.js";
import { REFUSAL_CODE_LIST } from "./code.js";
import type { Command, DecideCommand, Envelope } from "./command.js";
import type {
  AnnounceConfig,
  ClusterConfig,
  CombinedProbe,
  DnsRecordSet,
  EmbeddedDnsConfig,
  EmbeddedZoneConfig,
  ExecHook,
  FenceConfig,
  GroupConfig,
  GroupSite,
  HttpProbe,
  ProbeSpec,
  ProbeTls,
  SingleProbe,
  SiteConfig,
  TargetConfig,
  Timings,
  VerifyConfig,
  VerifyProbe,
  WitnessConfig,
} from "./config.js";
import { QUESTION_TYPES } from "./config.js";
import type { ConfigChange } from "./config-change.js";
import {
  type Channel,
  type CredentialWarning,
  MAIL_SECURITIES,
  type MailChannel,
  NOTIFY_EVENTS,
  type ReceiverConfig,
  WEBHOOK_FORMATS,
} from "./notify.js";
import type { Evidence, Observation } from "./observation.js";
import { FAULT_SCOPES, type Fault, type Preflight } from "./readiness.js";
import type { HaproxyRoute, Route53Route, RouteConfig, SecretRef, TsigKeyRef } from "./route.js";
import {
  amount,
  type Check,
  count,
  finite,
  flag,
  integer,
  list,
  name,
  oneOf,
  optional,
  orNull,
  pair,
  positive,
  scalar,
  shape,
  text,
  union,
} from "./shape.js";
import type { SessionKey, StepKey, StepOutcome } from "./state.js";
import type { RetryConfig, StepConfig, StepsConfig } from "./step.js";
import { STEP_ORDER } from "./step.js";

const hook = shape<ExecHook>({ command: list(text), rehearse: optional(list(text)), timeoutMs: amount });

const recordSet = shape<DnsRecordSet>({
  name: text,
  type: oneOf("A", "AAAA", "CNAME", "TXT"),
  values: list(text),
  isWildcard: optional(flag),
  isAbsent: optional(flag),
});

const probeTls = shape<ProbeTls>({ verify: flag, caFile: orNull(text), serverName: orNull(text) });

const netProbe = {
  tcp: { host: text, port: count, send: optional(text), expect: optional(text), tls: optional(probeTls) },
  http: {
    url: text,
    method: text,
    headers: list(pair(text)),
    expectStatus: list(pair(count)),
    expectBody: orNull(
      union<NonNullable<HttpProbe["expectBody"]>>({
        contains: { text },
        matches: { pattern: text },
        json: { path: text, equals: scalar },
      }),
    ),
    tls: probeTls,
  },
};

const monitor = { url: text, headers: list(pair(text)), tls: probeTls };

const singleProbe = {
  ...netProbe,
  exec: { command: list(text), expectExit: count, alsoExpectExit: optional(list(count)) },
  grpc: { host: text, port: count, service: text, tls: orNull(probeTls) },
  dns: { host: text, port: count, name: text, type: oneOf(...QUESTION_TYPES), expect: list(text) },
  icmp: { host: text },
  prometheus: { ...monitor, query: text, above: orNull(finite), below: orNull(finite), forMs: amount },
  alertmanager: { ...monitor, alert: text, labels: list(pair(text)) },
};

const probe = union<ProbeSpec>({
  ...singleProbe,
  heartbeat: { name: text },
  combined: {
    listedAs: oneOf("any", "all", "of"),
    atLeast: positive,
    parts: list(
      shape<CombinedProbe["parts"][number]>({ probe: union<SingleProbe>(singleProbe), weight: positive }),
    ),
  },
});

const target = shape<TargetConfig>({
  id: name,
  required: flag,
  forPromotion: optional(flag),
  passesAt: optional(oneOf("primary")),
  weight: optional(positive),
  probe,
  intervalMs: amount,
  timeoutMs: amount,
  fall: count,
  confirmMs: optional(amount),
  rise: count,
  falseAlarm: amount,
});

const secret = union<SecretRef>({ file: { path: text }, env: { name: text } });

const tsigKey = shape<TsigKeyRef>({
  name: text,
  algorithm: oneOf("hmac-sha256", "hmac-sha512"),
  secret,
});

const concurrency = optional(positive);
const drain = orNull(shape<NonNullable<HaproxyRoute["drain"]>>({ timeoutMs: amount, sessions: count }));

const route = union<RouteConfig>({
  rfc2136: {
    zone: text,
    servers: list(text),
    key: orNull(tsigKey),
    ttlSeconds: count,
    timeoutMs: amount,
    concurrency,
  },
  embedded: { zone: text },
  haproxy: {
    sockets: list(text),
    backend: text,
    servers: list(shape<HaproxyRoute["servers"][number]>({ site: name, names: list(text) })),
    drain,
    timeoutMs: amount,
    concurrency,
  },
  balancer: { agents: list(name), drain, timeoutMs: amount, concurrency },
  powerdns: {
    zone: text,
    url: text,
    secret,
    caFile: optional(text),
    ttlSeconds: count,
    timeoutMs: amount,
    concurrency,
  },
  cloudflare: {
    zone: text,
    url: text,
    zoneId: text,
    secret,
    proxied: flag,
    ttlSeconds: count,
    timeoutMs: amount,
    concurrency,
  },
  route53: {
    zone: text,
    hostedZoneId: text,
    key: orNull(shape<NonNullable<Route53Route["key"]>>({ id: text, secret })),
    url: orNull(text),
    ttlSeconds: count,
    timeoutMs: amount,
    concurrency,
  },
  webhook: { url: text, secret: orNull(secret), caFile: optional(text), timeoutMs: amount, concurrency },
  exec: { command: list(text), rehearse: optional(list(text)), timeoutMs: amount, concurrency },
});

const retry = shape<RetryConfig>({ limit: count, backoffMs: amount, backoffMaxMs: amount });
const step = optional(
  shape<StepConfig>({
    deadlineMs: orNull(amount),
    retry: orNull(retry),
    onFailure: orNull(oneOf("retry", "skip", "rollback", "next", "wait")),
  }),
);

const group = shape<GroupConfig>({
  id: name,
  mode: oneOf("automatic", "approve", "hold"),
  approveWithinMs: amount,
  priority: optional(integer),
  after: optional(list(name)),
  with: optional(list(name)),
  sites: list(
    shape<GroupSite>({
      site: name,
      agents: optional(list(name)),
      anyAgent: optional(flag),
      targets: list(target),
      records: list(recordSet),
    }),
  ),
  stabilityMs: amount,
  holdDownMs: amount,
  budget: optional(shape<NonNullable<GroupConfig["budget"]>>({ switches: count, withinMs: amount })),
  failback: union<GroupConfig["failback"]>({
    manual: {},
    automatic: { afterMs: amount, within: optional(list(text)) },
  }),
  fence: union<FenceConfig>({
    none: {},
    exec: { hook },
    agent: { drainMs: orNull(amount), promoteMs: orNull(amount) },
  }),
  drain: orNull(hook),
  promote: orNull(hook),
  route: list(route),
  adoptRecords: optional(flag),
  verify: shape<VerifyConfig>({
    servers: list(text),
    resolvers: list(text),
    timeoutMs: amount,
    probe: optional(union<VerifyProbe>(netProbe)),
  }),
  announce: list(
    union<AnnounceConfig>({
      webhook: { url: text, caFile: optional(text), timeoutMs: amount, failures: optional(flag) },
      exec: { hook, failures: optional(flag) },
    }),
  ),
  retry,
  steps: optional(
    shape<StepsConfig>({
      precheck: step,
      drain: step,
      fence: step,
      promote: step,
      route: step,
      verify: step,
      announce: step,
    }),
  ),
  onFailure: oneOf("next", "wait"),
});

const dns = shape<EmbeddedDnsConfig>({
  maxStalenessMs: amount,
  staleness: oneOf("stale", "servfail"),
  zones: list(
    shape<EmbeddedZoneConfig>({
      name: text,
      nameServers: list(text),
      contact: text,
      ttlSeconds: count,
      negativeTtlSeconds: count,
      records: list(recordSet),
    }),
  ),
});

const witness = shape<WitnessConfig>({
  id: name,
  site: orNull(name),
  peers: list(text),
  admin: text,
  dns: orNull(text),
  metrics: optional(text),
  dashboard: optional(text),
});

const receiver = shape<ReceiverConfig>({
  id: name,
  channel: union<Channel>({
    webhook: {
      format: oneOf(...WEBHOOK_FORMATS),
      url: orNull(text),
      secret: orNull(secret),
      chat: orNull(text),
      caFile: orNull(text),
    },
    mail: {
      host: text,
      port: count,
      security: oneOf(...MAIL_SECURITIES),
      from: text,
      to: list(text),
      login: orNull(shape<NonNullable<MailChannel["login"]>>({ user: text, secret })),
      caFile: orNull(text),
    },
    exec: { command: list(text) },
  }),
  events: list(oneOf(...NOTIFY_EVENTS)),
  groups: list(text),
  timeoutMs: amount,
  gatherMs: amount,
  flapWindowMs: amount,
});

const config = shape<ClusterConfig>({
  cluster: text,
  version: count,
  witnesses: list(witness),
  sites: list(shape<SiteConfig>({ id: name })),
  leaders: optional(list(name)),
  groups: list(group),
  timings: shape<Timings>({
    profile: oneOf("wan", "fast"),
    tickMs: amount,
    heartbeatMs: amount,
    electionMinMs: amount,
    electionMaxMs: amount,
    viewIntervalMs: amount,
    viewTimeoutMs: amount,
    leaseMs: optional(amount),
    renewEveryMs: optional(amount),
    maxClockDrift: optional(amount),
  }),
  dns: orNull(dns),
  notify: optional(list(receiver)),
  tls: optional(
    shape<TlsConfig>({
      mode: oneOf("require", "prefer"),
      directory: text,
      expired: oneOf("accept", "refuse"),
      metrics: oneOf("login", "open"),
    }),
  ),
});

const evidence = shape<Evidence>({
  kind: oneOf("ok", "definite", "ambiguous", "stall", "start"),
  text,
  count,
  falseAlarm: orNull(amount),
  rttMs: orNull(amount),
  loss: orNull(amount),
});

const stepName: Check = oneOf(...STEP_ORDER);
const stepKey = shape<StepKey>({ group: text, epoch: count, step: stepName, attempt: count });

const outcome = shape<StepOutcome>({
  kind: oneOf("done", "failed", "unknown"),
  code: text,
  message: text,
  retriable: flag,
  detail: text,
  reached: optional(oneOf("announced", "observed")),
});

const preflight = shape<Preflight>({
  group: text,
  checked: flag,
  epoch: count,
  faults: list(
    shape<Fault>({
      step: stepName,
      site: orNull(text),
      stops: oneOf(...FAULT_SCOPES),
      stopsPlannedMove: optional(flag),
      code: text,
      message: text,
    }),
  ),
});

export const planKind = oneOf("initial", "failover", "failback", "switchover", "rollback");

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
  leavesDownSite: optional(flag),
};

const command = union<Command>({
  configure: {
    config,
    hash: text,
    disks: optional(list(text)),
    change: optional(shape<ConfigChange>({ by: text, reason: text, text, summary: list(text) })),
  },
  observe: {
    witness: text,
    abstaining: flag,
    observations: list(
      shape<Observation>({ target: text, opinion: oneOf("up", "down", "unknown"), evidence }),
    ),
    preflights: optional(list(preflight)),
  },
  stale: { witness: text },
  config_adopt: { source: oneOf("files", "cluster"), version: count, text, by: text, reason: text },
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
  grant: { group: text, epoch: count, site: text },
  close: {
    group: text,
    epoch: count,
    status: oneOf("done", "failed", "rolled_back"),
    reason: text,
    hold: orNull(text),
    because: optional(text),
  },
  hold: { group: text, by: text, reason: text },
  resume: { group: text, by: text },
  note: { group: text, code: orNull(text), message: text, evidence: list(text) },
  readiness: { group: text, code: orNull(text), message: text },
  noop: { data: text },
  member_add: { witness, replaces: orNull(count), node: count, by: text },
  member_promote: { node: count, by: text },
  member_remove: { node: count, by: text },
  member_bind: { node: count, disk: text },
  access_grant: { name: text, role: oneOf(...TOKEN_ROLES), sha256: text, expiresWallMs: count, by: text },
  access_revoke: { name: text, untilWallMs: count, by: text },
  notify_claim: { receiver: text, claims: count, by: text, incarnation: count, askedAtMonoMs: amount },
  notify_result: { receiver: text, index: count, attempt: count, error: orNull(text) },
  notify_warn: { warnings: list(shape<CredentialWarning>({ key: text, subject: text, text })) },
  upgrade: { version: count, nodes: list(count) },
  refuse: { code: oneOf(...REFUSAL_CODE_LIST), message: text },
});

/** All that a log entry may hold: each path as log-version.ts writes it, and after a field's path its type. */
export function entryPaths(): readonly string[] {
  return (envelope.words?.("envelope") ?? []).map((word) => word.replace("envelope.command:", ""));
}

/** The paths within commands, without their types. */
export function commandPaths(): readonly string[] {
  return entryPaths().flatMap((word) => (word.startsWith("envelope.") ? [] : word.split(" ", 1)));
}

/** Null when the value is a well-formed configuration, else one line that names the first wrong field. */
export function configFlaw(value: unknown): string | null {
  return config(value, "config");
}

const ordinal: Check = (value, path) =>
  value === 0 ? `${path} is 0, and the first one is 1` : count(value, path);
const session = shape<SessionKey>({ id: name, sequence: ordinal });

export const wallMs: Check = (value, path) =>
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
export function envelopeFlaw(value: unknown): string | null {
  return envelope(value, "envelope");
}
