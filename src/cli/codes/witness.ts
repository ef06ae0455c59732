/** The codes that a witness or an agent reports about itself, its host and the other witnesses. */

import { HOST_CODES } from "../../agent/host/host-error.js";
import type { StorageCode } from "../../format/storage-error.js";
import type { SecretErrorCode } from "../../io/secrets/secret.js";
import {
  REFUSAL_REASONS,
  SNAPSHOT_FAILURES,
  type TransportErrorCode,
} from "../../protocol/transport/errors.js";
import { type CodeTable, MEANING, REMEDY, rowsOf } from "../../text/codes/table.js";
import { ADMIN_SERVER_CODES } from "../../witness/admin/error.js";
import { METRICS_CODES } from "../../witness/metrics/server.js";

type Explained<Code extends string> = Readonly<Record<Code, readonly [meaning: string, remedy: string]>>;

const TRANSPORT: Explained<TransportErrorCode> = {
  TRANSPORT_ADDRESS_INVALID: ["a listen or peer address is not `host:port`", "correct `peer`"],
  TRANSPORT_PORT_IN_USE: [
    "the peer address is taken by another process",
    "`ss -ltnp` shows it; often a second witness on this machine",
  ],
  TRANSPORT_ADDRESS_UNAVAILABLE: [
    "no interface of this machine has the peer address, or the name does not resolve",
    "correct `peer`; is the interface up?",
  ],
  TRANSPORT_LISTEN_FAILED: [
    "listening on the peer address failed for another reason",
    "the message includes the system error",
  ],
  TRANSPORT_OPTIONS_INVALID: ["a peer is named twice, or the witness is its own peer", "correct `witnesses`"],
};

const STORAGE: Explained<StorageCode> = {
  STORAGE_IN_USE: [
    "the data directory is in use by another process",
    "stop the other witness, or give this one its own directory",
  ],
  STORAGE_OTHER_CLUSTER: ["the directory has been used in another cluster", "correct `--data` or `cluster`"],
  STORAGE_OTHER_WITNESS: [
    "the directory has been used by another cluster member",
    "correct `--data` or `--witness`",
  ],
  STORAGE_OTHER_AGENT: [
    "the directory belongs to another agent",
    "give each agent its own `data`, or move the file to `epochs.json.old` if the agent was renamed",
  ],
  STORAGE_NEWER_FORMAT: ["a newer release wrote the directory, or a snapshot in it", "start that release"],
  STORAGE_NO_PARENT: ["the parent directory does not exist", "create it; is the disk mounted?"],
  STORAGE_NOT_A_DIRECTORY: ["part of the path is not a directory", "correct `--data`"],
  STORAGE_READ_ONLY: [
    "the file system is mounted read-only",
    "look at the kernel log first, then mount it read-write",
  ],
  STORAGE_PERMISSION: ["permission denied", "`chown -R` the directory to the user that runs the witness"],
  STORAGE_FULL: [
    "the disk is full, while appending or writing a snapshot",
    "free space, start again; nothing acknowledged is lost",
  ],
  STORAGE_CORRUPT: [
    "the data is damaged beyond repair, or an older copy was restored",
    "the message says which part; remove the directory and replace the witness (`pointsman members replace`)",
  ],
  STORAGE_IO: ["reading or writing failed for another reason", "check the kernel log"],
  STORAGE_CLOSED: ["a write came after the storage was closed", "a bug: please report it"],
};

const SECRETS: Explained<SecretErrorCode> = {
  secret_missing: ["the environment variable or the file does not exist", "set it where the witness runs"],
  secret_unreadable: [
    "the file is unreadable, or readable only by root",
    "`chown` it to the user that runs the witness, and run `config check --witness` as that user",
  ],
  secret_malformed: [
    "it is not a key of a usual length",
    "for a name server, save just the base64 text, or the whole output of `tsig-keygen`",
  ],
};

