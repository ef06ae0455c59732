/**
 * Agent reports and their replies, both on the agents' own streams and relayed between witnesses.
 *
 * An agent is less trusted than a witness: its claims are range-checked here, and evaluated by the lease grantor.
 */

import type {
  AgentGroupReply,
  AgentGroupReport,
  AgentReply,
  AgentReport,
  LeaseRequest,
  Order,
  OrderOutcome,
  PeerAgent,
  ReportedPorts,
} from "../../../core/model/agents/agent.js";
import { MACHINE_IDS_MAX } from "../../../core/model/agents/agent-faults.js";
import type {
  FailsafeMember,
  FailsafeMessage,
  FailsafeReport,
  MemberAnswer,
  MembershipVersion,
  PromiseRequest,
} from "../../../core/model/agents/failsafe.js";
import type { Gap, GateChange } from "../../../core/model/agents/gap.js";
import type { LeaseTerms } from "../../../core/model/agents/lease.js";
import {
  type DepartureReport,
  LEAVE_ROLES,
  LEAVE_STAGES,
  type LeaveOrder,
} from "../../../core/model/agents/leave.js";
import { SERVICE_STATES, type ServiceChange } from "../../../core/model/agents/service-change.js";
import { SHUTDOWN_STAGES } from "../../../core/model/agents/shutdown.js";
import type { StepKey, StepName } from "../../../core/model/state.js";
import { FAULTS_MAX, type HostFault } from "../../../core/model/status/readiness.js";
import {
  AGENT_GROUPS_MAX,
  FAILSAFE_MEMBERS_MAX,
  GROUP_ORDERS_MAX,
  REPORTED_PORTS_MAX,
} from "../../../io/limits/peers.js";
import {
  type Codec,
  checked,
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
import { dataClaim, dataReply, sourceReading, stepOutcome } from "./data.js";
import { incarnation, name, site, text } from "./text.js";

/** No lease and no hook takes longer than a day. */
const millis = real(0, 86_400_000);

const keyWithoutGroup = message<Omit<StepKey, "group">>({
  epoch: epochCount,
  // An agent runs no other steps.
  step: oneOf<StepName>(["drain", "promote"]),
  attempt: count,
});
/** OrderKey. The group is sent once, in the enclosing message, and `inGroup` fills it in. */
const key: Codec<StepKey> = {
  encode: keyWithoutGroup.encode,
  decode: (wire) => ({ group: "", ...keyWithoutGroup.decode(wire) }),
};

function inGroup<T extends { readonly key: StepKey }>(group: string, items: readonly T[]): readonly T[] {
  return items.map((item) => ({ ...item, key: { ...item.key, group } }));
}

const outcome = message<OrderOutcome>({ key, outcome: inline(stepOutcome) });

/** Restricted, because it appears in the replicated log and in metric labels. */
const faultCode = checked(text, (code) => (/^\w{1,64}$/.test(code) ? null : "is not a code"));

const hostId = checked(text, (id) => (/^\w{1,64}$/.test(id) ? null : "is not the id of a host"));

const machineId = checked(text, (id) =>
  /^\w{1,16} [\w.:%-]{1,80}$/.test(id) ? null : "is not the id of a machine",
);

const gateChange = { epoch: epochCount, atMs: count };

const gap = message<Gap>({
  ...gateChange,
  incarnation,
  number: count,
  forMs: count,
  cause: text,
  isFromStart: flag,
  isEpochOver: flag,
});

const entries = list(text, REPORTED_PORTS_MAX);

const claim = message<AgentGroupReport>({
  group: name,
  seen: epochCount,
  renew: nullable(message<LeaseRequest>({ ask: count, epoch: epochCount, leaseMs: millis })),
  serving: nullable(epochCount),
  released: epochCount,
  trouble: nullable(text),
  outcomes: list(outcome, GROUP_ORDERS_MAX),
  found: optional(text),
  running: optional(flag),
  stopFailure: optional(text),
  data: optional(dataClaim),
  gap: optional(gap),
  opened: optional(message<GateChange>(gateChange)),
  shut: optional(message<GateChange>(gateChange)),
  looks: optional(count),
  unit: optional(text),
  isIndirect: optional(flag),
  service: optional(message<ServiceChange>({ state: oneOf(SERVICE_STATES), what: text })),
  ports: optional(
    message<ReportedPorts>({ named: entries, assumed: entries, open: entries, allow: entries }),
  ),
  ungated: optional(flag),
  faults: missingIfEmpty(
    list(message<HostFault>({ code: faultCode, message: text, blocks: flag }), FAULTS_MAX),
  ),
});

const floor = message<MembershipVersion>({ epoch: epochCount, index: indexCount });

const failsafeReport = message<FailsafeReport>({
  group: name,
  floor,
  quietMs: real(0),
  token: nullable(count),
  isInUse: { ...flag, field: "inUse" },
  answers: list(
    message<MemberAnswer>({ agent: name, path: oneOf(["direct", "relayed", "none"]) }),
    FAILSAFE_MEMBERS_MAX,
  ),
});

export const departure = { group: name, role: oneOf(LEAVE_ROLES) };

/** AgentReport. */
export const agentReport: MessageCodec<AgentReport> = message<AgentReport>({
  agent: name,
  incarnation,
  seq: count,
  groups: list(
    {
      encode: claim.encode,
      decode: (wire) => {
        const value = claim.decode(wire);
        return { ...value, outcomes: inGroup(value.group, value.outcomes) };
      },
    },
    AGENT_GROUPS_MAX,
  ),
  hardware: optional(text),
  failsafe: missingIfEmpty(list(failsafeReport, 2 * AGENT_GROUPS_MAX)),
  address: optional(name),
  inWitness: optional(flag),
  host: optional(hostId),
  machineIds: missingIfEmpty(list(machineId, MACHINE_IDS_MAX)),
  remote: optional(checked(name, (one) => (/^[\w.:%-]{1,80}$/.test(one) ? null : "is not an IP address"))),
  heardIndex: optional(indexCount),
  clockMs: optional(count),
  isRelayShortOfCpu: optional(flag),
  canLeave: optional(flag),
  left: missingIfEmpty(
    list(
      message<DepartureReport>({ ...departure, isDone: flag, remark: optional(text) }),
      4 * AGENT_GROUPS_MAX,
    ),
  ),
  shutdown: optional(oneOf(SHUTDOWN_STAGES)),
});

const order = message<Order>({
  key,
  plan: oneOf(["initial", "failover", "failback", "switchover", "rollback"]),
  from: nullable(site),
  to: site,
  reason: text,
  deadlineMs: millis,
  isSole: optional(flag),
  leavesDownSite: optional(flag),
});

const members = message<{ readonly members: readonly FailsafeMember[] }>({
  members: list(
    message<FailsafeMember>({ agent: name, token: count, address: optional(name) }),
    FAILSAFE_MEMBERS_MAX,
  ),
});
/** A message of its own, because an empty failsafe membership differs from none. */
const panel: Codec<readonly FailsafeMember[]> = {
  encode: (value) => members.encode({ members: value }),
  decode: (wire) => members.decode(wire).members,
};

const groupReply = message<AgentGroupReply>({
  group: name,
  held: nullable(epochCount),
  over: epochCount,
  renewed: nullable(count),
  serve: flag,
  coming: nullable(epochCount),
  primary: nullable(site),
  orders: list(order, GROUP_ORDERS_MAX),
  floor: optional(floor),
  panel: optional(panel),
  stopMs: optional(millis),
  data: optional(dataReply),
  ungated: optional(flag),
  peers: missingIfEmpty(
    list(message<PeerAgent>({ agent: name, address: optional(name) }), FAILSAFE_MEMBERS_MAX),
  ),
  gated: optional(flag),
  recordedGaps: optional(count),
  requestsMs: optional(millis),
  isMoving: optional(flag),
  leave: optional(
    message<LeaveOrder>({ role: departure.role, stage: oneOf(LEAVE_STAGES), epoch: epochCount }),
  ),
});

/** AgentReply. */
export const agentReply: MessageCodec<AgentReply> = message<AgentReply>({
  agent: name,
  incarnation,
  seq: count,
  index: indexCount,
  terms: inline(message<LeaseTerms>({ leaseMs: millis, renewEveryMs: millis, maxClockDrift: real(0, 1) })),
  groups: list(
    {
      encode: groupReply.encode,
      decode: (wire) => {
        const value = groupReply.decode(wire);
        return { ...value, orders: inGroup(value.group, value.orders) };
      },
    },
    AGENT_GROUPS_MAX,
  ),
  holderHardware: optional(text),
});

/** FailsafeMessage. */
export const panelMessage: MessageCodec<FailsafeMessage> = message<FailsafeMessage>({
  kind: oneOf(["ask", "promise"]),
  from: name,
  to: name,
  incarnation,
  seq: count,
  asks: list(
    message<PromiseRequest>({
      group: name,
      panel: floor,
      token: count,
      ask: count,
      reading: optional(sourceReading),
    }),
    AGENT_GROUPS_MAX,
  ),
  bypassed: missingIfEmpty(list(name, AGENT_GROUPS_MAX)),
});
