/**
 * A witness's Prometheus metric families: its status, peer links, disk and counters.
 *
 * Pure: figures in, families out. Durations are in seconds and ratios from 0 to 1, by Prometheus convention. What only
 * the leader knows is exported by the leader alone, so alerts take the maximum across witnesses.
 * docs/reference/metrics.md is generated from the help texts here, and examples/prometheus has the alerts.
 */

import type { Histogram } from "../../core/base/histogram.js";
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { FAILSAFE_STATES } from "../../core/model/agents/failsafe-status.js";
import { READINESS_STATES } from "../../core/model/status/readiness.js";
import { refusedConnections } from "../../io/listener/refusals.js";
import { type Family, oneOf, type Sample, samplesOf, type Tally } from "../../io/metrics-text.js";
import { authoritiesOf, warningTimeOf } from "../../io/tls/warnings.js";
import type { PeerFigures } from "../../protocol/transport/statistics.js";
import { observedOf } from "../../text/observing.js";
import type { DnsServerStats } from "../name-server/server.js";
import { dataFamilies } from "./data.js";

/** Disk statistics. */
export interface DiskFigures {
  /** Write durations, including syncs. Unit: seconds. */
  readonly writeSeconds: Histogram;
  /** Entries written. */
  readonly entries: number;
  /** Entries that the log holds now. */
  readonly logEntries: number;
}

/** The inputs of all metrics. */
export interface Figures {
  readonly version: string;
  readonly status: StatusReport;
  readonly peers: readonly PeerFigures[];
  readonly disk: DiskFigures;
  /** Statistics of the embedded name server; null if there is none. */
  readonly dns: DnsServerStats | null;
  /** How late this process's ticks fired. Unit: seconds. */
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
    /** Unix time. */
    readonly startSeconds: number;
  };
}

const ROLES = ["leader", "follower", "candidate", "pre-candidate"];
const OPINIONS = ["up", "down", "unknown"];

/** All families, ordered for human readers. */
export function witnessFamilies(figures: Figures): Family[] {
  return [
    ...raftFamilies(figures),
    ...peerFamilies(figures),
    ...diskFamilies(figures),
    ...dnsFamilies(figures),
    ...groupFamilies(figures.status),
    ...dataFamilies(figures.status.groups),
    ...detectionFamilies(figures),
    ...workFamilies(figures),
    ...tlsFamilies(figures),
    ...receiverFamilies(figures.status),
    ...processFamilies(figures),
  ];
}

const gauge = (name: string, help: string, samples: Iterable<Sample> | number | boolean): Family => ({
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
    gauge("raft_term", "Current Raft term, as seen by this witness.", raft.term),
    gauge(
      "raft_role",
      "1 for this witness's current Raft role: leader, follower, candidate or pre-candidate.",
      oneOf(ROLES, raft.role, "role"),
    ),
    gauge("raft_leader_info", "The current leader; absent if this witness knows of none.", leader),
    gauge(
      "raft_leader_contact_age_seconds",
      "Time since this witness last heard from a leader; 0 on the leader.",
      contact,
    ),
    counter(
      "raft_role_changes_total",
      "Times this witness entered each role; candidate counts the elections it started.",
      tallies.roles.samples,
    ),
    gauge("raft_commit_index", "Highest log index known to be committed.", raft.commit),
    gauge("raft_applied_index", "Highest log index applied to the state.", raft.applied),
    gauge("raft_last_index", "Highest index in this witness's log.", raft.lastIndex),
    gauge("raft_log_entries", "Entries in the log; a snapshot covers the earlier ones.", disk.logEntries),
    gauge(
      "raft_recovering",
      "1 while this witness recovers a log that its disk lost: it neither votes nor acknowledges.",
      raft.recovering,
    ),
    gauge(
      "raft_has_voice",
      "0 while this witness's disk is not allowed to vote or lead; /readyz says why.",
      raft.noVoice === null,
    ),
  ];
}

/** A slow peer responds but writes nothing; a silent peer does not respond. */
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
      "1 for the peer's condition (leader only): well, slow (it responds but writes none of its missing entries) or silent (it does not respond).",
      conditions,
    ),
    gauge(
      "peer_connections",
      "Working connections to the peer.",
      each(({ connectionsUp }) => connectionsUp),
    ),
    gauge(
      "peer_round_trip_seconds",
      "Smoothed round-trip time of the best path to the peer.",
      each(({ rttMs }) => seconds(rttMs)),
    ),
    gauge(
      "peer_loss_ratio",
      "Estimated fraction of packets lost in each direction, 0 to 1.",
      each(({ lossEstimate }) => lossEstimate),
    ),
    gauge(
      "peer_last_heard_age_seconds",
      "Time since anything was received from the peer.",
      each(({ lastHeardAgeMs }) => seconds(lastHeardAgeMs)),
    ),
    counter(
      "peer_messages_sent_total",
      "Messages written to a connection to the peer.",
      each(({ sent }) => sent),
    ),
    counter(
      "peer_messages_received_total",
      "Messages received from the peer; duplicates count once.",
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
      help: "Time for a log write to become durable.",
      type: "histogram",
      histogram: disk.writeSeconds,
    },
    counter("disk_entries_written_total", "Log entries that became durable.", [{ value: disk.entries }]),
    gauge(
      "disk_stalled_seconds",
      "How long the oldest write has been pending, if longer than an election timeout; otherwise 0.",
      (stalledMs ?? 0) / 1000,
    ),
  ];
}