export const WITNESS: readonly CodeTable[] = [
  {
    heading: "A witness does not start: addresses (exit 69)",
    columns: [MEANING, REMEDY],
    rows: [
      ...rowsOf(ADMIN_SERVER_CODES),
      [
        "metrics_listen",
        METRICS_CODES.metrics_listen,
        "the message includes the system error; correct `metrics`",
      ],
      [
        "dashboard_listen",
        "the witness cannot listen on its dashboard address",
        "the message gives the cause; correct `dashboard`, or set `listen.dashboard` in the [local file](operate/changes.md#the-local-file)",
      ],
      ...rowsOf(TRANSPORT),
      [
        "dns_listen_in_use",
        "another program is using the address of the name server",
        "on port 53 this is often systemd-resolved: listen on this host's own address",
      ],
      [
        "dns_listen_denied",
        "ports below 1024 need a capability",
        "`AmbientCapabilities=CAP_NET_BIND_SERVICE`, or another port",
      ],
      ["dns_listen_address", "this host does not have the address of the name server", "correct `dns`"],
      ["dns_listen", "listening for DNS failed for another reason", "the message includes the system error"],
    ],
  },
  {
    heading: "The disk (exit 74)",
    text: `All these errors stop the witness: after a failed write it cannot know what is on the disk, and must read everything again.
Acknowledged writes are safe as long as a majority of witnesses keeps its data.`,
    columns: [MEANING, REMEDY],
    rows: rowsOf(STORAGE),
  },
  {
    heading: "Secrets",
    columns: [MEANING, REMEDY],
    rows: [
      ...rowsOf(SECRETS),
      [
        "tls_files",
        "a file with a key, a certificate or a token is missing, damaged, readable by everybody, or does not match the others",
        "the message names file and remedy; a running process keeps its previous certificate, and a witness without one does not start (exit 78)",
      ],
      ["secret_file_open", "a warning: every user of the machine can read the file", "`chmod 600`"],
    ],
  },
  {
    heading: "What a witness says about itself",
    columns: [MEANING],
    rows: [
      [
        "disk_stalled",
        "its disk has not finished a write for longer than an election timeout, or has recovered; see [Messages about a disk](incidents/witness.md#messages-about-a-disk)",
      ],
      [
        "node_http2",
        "anybody who reaches the ports of this witness or agent can crash its Node.js: use [a newer one](reference/security.md#advisories-of-dependencies), or a firewall",
      ],
      [
        "stranger",
        "a connection to one of its ports was closed, because it did not identify itself in time, or because there were too many: if the address is not one of yours, block it in the firewall",
      ],
      [
        "peer_fault",
        "a message from a witness or an agent could not be processed, and the connection was closed: the log names the address; please report it",
      ],
      [
        "stalled",
        "the process was paused; it abstains until it has fresh probe results; see [A witness was paused](incidents/witness.md#a-witness-was-paused)",
      ],
      ["log_anomaly", "two logs contradict each other: a data directory was removed, restored or copied"],
      [
        "local_file",
        "its [local file](operate/changes.md#the-local-file) has errors, or lacks what the command line leaves out",
      ],
      [
        "config_forbidden",
        "the configuration names a program or secret that this witness's local file does not allow, so the witness will not run or send it",
      ],
      ["config_differs", "its configuration file has been edited but not applied, or lists no other witness"],
      [
        "config_refused",
        "the leader's own configuration is newer than the replicated one but cannot be applied; the message says why, and what to do first",
      ],
      [
        "admin_socket",
        "the [local socket](operate/certificates.md#when-everything-has-expired) could not be created, often because the path of the data directory is too long; the witness runs without it",
      ],
      [
        "notify_failed",
        "a receiver did not accept a notification, which is tried again; or a mail server refused some of its addresses; see [When a receiver is unreachable](reference/events.md#when-a-receiver-is-unreachable)",
      ],
      [
        "token_expires",
        "in `status` and in the log: a token expires within 14 days; grant a new one, then revoke the old one",
      ],
      [
        "power_off_failed",
        "the [`powerOff` hook](guides/two-locations.md#power-fencing) failed, and is run again; in readiness: it could not start, or its rehearsal fails",
      ],
      [
        "agent_twice",
        "two machines run one agent: find out which is the clone and shut it down, or give each agent its own name",
      ],
      [
        "superseded",
        "another witness has taken over; this one [rejoins by itself](incidents/no-leader.md#after-a-takeover)",
      ],
      [
        "no_voice",
        "it cannot vote yet: the cluster has not formed, or formed without its disk; see [The first start](start/from-files.md#the-first-start)",
      ],
    ],
  },
  {
    heading: "What an agent says about its host",
    text: `The agent's log has these codes; each message names cause and remedy.
[The reference](reference/agent.md) says what the agent does to its host, and how to check it by hand.`,
    columns: [MEANING, REMEDY],
    rows: [
      [
        "reload_failed",
        "`agent reload` could not start a new process; unless the log says that it handed over, the old one still runs",
        "correct what the log names, and reload again",
      ],
      [
        "agent_not_running",
        "`agent reload` found no agent with the cluster and name in the file",
        "start the agent; after a change of `cluster` or `agent`, stop it and start it",
      ],
      [
        "agent_running",
        "an agent with this name is already running on this host",
        "stop the other one, or give this one another name (`agent` in its file)",
      ],
      [
        "gate_gap",
        "the primary's gate was shut for a time, without a switch",
        "the message has the cause; if the link or the hosts are often this slow, raise `timings.lease`",
      ],
      [
        "gate_failed",
        "the gate could not be set up, opened or shut",
        "the message has the reason; until it is fixed, the site cannot become primary",
      ],
      [
        "services_missing",
        "the agents of one site list `services` for the group, and those of another do not",
        "add them to the agent's file at that site, and run `sudo pointsman agent units`",
      ],
      [
        "start_failed",
        "a unit of `services` did not start",
        "read the unit's journal on that host; the agent keeps trying while its site is primary",
      ],
      [
        "stop_failed",
        "a unit of `services` did not stop, so no other site may start it",
        "stop it by hand, or power that host off; the agent keeps trying",
      ],
      [
        "stop_too_short",
        "the group's `stop` leaves an agent's services too little time, so the agent does not start them",
        "raise `fence.agent.stop` in the witnesses' configuration, or lower `stop` in the agent's file",
      ],
      [
        "data_missing",
        "only one of the group's `data` and the agent's `database` is configured",
        "add the other one",
      ],
      [
        "data_job_failed",
        "an agent could not promote, drain, stop, start or rebuild its database",
        "the message says why; also see `pointsman agent check` and the database's log on that host",
      ],
      [
        "standby_impostor",
        "another server, such as a copy of the standby, replicates under the standby's name",
        "give it a name, login or slot of its own; until then, `loss: none` allows no failover to that site",
      ],
      [
        "rejoin_waits",
        "a former primary has data that the present one lacks, and stays as it is",
        "clients may have seen those writes succeed. Copy what you need to the primary, then run `pointsman rejoin GROUP --site SITE --discard`. Or go back to that site, which sets aside the present primary's newer writes instead: hold the group, stop the primary's database server, run `pointsman switchover GROUP --to SITE --primary-down --despite-checks`, and resume",
      ],
      [
        "demote_failed",
        "the `demote` hook failed or was interrupted, and is not run again",
        "the gate is shut, so this host serves nobody; stop or demote the service here by hand",
      ],
      [
        "shutdown_as_primary",
        "the host shuts down while it is still a primary, so clients wait for a failover or for its return",
        "see `pointsman status` and `pointsman history` on another machine",
      ],
      [
        "wrong_site",
        "the configuration lists this agent at a different site from the one in its own file; its host does not serve",
        "correct the site in the configuration, or in the agent's file and restart the agent",
      ],
      [
        "stale_epoch",
        "the witnesses use a lower epoch than this host has seen: their state was restored from a backup, or another takeover was undone",
        "`pointsman resume` gives the group a higher one",
      ],
      ...rowsOf(HOST_CODES),
    ],
  },
  {
    heading: "Why a witness refuses another witness, or an agent",
    text: "The log has these codes on both sides.",
    columns: [MEANING],
    rows: [
      ...rowsOf(REFUSAL_REASONS),
      [
        "other_disk",
        "the cluster knows this witness with another disk: its data directory was [wiped or replaced](incidents/witness.md#the-disk-was-wiped)",
      ],
      [
        "no_member",
        "the witness is not a member, or it runs an older release, which can no longer read the log; the message says which",
      ],
      [
        "older_release",
        "the other witness runs an older release, which can no longer read the log: upgrade it",
      ],
    ],
  },
  {
    heading: "Why a snapshot did not reach a witness",
    text: `The leader's log has these codes; the first three are also in the receiver's.
The leader tries again.`,
    columns: [MEANING],
    rows: rowsOf(SNAPSHOT_FAILURES),
  },
];
