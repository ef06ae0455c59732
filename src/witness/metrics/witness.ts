/**
 * What a witness tells Prometheus: its status, its lines, its disk and what it counted, as metric families.
 *
 * Pure: figures in, families out. Durations are in seconds and shares from 0 to 1, as Prometheus wants them. What only
 * the leader knows is told by the leader alone; an alert takes the highest of all witnesses. docs/monitoring.md has the
 * table and the alerts that an operator should have.
 */

import type { Histogram } from "../../core/base/histogram.js";
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { READINESS_STATES } from "../../core/model/readiness.js";
import { refusedConnections } from "../../io/listener/refusals.js";
import { type Family, oneOf, type Sample, type Tally } from "../../io/metrics-text.js";
import type { PeerFigures } from "../../protocol/transport/statistics.js";
import type { DnsServerStats } from "../name-server/server.js";

/** What is known of the disk. */
export interface DiskFigures {
  /** Of the writes, syncs included. Unit: seconds. */
  readonly writeSeconds: Histogram;
  /** Entries written. */
  readonly entries: number;
  /** Entries that the log holds now. */
  readonly logEntries: number;
}

/** All that metrics are made of. */
export interface Figures {
  readonly version: string;
  readonly status: StatusReport;
  readonly peers: readonly PeerFigures[];
  readonly disk: DiskFigures;
  /** Of the embedded name server; null: there is none. */
  readonly dns: DnsServerStats | null;
  /** By how much the ticks of this process came late. Unit: seconds. */
  readonly lateness: Histogram;
  readonly tallies: Readonly<Record<"probes" | "outcomes" | "requests" | "warnings" | "roles", Tally>> & {
    readonly dashboardSlices?: Histogram;
    readonly dashboardSliceCpu?: Histogram;
  };
  /** By port and code. */
  readonly refusedLogins?: readonly Sample[];
  readonly process: {
    readonly cpuSeconds: number;
    readonly residentBytes: number;
    readonly heapBytes: number;
    /** Since 1970. */
    readonly startSeconds: number;
  };
}

const ROLES = ["leader", "follower", "candidate", "pre-candidate"];
const OPINIONS = ["up", "down", "unknown"];

/** All families, in the order in which a person would ask. */
export function witnessFamilies(figures: Figures): Family[] {
  return [
    ...raftFamilies(figures),
    ...peerFamilies(figures),
    ...diskFamilies(figures),
    ...dnsFamilies(figures),
    ...groupFamilies(figures.status),
    ...detectionFamilies(figures),
    ...workFamilies(figures),
    ...tlsFamilies(figures),
    ...receiverFamilies(figures.status),
    ...processFamilies(figures),
  ];
}

const gauge = (name: string, help: string, samples: readonly Sample[] | number | boolean): Family => ({
  name: `pointsman_${name}`,
  help,
  type: "gauge",
  samples: typeof samples === "object" ? samples : [{ value: Number(samples) }],
});

const counter = (name: string, help: string, samples: readonly Sample[]): Family => ({
  name: `pointsman_${name}`,
  help,
  type: "counter",
  samples,
});

function raftFamilies({ status, disk, tallies }: Figures): Family[] {
  const { raft, leaderContactAgeMs } = status;
  const contact = leaderContactAgeMs === null ? [] : [{ value: leaderContactAgeMs / 1000 }];
  const leader = raft.leader === null ? [] : [{ labels: { leader: raft.leader }, value: 1 }];
  return [
    gauge("raft_term", "Raft's term as this witness knows it.", raft.term),
    gauge("raft_role", "1 for the role that this witness has.", oneOf(ROLES, raft.role, "role")),
    gauge("raft_leader_info", "Which witness leads; absent: this one knows of none.", leader),
    gauge(
      "raft_leader_contact_age_seconds",
      "Since this witness last heard of a leader; 0 on the leader.",
      contact,
    ),
    counter(
      "raft_role_changes_total",
      "How often this witness took on a role; candidate: it stood for election.",
      tallies.roles.samples,
    ),
    gauge("raft_commit_index", "Last log index that is known to be decided.", raft.commit),
    gauge("raft_applied_index", "Last log index that the state holds.", raft.applied),
    gauge("raft_last_index", "Last log index that this witness has.", raft.lastIndex),
    gauge(
      "raft_log_entries",
      "Entries that the log holds; a snapshot stands for those before.",
      disk.logEntries,
    ),
    gauge(
      "raft_recovering",
      "1 while this witness recovers a log that its disk lost: it neither votes nor acknowledges.",
      raft.recovering,
    ),
    gauge(
      "raft_has_voice",
      "0 while its disk may neither vote nor lead; /readyz says why.",
      raft.noVoice === null,
    ),
  ];
}

