/**
 * The closed list of codes with which a witness refuses a request. Stable: programs branch on them, people look them up
 * in docs/errors.md, and a test compares the two. Each line says what it means; gRPC status is mapped in one place
 * (protocol/admin/grpc-status.ts).
 */
export const REFUSAL_CODES = {
  no_leader: "no leader is known; nothing was done",
  not_leader: "another witness leads; nothing was done",
  unknown_outcome: "the leader was lost before it answered; the request may have been decided",
  not_ready: "the leader is still starting, or the cluster has no configuration yet; nothing was done",
  unknown_group: "no group of that name is configured",
  unknown_site: "the group has no site of that name",
  unknown_witness: "no witness of that name is configured",
  already_primary: "the site is primary already",
  plan_running: "a plan of the group is running; wait for it to end",
  not_eligible:
    "the site is not up and stable in the majority's view, fails a check for promotion, or the leader cannot run a hook or read a key of the switch",
  not_held: "the group is not on hold",
  not_proposed: "no switch of the group waits for approval",
  outdated:
    "the group's epoch is not the one in the request, the proposal no longer matches what the witnesses see, or another site is proposed now",
  no_plan: "no plan of the group is running",
  too_late: "the plan can no longer be stopped safely; it goes on",
  invalid: "a field of the request is out of range",
  busy: "too many requests or proposals are waiting; try again",
  member_exists: "a witness of that name, or at that address, is a member already",
  not_learner: "the witness votes already",
  not_caught_up: "the learner has not caught up with the log, or does not answer",
  member_active: "the witness to be replaced is still alive",
  change_running: "another change of the members has not finished",
  last_voter: "the last voter cannot be removed",
  would_lose_quorum: "too few running voters would be left for a majority",
  older_release:
    "a member runs an older release, which cannot read what would be written; nothing was done, upgrade it first",
  recovering: "this witness lost a part of its log and is rebuilding it; ask another one",
  stopping: "this witness is stopping; ask another one",
  session_expired:
    "the client's session was forgotten; the request may have been decided when it was first asked",
  session_stale: "the client's session has moved on to a later write; this one's result is no longer stored",
  no_identity:
    "the caller has no certificate or token, or one that is foreign, expired or revoked; nothing was done",
  not_allowed: "the caller's role does not allow it; nothing was done",
  tls_required: "the request came without TLS; nothing was done",
  token_exists: "there is a token of that name already",
  unknown_token: "there is no token of that name",
  config_changed: "somebody else has changed the configuration meanwhile; nothing was done",
  config_conflict: "the new configuration does not fit the cluster as it is now; nothing was done",
  config_forbidden:
    "the new configuration names a program or secret that a witness does not allow; nothing was done",
  trial_failed:
    "something that is new in the configuration failed when the witnesses tried it; nothing was done",
  config_in_files: "the cluster takes its configuration from the witnesses' files; nothing was done",
} as const satisfies Record<string, string>;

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
