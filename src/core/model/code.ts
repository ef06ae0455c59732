/**
 * The closed list of codes with which a witness refuses a request. Stable: programs branch on them, people look them up
 * in docs/reference/errors.md, and a test compares the two. Each has its meaning and remedy; gRPC status is mapped in
 * one place (protocol/admin/grpc-status.ts).
 */
export const REFUSAL_CODES = {
  no_leader: [
    "no leader is known; nothing was done",
    "wait for an election; if it persists, check which witnesses are running and connected",
  ],
  not_leader: [
    "another witness leads; nothing was done",
    "retry; any witness forwards requests to the leader",
  ],
  unknown_outcome: [
    "the leader was lost before it answered; the request may have been decided",
    "the command retries for `--patience`; after that, check `pointsman status` before retrying",
  ],
  not_ready: [
    "the leader is still starting, or the cluster has no configuration yet; nothing was done",
    "try again in a moment",
  ],
  unknown_group: ["no group of that name is configured", "the message lists the names"],
  unknown_site: ["the group has no site of that name", "the message lists the names"],
  unknown_witness: ["no witness of that name is configured", "the message lists the names"],
  already_primary: ["the site is primary already", "nothing"],
  plan_running: ["a plan of the group is running; wait for it to end", "`pointsman watch GROUP`"],
  not_eligible: [
    "the site is not up and stable in the majority's view, fails a check for promotion, or the leader cannot run a hook or read a key of the switch; or a takeover is not needed, or not possible at this witness",
    "the message says what is missing; `pointsman explain GROUP` has details",
  ],
  not_held: ["the group is not on hold", "nothing"],
  not_proposed: [
    "no switch of the group waits for approval",
    "`pointsman explain GROUP`; a manual switchover needs no proposal",
  ],
  outdated: [
    "the group's epoch is not the one in the request, the proposal no longer matches what the witnesses see, another site is proposed now, or the replacement is called off already",
    "check `pointsman status`, and repeat the command if you still want it",
  ],
  no_plan: ["no plan of the group is running", "nothing"],
  too_late: [
    "the plan can no longer be stopped safely; it goes on",
    "wait until it ends, then `pointsman switchover GROUP --to SITE`",
  ],
  invalid: ["a field of the request is out of range", "the message names field, value and remedy"],
  busy: [
    "too many requests or proposals are waiting; try again",
    "try again; an interrupted watch resumes at `pointsman-resume-index`",
  ],
  member_exists: [
    "a witness of that name, or at that address, is a member already",
    "`pointsman members` lists them; use `members replace` for a lost witness",
  ],
  not_learner: ["the witness votes already", "nothing"],
  not_caught_up: [
    "the learner has not caught up with the log, or does not answer",
    "`pointsman members` shows its progress; was it started with an empty directory?",
  ],
  member_active: [
    "the witness to be replaced is still alive",
    "stop it first; `--force` if it only seems alive",
  ],
  change_running: [
    "another change of the members has not finished",
    "the message says which; wait, or cancel it",
  ],
  last_voter: ["the last voter cannot be removed", "add another witness first"],
  would_lose_quorum: [
    "too few running voters would be left for a majority",
    "bring another witness back first, or remove the dead one instead",
  ],
  older_release: [
    "a member runs an older release, which cannot read what would be written; nothing was done, upgrade it first",
    "the message names the members: upgrade them, or remove one that is permanently lost (`pointsman members remove`)",
  ],
  recovering: [
    "this witness lost a part of its log and is rebuilding it; ask another one",
    "ask another witness; check this one's disk",
  ],
  stopping: ["this witness is stopping; ask another one", "ask another witness"],
  session_expired: [
    "the client's session was forgotten; the request may have been decided when it was first asked",
    "`pointsman status` and `history`, then retry with a new session",
  ],
  session_stale: [
    "the client's session has moved on to a later write; this one's result is no longer stored",
    "`pointsman history`",
  ],
  no_identity: [
    "the caller has no certificate or token, or one that is foreign, expired or revoked; nothing was done",
    "give `--identity` or `--token-file`; on a witness's machine `sudo pointsman` needs neither",
  ],
  not_allowed: [
    "the caller's role does not allow it; nothing was done",
    "the message names the [role](operate/access.md#roles) that is needed",
  ],
  tls_required: [
    "the request came without TLS; nothing was done",
    "give `--identity`; revoke a token that was sent without TLS",
  ],
  token_exists: ["there is a token of that name already", "revoke it first, or choose another name"],
  unknown_token: ["there is no token of that name", "`pointsman access list`"],
  config_changed: [
    "somebody else has changed the configuration meanwhile; nothing was done",
    "read `pointsman config history` and `config diff FILE`, then apply again",
  ],
  config_conflict: [
    "the new configuration does not fit the cluster as it is now; nothing was done",
    "the message says what has to be done first",
  ],
  config_forbidden: [
    "the new configuration names a program or secret that a witness does not allow; nothing was done",
    "list it in the [local file](operate/changes.md#the-local-file) of that witness",
  ],
  trial_failed: [
    "something that is new in the configuration failed when the witnesses tried it; nothing was done",
    "correct the configuration or what it names; `--despite-trial` if the failure is expected",
  ],
  config_in_files: [
    "a restored cluster has not put its new configuration file in force yet; nothing was done",
    "see why in `pointsman status`",
  ],
} as const satisfies Record<string, readonly [meaning: string, remedy: string]>;

export type RefusalCode = keyof typeof REFUSAL_CODES;

/** All codes, for tables and checks. */
export const REFUSAL_CODE_LIST: readonly RefusalCode[] = Object.keys(REFUSAL_CODES) as RefusalCode[];

/** Refusals after which nothing was done and the same request may succeed at another witness or later. */
const NOTHING_DONE: ReadonlySet<RefusalCode> = new Set<RefusalCode>([
  "no_leader",
  "not_leader",
  "not_ready",
  "recovering",
  "stopping",
  "busy",
  "older_release",
]);

/** True if nothing was done and the request may be retried, here or at another witness. */
export function isSafeToRetry(code: RefusalCode): boolean {
  return NOTHING_DONE.has(code);
}