/** Slow and silent are told apart: the one answers and writes nothing, the other is not heard of. */
function peerFamilies({ status, peers }: Figures): Family[] {
  const each = (value: (peer: PeerFigures) => number | null): Sample[] =>
    peers.flatMap((peer) => {
      const known = value(peer);
      return known === null ? [] : [{ labels: { peer: peer.peer }, value: known }];
    });
  const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1000);
  const conditions = status.raft.peers.flatMap(({ witness, slowMs, silentMs }) => {
    const now = silentMs !== null ? "silent" : slowMs !== null ? "slow" : "well";
    return oneOf(["well", "slow", "silent"], now, "condition", { peer: witness });
  });
  const dropped = peers.flatMap((peer) =>
    Object.entries(peer.dropped).map(([reason, value]) => ({ labels: { peer: peer.peer, reason }, value })),
  );
  return [
    gauge(
      "peer_condition",
      "Leader only. Slow: the peer answers but writes none of the entries it lacks; silent: nothing is heard from it.",
      conditions,
    ),
    gauge(
      "peer_connections",
      "Connections to the peer that work.",
      each(({ connectionsUp }) => connectionsUp),
    ),
    gauge(
      "peer_round_trip_seconds",
      "Smoothed, of the best path.",
      each(({ rttMs }) => seconds(rttMs)),
    ),
    gauge(
      "peer_loss_ratio",
      "Estimated share of packets lost each way, 0 to 1.",
      each(({ lossEstimate }) => lossEstimate),
    ),
    gauge(
      "peer_last_heard_age_seconds",
      "Since anything came from the peer.",
      each(({ lastHeardAgeMs }) => seconds(lastHeardAgeMs)),
    ),
    counter(
      "peer_messages_sent_total",
      "Messages that a connection took.",
      each(({ sent }) => sent),
    ),
    counter(
      "peer_messages_received_total",
      "Messages that were handed on; copies count once.",
      each(({ received }) => received),
    ),
    counter(
      "peer_messages_dropped_total",
      "Messages not sent or not accepted; superseded and duplicate messages are normal.",
      dropped,
    ),
  ];
}

function diskFamilies({ status, disk }: Figures): Family[] {
  const { stalledMs } = status.raft.disk;
  return [
    {
      name: "pointsman_disk_write_seconds",
      help: "How long writes of the log took until they were durable.",
      type: "histogram",
      histogram: disk.writeSeconds,
    },
    counter("disk_entries_written_total", "Log entries that became durable.", [{ value: disk.entries }]),
    gauge(
      "disk_stalled_seconds",
      "How long the oldest write has been pending, once that is longer than an election timeout; else 0.",
      (stalledMs ?? 0) / 1000,
    ),
  ];
}

