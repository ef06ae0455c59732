/**
 * The closed sets in responses, each with the values it had in 0.2.0 or when it was introduced.
 *
 * Never add a value to a row: 0.2.0 clients reject any response that contains an unknown value. A new value goes into
 * `ADDED` in vocabulary.ts. Only a new set gets a new row.
 */

interface FirstValues {
  /** Replaces a value missing from `ADDED`, so it is pessimistic. Null: the message is not sent. */
  readonly fallback: string | null;
  readonly values: ReadonlySet<string>;
}

function frozen(fallback: string | null, values: string): FirstValues {
  return { fallback, values: new Set(values.split(/\s+/)) };
}

export const FIRST_VALUES = {
  AUDIT_KIND: frozen(
    "note",
    `config observation witness decision step_begun step_finished grant plan_done plan_failed
    plan_rolled_back hold resume note member proposal abort`,
  ),
  BACKUP_CHUNK: frozen(null, "start part end"),
  CONFIG_SOURCE: frozen("cluster", "files cluster"),
  EVIDENCE_KIND: frozen("ambiguous", "ok definite ambiguous stall start"),
  FENCE: frozen("none", "none exec agent"),
  MEMBER_ROLE: frozen("learner", "voter learner"),
  MODE: frozen("hold", "automatic hold approve"),
  MOVE_STATUS: frozen("failed", "done failed rolled_back"),
  OPINION: frozen("unknown", "up down unknown"),
  OUTCOME_KIND: frozen("unknown", "done failed unknown"),
  PLAN_KIND: frozen("failover", "initial failover failback switchover rollback"),
  PLAN_REMEDY: frozen("repair", "wait despite_checks repair"),
  PLAN_STATUS: frozen("failed", "running done failed rolled_back"),
  RAFT_ROLE: frozen("candidate", "leader follower candidate pre-candidate"),
  REACHED: frozen("announced", "announced observed"),
  READINESS_STATE: frozen("not_ready", "ready pending not_ready"),
  REFUSAL_CODE: frozen(
    "unknown_outcome",
    `no_leader not_leader unknown_outcome not_ready unknown_group unknown_site unknown_witness
    already_primary plan_running not_eligible not_held not_proposed outdated no_plan too_late invalid
    busy member_exists not_learner not_caught_up member_active change_running last_voter
    would_lose_quorum older_release recovering stopping session_expired session_stale no_identity
    not_allowed tls_required token_exists unknown_token config_changed config_conflict config_forbidden
    trial_failed config_in_files`,
  ),
  STANDING_ACTION: frozen("switch", "stay switch plan"),
  STEP_NAME: frozen("verify", "precheck fence drain promote route verify announce"),
  STEP_STATUS: frozen("unknown", "pending begun done failed unknown skipped"),
  TICKET_STATUS: frozen("revoked", "none held revoked"),
  TLS_MODE: frozen("prefer", "off prefer require"),
  TOKEN_ROLE: frozen("operator", "viewer operator heartbeat"),
  TRIAL_OUTCOME: frozen("failed", "passed failed forbidden"),
  WATCH_EVENT: frozen(null, "started audit role routed warning"),
};

export type SetName = keyof typeof FIRST_VALUES;
