/**
 * Witnesses and agents.
 *
 * Limits on what identified witnesses and agents can send. A newer release, a faulty process or an impostor could send
 * anything.
 */

/**
 * Size of a frame (one unit of data on the peer port), including those sent to agents. A message about a thousand
 * groups takes a tenth of this. Unit: bytes.
 */
export const FRAME_BYTES_MAX = 4 * 1024 * 1024;

/** Length of a human-readable message. Senders truncate longer ones, and receivers reject them. Unit: UTF-16 units. */
export const PEER_TEXT_MAX = 4096;

/**
 * Length of the name of a witness, site, target or request. A configuration allows 63 characters for each part of a
 * name. Unit: UTF-16 units.
 */
export const PEER_NAME_MAX = 1024;

/** Log entries in one frame. A leader sends 256 KiB of entries at a time. */
export const FRAME_ENTRIES_MAX = 16_384;

/** Size of the context of a Raft message: an 8-byte tag, or the marker of a leadership transfer. Unit: bytes. */
export const CONTEXT_BYTES_MAX = 1024;

/** Targets that one witness can report on, and therefore checks in the whole cluster. */
export const OBSERVATIONS_MAX = 16_384;

/** Faults of one group that one witness can report. A group has a few of its own, and a few for each site. */
export const GROUP_FAULTS_MAX = 1024;

/** Addresses of one witness, typically one per network carrier. */
export const PEER_ADDRESSES_MAX = 16;

/** Size of the leader's report of the members. Unit: bytes. */
export const MEMBERS_REPORT_BYTES_MAX = 64 * 1024;

/** Size of a snapshot. Unit: bytes. */
export const SNAPSHOT_BYTES_MAX = 1024 * 1024 * 1024;

/** Size of one chunk of a snapshot. Unit: bytes. */
export const CHUNK_BYTES_MAX = 256 * 1024;

/** Members of each kind in a snapshot's Raft membership. */
export const SNAPSHOT_MEMBERS_MAX = 1024;

/** Size of a snapshot's Raft membership. Unit: bytes. */
export const SNAPSHOT_HEAD_BYTES_MAX = 16 * 1024;

/** Failsafe members of one group: the agents of all sites but the primary. */
export const FAILSAFE_MEMBERS_MAX = 1024;

/** Rate limit for the failsafe's messages from one agent to another, on each path. An agent sends a few a second. */
export const AGENT_MESSAGE_RATE = {
  /** Failsafe messages per second from one agent to another. Further ones are dropped. */
  perSecond: 200,
  /** Burst of failsafe messages from one agent to another. */
  burst: 400,
} as const;

/** Size of a frame between two agents. It holds a request for each of 1,024 groups. Unit: bytes. */
export const DIRECT_FRAME_BYTES_MAX = 128 * 1024;

/** Agents that the configuration does not list, and that one witness listens to at a time. Further ones are refused. */
export const UNLISTED_AGENTS_MAX = 16;

/** Groups of one agent. */
export const AGENT_GROUPS_MAX = 1024;

/** Ports of one group's checks that a witness tells an agent. Further ones are left out. */
export const CHECKED_PORTS_MAX = 16;

/** Entries of one group's `ports` that an agent reports. A host that joins cannot copy a longer fence. */
export const REPORTED_PORTS_MAX = 64;

/** Commands to an agent, or their outcomes, for one group. A plan waits for one at a time. */
export const GROUP_ORDERS_MAX = 16;

/** Findings of one witness in the trial of a new configuration. */
export const TRIAL_FINDINGS_MAX = 2000;

/** Concurrent configuration trials at one witness, counted separately for clients and for other witnesses. */
export const TRIALS_MAX = 4;

/** Duration of one configuration trial. Unit: ms. */
export const TRIAL_MS_MAX = 30_000;