function groupFamilies({ groups, agents }: StatusReport): Family[] {
  const each = (value: (report: GroupReport) => number | boolean): Sample[] =>
    groups.map((report) => ({ labels: { group: report.group.id }, value: Number(value(report)) }));
  const primaries = samplesOf(groups, ({ group: { id, ticket }, sites }) =>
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
  const states = samplesOf(groups, ({ group: { id }, readiness }) =>
    oneOf(READINESS_STATES, readiness.state, "state", { group: id }),
  );
  const obstacles = groups.flatMap(({ group: { id }, readiness }) =>
    readiness.state === "not_ready"
      ? [{ labels: { group: id, code: readiness.obstacles[0]?.code ?? "" }, value: 1 }]
      : [],
  );
  const outages = groups.flatMap(({ group: { id }, readiness }) =>
    readiness.outage === null ? [] : [{ labels: { group: id }, value: readiness.outage.serviceMs / 1000 }],
  );
  const failsafes = samplesOf(groups, ({ group: { id }, failsafe }) =>
    failsafe === undefined ? [] : oneOf(FAILSAFE_STATES, failsafe.state, "state", { group: id }),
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
      "Epoch of the group's ticket; increases with each grant.",
      each(({ group }) => group.ticket.epoch),
    ),
    gauge(
      "group_unfenced",
      "1 when nothing keeps the old primary from serving.",
      each(({ fence }) => fence === "none"),
    ),
    gauge(
      "group_observing",
      "1 while the group is in mode observe: it has no primary, and never moves.",
      each((report) => observedOf(report) !== null),
    ),
    gauge(
      "group_on_hold",
      "1 while a person or a failed plan has suspended automatic decisions.",
      each(({ group }) => group.mode === "hold"),
    ),
    gauge(
      "group_needs_attention",
      "1 when something is wrong and Pointsman is not fixing it; `pointsman explain` says why.",
      each(({ standing, clients }) => standing.noteworthy && clients?.expected !== "restart"),
    ),
    gauge(
      "group_readiness",
      "1 for the state that says whether the group would fail over now; pending means only after a short wait.",
      states,
    ),
    gauge(
      "group_not_ready_info",
      "Code of the worst obstacle to a failover; absent if there is no lasting obstacle.",
      obstacles,
    ),
    gauge(
      "group_preflight_warnings",
      "Faults that would not stop a failover, such as a wrong key at one witness.",
      each(
        ({ readiness }) => readiness.warnings.filter(({ code }) => code !== "failsafe_unavailable").length,
      ),
    ),
    gauge(
      "group_expected_outage_seconds",
      "Expected time from a service failure until traffic has moved, excluding DNS caches.",
      outages,
    ),
    gauge(
      "group_failsafe",
      "1 for the state of the failsafe of a group with agents: available, in_use, pending, unavailable, waiting or off.",
      failsafes,
    ),
    gauge(
      "group_clients",
      "1 for what the group's clients see, as `status` says it: served, not_served or unknown. Current even without a leader.",
      groups.flatMap(({ group: { id }, clients }) =>
        clients === undefined
          ? []
          : oneOf(["served", "not_served", "unknown"], clients.state, "state", { group: id }),
      ),
    ),
    counter(
      "group_gate_gaps_total",
      "Times that the primary's gate was shut outside a switch. Replicated, so do not add up the witnesses.",
      each(({ group }) => group.gaps?.count ?? 0),
    ),
    counter(
      "group_gate_gap_seconds_total",
      "Total length of those gaps.",
      each(({ group }) => (group.gaps?.totalMs ?? 0) / 1000),
    ),
    gauge("group_plan_step", "Current step of the running plan; absent if none is running.", steps),
    gauge("agent_report_age_seconds", "Time since the agent's latest report.", heard),
  ];
}