function groupFamilies({ groups, agents }: StatusReport): Family[] {
  const each = (value: (report: GroupReport) => number | boolean): Sample[] =>
    groups.map((report) => ({ labels: { group: report.group.id }, value: Number(value(report)) }));
  const primaries = groups.flatMap(({ group: { id, ticket }, sites }) =>
    sites.map(({ site }) => ({
      labels: { group: id, site },
      value: ticket.status === "held" && ticket.site === site ? 1 : 0,
    })),
  );
  const steps = groups.flatMap(({ group: { id, plan } }) => {
    const step = plan?.status === "running" ? plan.steps[plan.cursor] : undefined;
    return plan === null || step === undefined
      ? []
      : [{ labels: { group: id, plan: plan.kind, step: step.step }, value: 1 }];
  });
  const states = groups.flatMap(({ group: { id }, readiness }) =>
    oneOf(READINESS_STATES, readiness?.state ?? "pending", "state", { group: id }),
  );
  const obstacles = groups.flatMap(({ group: { id }, readiness }) =>
    readiness?.state === "not_ready"
      ? [{ labels: { group: id, code: readiness.obstacles[0]?.code ?? "" }, value: 1 }]
      : [],
  );
  const outages = groups.flatMap(({ group: { id }, readiness }) =>
    readiness?.outage == null ? [] : [{ labels: { group: id }, value: readiness.outage.serviceMs / 1000 }],
  );
  const heard = agents.map(({ agent, ageMs }) => ({ labels: { agent }, value: ageMs / 1000 }));
  return [
    gauge(
      "group_primary",
      "1 for the site that holds the group's ticket; 0 everywhere while it changes hands.",
      primaries,
    ),
    gauge(
      "group_epoch",
      "Epoch of the group's ticket: grows with each grant.",
      each(({ group }) => group.ticket.epoch),
    ),
    gauge(
      "group_unfenced",
      "1 when nothing keeps the old primary from serving.",
      each(({ fence }) => fence === "none"),
    ),
    gauge(
      "group_on_hold",
      "1 while a person, or a failed plan, stops automatic decisions.",
      each(({ group }) => group.mode === "hold"),
    ),
    gauge(
      "group_needs_attention",
      "1 when something is wrong and nothing is done about it; `pointsman explain` says why.",
      each(({ standing }) => standing.noteworthy),
    ),
    gauge(
      "group_readiness",
      "Whether the group would fail over now; pending: not before a short wait is over.",
      states,
    ),
    gauge(
      "group_not_ready_info",
      "The code of the worst obstacle to a failover; absent: there is none that lasts.",
      obstacles,
    ),
    gauge(
      "group_preflight_warnings",
      "Faults that would not stop a failover, such as a wrong key at one witness.",
      each(({ readiness }) => readiness?.warnings.length ?? 0),
    ),
    gauge(
      "group_expected_outage_seconds",
      "From the failure of a service until traffic is moved, without DNS caches.",
      outages,
    ),
    gauge("group_plan_step", "The step at which a running plan is; absent: none runs.", steps),
    gauge("agent_report_age_seconds", "Since an agent's newest report came.", heard),
  ];
}

function detectionFamilies({ status, tallies }: Figures): Family[] {
  const sites = status.groups.flatMap(({ group, sites: all }) =>
    all.flatMap(({ site, verdict }) => oneOf(OPINIONS, verdict, "verdict", { group: group.id, site })),
  );
  const own = status.witnesses.find(({ witness }) => witness === status.witness);
  const observations = Object.entries(own?.observations ?? {}).flatMap(([target, { opinion }]) =>
    oneOf(OPINIONS, opinion, "opinion", { target }),
  );
  return [
    gauge("site_verdict", "1 for what the majority of witnesses concludes.", sites),
    gauge("observation", "1 for this witness's own opinion of a target, as it is replicated.", observations),
    counter(
      "probe_results_total",
      "Probes by target and result; ambiguous: silence, failed: this witness could not probe.",
      tallies.probes.samples,
    ),
  ];
}

function workFamilies({ tallies }: Figures): Family[] {
  return [
    counter(
      "step_outcomes_total",
      "Steps of plans that this witness carried out, by outcome.",
      tallies.outcomes.samples,
    ),
    counter(
      "admin_requests_total",
      "Requests of people and programs, by answer: ok, or the code of the refusal.",
      tallies.requests.samples,
    ),
    counter(
      "warnings_total",
      "Warnings in this witness's log, by code (docs/errors.md).",
      tallies.warnings.samples,
    ),
    ...dashboardFamilies("slice", "held the event loop", tallies.dashboardSlices),
    ...dashboardFamilies("slice_cpu", "ran on a core", tallies.dashboardSliceCpu),
  ];
}

