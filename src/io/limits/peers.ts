/**
 * Limits on what identified witnesses and agents may send: a newer release, a damaged one or somebody who says
 * to be one may send anything.
 */

/** One frame, also what an agent hears: a word on each of a thousand groups has a tenth of it. Unit: bytes. */
export const FRAME_BYTES_MAX = 4 * 1024 * 1024;
/** A text for people; longer ones are cut when written and refused when read. Unit: UTF-16 units. */
export const PEER_TEXT_MAX = 4096;
/** A name of a witness, site, target or request; documents allow 63 for each part. Unit: UTF-16 units. */
export const PEER_NAME_MAX = 1024;

/** Log entries in one frame; a leader sends 256 KiB of them at a time. */
export const FRAME_ENTRIES_MAX = 16_384;
/** The context of a Raft message: an 8-byte mark, or the word of a transfer. Unit: bytes. */
export const CONTEXT_BYTES_MAX = 1024;
/** Observations in one view: the targets of the whole cluster. */
export const OBSERVATIONS_MAX = 16_384;
/** Faults of one group that a witness reports: a few of its own, and a few for each site. */
export const GROUP_FAULTS_MAX = 1024;
/** Addresses of one witness, one for each carrier. */
export const PEER_ADDRESSES_MAX = 16;

/** A snapshot, and one chunk of it. Unit: bytes. */
export const SNAPSHOT_BYTES_MAX = 1024 * 1024 * 1024;
export const CHUNK_BYTES_MAX = 256 * 1024;
/** Members in one list of a snapshot's configuration, and the bytes of all lists. */
export const SNAPSHOT_MEMBERS_MAX = 1024;
export const SNAPSHOT_HEAD_BYTES_MAX = 16 * 1024;

/** Groups of one agent. */
export const AGENT_GROUPS_MAX = 1024;
/** Orders, or outcomes, of one group: a plan waits for one at a time. */
export const GROUP_ORDERS_MAX = 16;

/** Most findings of one witness in the trial of a configuration. */
export const TRIAL_FINDINGS_MAX = 2000;
/** Trials that run at once at one witness: those for its own clients, and as many for other witnesses. */
export const TRIALS_MAX = 4;
/** The longest that a witness tries a configuration. Unit: ms. */
export const TRIAL_MS_MAX = 30_000;
