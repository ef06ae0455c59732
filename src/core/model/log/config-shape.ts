/** What a well-formed configuration looks like. It is checked whole, because the core reads it without checks. */
import { CHECK_SPECS, VERIFY_SPECS } from "../../../kinds/checks/specs.js";
import { NOTIFIER_SPECS } from "../../../kinds/notifiers/specs.js";
import type { ExecHook } from "../../../kinds/routes/spec.js";
import { ROUTE_SPECS } from "../../../kinds/routes/specs.js";
import type { Spec } from "../../../kinds/spec.js";
import type { TlsConfig } from "../access.js";
import type {
  AnnounceConfig,
  ClusterConfig,
  CombinedProbe,
  DnsRecordSet,
  EmbeddedDnsConfig,
  EmbeddedZoneConfig,
  FenceConfig,
  GroupConfig,
  GroupSite,
  HeartbeatProbe,
  SiteConfig,
  TargetConfig,
  Timings,
  VerifyConfig,
  WitnessConfig,
} from "../config.js";
import type { DataConfig } from "../database/data.js";
import { ALL_EVENTS, type ReceiverConfig } from "../notify.js";
import type { ClientCheck } from "../status/clients.js";
import type { RetryConfig, StepConfig, StepsConfig } from "../step.js";
import {
  amount,
  count,
  flag,
  integer,
  list,
  name,
  oneOf,
  optional,
  orNull,
  positive,
  shape,
  since,
  text,
  union,
  unionOfSpecs,
} from "./shape.js";

const hook = shape<ExecHook>({
  command: list(text),
  rehearse: since(5, optional(list(text))),
  timeoutMs: amount,
});

const recordSet = shape<DnsRecordSet>({
  name: text,
  type: oneOf(["A", "AAAA", "CNAME", "TXT"]),
  values: list(text),
  isWildcard: since(5, optional(flag)),
  isAbsent: since(5, optional(flag)),
});

const heartbeat: Spec<HeartbeatProbe> = { since: 8, fields: { name: text } };

const combined: Spec<CombinedProbe> = {
  since: 7,
  fields: {
    listedAs: oneOf(["any", "all", "of"]),
    atLeast: positive,
    parts: list(
      shape<CombinedProbe["parts"][number]>({ probe: unionOfSpecs(CHECK_SPECS), weight: positive }),
    ),
  },
};

const target = shape<TargetConfig>({
  id: name,
  required: flag,
  forPromotion: optional(flag),
  atPrimary: since(11, optional(flag)),
  passesAt: since(3, optional(oneOf(["primary"]))),
  weight: since(8, optional(positive)),
  probe: unionOfSpecs({ ...CHECK_SPECS, heartbeat, combined }),
  intervalMs: amount,
  timeoutMs: amount,
  lateMs: since(16, optional(amount)),
  fall: count,
  confirmMs: since(7, optional(amount)),
  rise: count,
  falseAlarm: amount,
});

const retry = shape<RetryConfig>({ limit: count, backoffMs: amount, backoffMaxMs: amount });
const step = optional(
  shape<StepConfig>({
    deadlineMs: orNull(amount),
    retry: orNull(retry),
    onFailure: orNull(oneOf(["retry", "skip", "rollback", "next", "wait"])),
  }),
);

const group = shape<GroupConfig>({
  id: name,
  mode: oneOf(["automatic", "approve", "hold", "observe"], { observe: 11 }),
  approveWithinMs: amount,
  priority: since(3, optional(integer)),
  after: since(6, optional(list(name))),
  with: since(6, optional(list(name))),
  sites: list(
    shape<GroupSite>({
      site: name,
      agents: optional(list(name)),
      anyAgent: since(6, optional(flag)),
      targets: list(target),
      records: list(recordSet),
    }),
  ),
  stabilityMs: amount,
  holdDownMs: amount,
  budget: optional(shape<NonNullable<GroupConfig["budget"]>>({ switches: count, withinMs: amount })),
  failback: union<GroupConfig["failback"]>({
    manual: {},
    automatic: { afterMs: amount, within: since(6, optional(list(text))) },
  }),
  fence: union<FenceConfig>({
    none: {},
    exec: { hook },
    agent: {
      drainMs: orNull(amount),
      promoteMs: orNull(amount),
      stopMs: since(11, optional(amount)),
      requestsMs: since(15, optional(amount)),
    },
  }),
  data: since(
    11,
    optional(
      shape<DataConfig>({
        lossBytes: orNull(count),
        applyMs: amount,
        isStrict: since(13, optional(flag)),
        skipsConfirm: since(15, optional(flag)),
        confirmsCrash: since(16, optional(flag)),
        waitMs: since(16, optional(amount)),
      }),
    ),
  ),
  failsafe: since(10, optional(oneOf(["always", "off"]))),
  powerOff: since(10, optional(hook)),
  drain: orNull(hook),
  promote: orNull(hook),
  route: list(unionOfSpecs(ROUTE_SPECS)),
  adoptRecords: since(5, optional(flag)),
  verify: shape<VerifyConfig>({
    servers: list(text),
    resolvers: list(text),
    timeoutMs: amount,
    probe: optional(unionOfSpecs(VERIFY_SPECS)),
  }),
  client: since(
    11,
    optional(
      shape<ClientCheck>({
        probe: unionOfSpecs({ ...CHECK_SPECS, combined }),
        intervalMs: positive,
        timeoutMs: positive,
        lateMs: since(16, optional(positive)),
      }),
    ),
  ),
  announce: list(
    union<AnnounceConfig>({
      webhook: {
        url: text,
        caFile: since(3, optional(text)),
        timeoutMs: amount,
        failures: since(3, optional(flag)),
      },
      exec: { hook, failures: since(3, optional(flag)) },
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
  onFailure: oneOf(["next", "wait"]),
});

const dns = shape<EmbeddedDnsConfig>({
  maxStalenessMs: amount,
  staleness: oneOf(["stale", "servfail"]),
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

export const witness = shape<WitnessConfig>({
  id: name,
  site: orNull(name),
  peers: list(text),
  admin: text,
  dns: orNull(text),
  metrics: optional(text),
  dashboard: since(5, optional(text)),
});

const receiver = shape<ReceiverConfig>({
  id: name,
  channel: unionOfSpecs(NOTIFIER_SPECS),
  events: list(
    oneOf(ALL_EVENTS, {
      no_leader: 10,
      leader_back: 10,
      not_served: 11,
      served: 11,
      data_set_aside: 13,
      gate_gap: 13,
    }),
  ),
  groups: list(text),
  timeoutMs: amount,
  gatherMs: amount,
  flapWindowMs: amount,
});

export const config = shape<ClusterConfig>({
  cluster: text,
  version: count,
  witnesses: list(witness),
  sites: list(shape<SiteConfig>({ id: name })),
  leaders: optional(list(name)),
  groups: list(group),
  timings: shape<Timings>({
    profile: oneOf(["wan", "fast"]),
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
  notify: since(5, optional(list(receiver))),
  tls: since(
    3,
    optional(
      shape<TlsConfig>({
        mode: oneOf(["require", "prefer"]),
        directory: text,
        expired: oneOf(["accept", "refuse"]),
        metrics: oneOf(["login", "open"]),
      }),
    ),
  ),
});

/** Null when the value is a well-formed configuration, else one line that names the first wrong field. */
export function configError(value: unknown): string | null {
  return config(value, "config");
}