function detectionFamilies({ status, tallies }: Figures): Family[] {
  const sites = samplesOf(status.groups, ({ group, sites: all }) =>
    all.flatMap(({ site, verdict }) => oneOf(OPINIONS, verdict, "verdict", { group: group.id, site })),
  );
  const own = status.witnesses.find(({ witness }) => witness === status.witness);
  const observations = samplesOf(Object.entries(own?.observations ?? {}), ([target, { opinion }]) =>
    oneOf(OPINIONS, own?.abstaining ? "unknown" : opinion, "opinion", { target }),
  );
  return [
    gauge("site_verdict", "1 for the majority's verdict on the site: up, down or unknown.", sites),
    gauge(
      "observation",
      "1 for this witness's own replicated opinion of the target: up, down or unknown.",
      observations,
    ),
    counter(
      "probe_results_total",
      "Probes by target and result; ambiguous means no response, failed means this witness could not probe.",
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
      "Admin requests by result: ok, or the refusal code.",
      tallies.requests.samples,
    ),
    counter(
      "warnings_total",
      "Warnings in this witness's log, by code (docs/reference/errors.md).",
      tallies.warnings.samples,
    ),
    ...dashboardFamilies("slice", "blocked the event loop", tallies.dashboardSlices),
    ...dashboardFamilies("slice_cpu", "ran on a CPU", tallies.dashboardSliceCpu),
  ];
}

/** Absent until somebody has opened the dashboard. */
function dashboardFamilies(name: string, what: string, histogram: Histogram | undefined): Family[] {
  if (histogram === undefined || histogram.count === 0) return [];
  const help = `Time for which each slice of dashboard work ${what}.`;
  return [
    { name: `pointsman_dashboard_${name}_seconds`, help, type: "histogram", histogram },
    gauge(
      `dashboard_longest_${name}_seconds`,
      `Longest time since startup for which a slice of dashboard work ${what}.`,
      histogram.max,
    ),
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
      "1 for this witness's TLS mode: off, prefer or require. Only require keeps unauthenticated clients out.",
      oneOf(["off", "prefer", "require"], tls.mode, "mode"),
    ),
    gauge(
      "tls_files_problem",
      "1 while this witness's key or certificate files are faulty; `pointsman status` has details.",
      tls.warnings.some(({ code }) => code === "tls_files"),
    ),
    gauge(
      "certificate_expiry_timestamp_seconds",
      "Unix time at which the certificate of this witness, or of a connected witness or agent, expires.",
      expiries,
    ),
    gauge(
      "certificate_warning_timestamp_seconds",
      "Unix time from which the certificate of a machine, a person or a CA is due to be replaced.",
      [...tls.certificates, ...(tls.people ?? []), ...authoritiesOf(tls.certificates)].map((one) => ({
        labels: { identity: one.name },
        value: warningTimeOf(one) / 1000,
      })),
    ),
    counter(
      "logins_refused_total",
      "Requests refused because of their certificate, token or role.",
      refusedLogins,
    ),
  ];
}

function receiverFamilies({ receivers }: StatusReport): Family[] {
  if (receivers === undefined) return [];
  return [
    gauge(
      "notify_owed_events",
      "Events not yet delivered to the receiver.",
      receivers.map(({ receiver, owed }) => ({ labels: { receiver }, value: owed })),
    ),
    gauge(
      "notify_failing",
      "1 while a message to the receiver has failed and is being retried.",
      receivers.map(({ receiver, failing }) => ({ labels: { receiver }, value: Number(failing !== null) })),
    ),
  ];
}

/** Query counts of the embedded name server. */
function dnsFamilies({ dns }: Figures): Family[] {
  if (dns === null) return [];
  const { udpQueries, tcpQueries, dropped, overload, limited } = dns;
  return [
    counter("name_server_questions_total", "Queries received by the embedded name server.", [
      { labels: { transport: "udp" }, value: udpQueries },
      { labels: { transport: "tcp" }, value: tcpQueries },
    ]),
    counter(
      "name_server_unanswered_total",
      "Queries without a full response: overload (too many queries), limited (response rate limit) or invalid (not a query).",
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
      "Incoming connections closed because they did not identify themselves or exceeded a limit.",
      [...refusedConnections, ...(dns === null ? [] : [["dns", dns.tcpRefused] as const])].map(
        ([port, value]) => ({ labels: { port }, value }),
      ),
    ),
    gauge("build_info", "The running release.", [{ labels: { version }, value: 1 }]),
    plain("process_cpu_seconds_total", "counter", "CPU time, user and system.", process.cpuSeconds),
    plain(
      "process_resident_memory_bytes",
      "gauge",
      "Resident memory; half of it is the shared Node.js binary.",
      process.residentBytes,
    ),
    plain(
      "process_start_time_seconds",
      "gauge",
      "Unix time at which this process started.",
      process.startSeconds,
    ),
    plain("nodejs_heap_size_used_bytes", "gauge", "JavaScript heap in use.", process.heapBytes),
  ];
}