/** Absent until somebody has looked at the dashboard. */
function dashboardFamilies(name: string, what: string, histogram: Histogram | undefined): Family[] {
  if (histogram === undefined || histogram.count === 0) return [];
  const help = `For how long work for the dashboard ${what}, each time.`;
  return [
    { name: `pointsman_dashboard_${name}_seconds`, help, type: "histogram", histogram },
    gauge(`dashboard_longest_${name}_seconds`, "The longest of these times since the start.", histogram.max),
  ];
}

function tlsFamilies({ status: { tls }, refusedLogins = [] }: Figures): Family[] {
  if (tls === undefined) return [];
  const expiries = tls.certificates.map(({ name, expiresWallMs }) => ({
    labels: { identity: name },
    value: expiresWallMs / 1000,
  }));
  return [
    gauge(
      "tls_mode",
      "1 for the mode of this witness; only require keeps strangers out.",
      oneOf(["off", "prefer", "require"], tls.mode, "mode"),
    ),
    gauge(
      "tls_files_problem",
      "1 while something is wrong with its key or certificate files; `pointsman status` says what.",
      tls.warnings.some(({ code }) => code === "tls_files"),
    ),
    gauge(
      "certificate_expiry_timestamp_seconds",
      "When the certificate of this witness, or of a connected witness or agent, expires; since 1970.",
      expiries,
    ),
    counter(
      "logins_refused_total",
      "Requests that were refused for their certificate, token or role.",
      refusedLogins,
    ),
  ];
}

function receiverFamilies({ receivers }: StatusReport): Family[] {
  if (receivers === undefined) return [];
  return [
    gauge(
      "notify_owed_events",
      "Events that the receiver has not been told of yet.",
      receivers.map(({ receiver, owed }) => ({ labels: { receiver }, value: owed })),
    ),
    gauge(
      "notify_failing",
      "1 while a message to the receiver has failed and is being tried again.",
      receivers.map(({ receiver, failing }) => ({ labels: { receiver }, value: Number(failing !== null) })),
    ),
  ];
}

/** What the embedded name server was asked. */
function dnsFamilies({ dns }: Figures): Family[] {
  if (dns === null) return [];
  const { udpQueries, tcpQueries, dropped, overload, limited } = dns;
  return [
    counter("name_server_questions_total", "Questions to the embedded name server.", [
      { labels: { transport: "udp" }, value: udpQueries },
      { labels: { transport: "tcp" }, value: tcpQueries },
    ]),
    counter(
      "name_server_unanswered_total",
      "Questions without a full answer: more came than there was time for, one network got the same too often, or it was no question.",
      [
        { labels: { reason: "overload" }, value: overload },
        { labels: { reason: "limited" }, value: limited },
        { labels: { reason: "invalid" }, value: dropped - overload },
      ],
    ),
  ];
}

function processFamilies({ version, lateness, process, dns }: Figures): Family[] {
  const plain = (name: string, type: "counter" | "gauge", help: string, value: number): Family => ({
    name,
    help,
    type,
    samples: [{ value }],
  });
  return [
    {
      name: "pointsman_event_loop_delay_seconds",
      help: "How late the witness's timer fired: measures its own pauses, not those of its peers.",
      type: "histogram",
      histogram: lateness,
    },
    counter(
      "connections_refused_total",
      "Connections to its ports that were closed because they did not identify themselves, or were too many.",
      [...refusedConnections, ...(dns === null ? [] : [["dns", dns.tcpRefused] as const])].map(
        ([port, value]) => ({ labels: { port }, value }),
      ),
    ),
    gauge("build_info", "Which release runs.", [{ labels: { version }, value: 1 }]),
    plain("process_cpu_seconds_total", "counter", "CPU time, user and system.", process.cpuSeconds),
    plain(
      "process_resident_memory_bytes",
      "gauge",
      "Resident memory; half of it is Node's own program, shared.",
      process.residentBytes,
    ),
    plain(
      "process_start_time_seconds",
      "gauge",
      "When this process began, since 1970.",
      process.startSeconds,
    ),
    plain("nodejs_heap_size_used_bytes", "gauge", "Objects on the heap.", process.heapBytes),
  ];
}
