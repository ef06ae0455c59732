/**
 * The only place that converts between refusals and gRPC statuses.
 *
 * The status is for generic tooling (retry policies, dashboards); the stable code in the trailing metadata is for
 * programs. UNAVAILABLE guarantees that nothing was done, so a client may retry blindly. `unknown_outcome` must
 * therefore never map to UNAVAILABLE, DEADLINE_EXCEEDED or ABORTED, which libraries retry.
 */

import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { witnessId } from "../../core/base/ids.js";
import type { Refusal } from "../../core/model/admin.js";
import type { RefusalCode } from "../../core/model/code.js";
import { openRefusalCode } from "./open-sets.js";

/** gRPC status of each refusal. */
export const GRPC_STATUS: Readonly<Record<RefusalCode, status>> = {
  no_leader: status.UNAVAILABLE,
  not_leader: status.UNAVAILABLE,
  unknown_outcome: status.UNKNOWN,
  not_ready: status.UNAVAILABLE,
  unknown_group: status.NOT_FOUND,
  unknown_site: status.NOT_FOUND,
  unknown_witness: status.NOT_FOUND,
  already_primary: status.FAILED_PRECONDITION,
  plan_running: status.FAILED_PRECONDITION,
  not_eligible: status.FAILED_PRECONDITION,
  not_held: status.FAILED_PRECONDITION,
  not_proposed: status.FAILED_PRECONDITION,
  outdated: status.FAILED_PRECONDITION,
  no_plan: status.FAILED_PRECONDITION,
  too_late: status.FAILED_PRECONDITION,
  invalid: status.INVALID_ARGUMENT,
  busy: status.RESOURCE_EXHAUSTED,
  member_exists: status.ALREADY_EXISTS,
  not_learner: status.FAILED_PRECONDITION,
  not_caught_up: status.FAILED_PRECONDITION,
  member_active: status.FAILED_PRECONDITION,
  change_running: status.FAILED_PRECONDITION,
  last_voter: status.FAILED_PRECONDITION,
  would_lose_quorum: status.FAILED_PRECONDITION,
  older_release: status.FAILED_PRECONDITION,
  recovering: status.UNAVAILABLE,
  stopping: status.UNAVAILABLE,
  session_expired: status.FAILED_PRECONDITION,
  session_stale: status.FAILED_PRECONDITION,
  no_identity: status.UNAUTHENTICATED,
  not_allowed: status.PERMISSION_DENIED,
  tls_required: status.UNAUTHENTICATED,
  token_exists: status.ALREADY_EXISTS,
  unknown_token: status.NOT_FOUND,
  config_changed: status.FAILED_PRECONDITION,
  config_conflict: status.FAILED_PRECONDITION,
  config_forbidden: status.FAILED_PRECONDITION,
  trial_failed: status.FAILED_PRECONDITION,
  config_in_files: status.FAILED_PRECONDITION,
};

/** Trailing metadata: the stable code. */
const CODE_KEY = "pointsman-code";
/** Trailing metadata: name of the leading witness, when one is known. */
const LEADER_KEY = "pointsman-leader";
/** Trailing metadata of a terminated watch: the position to resume from. */
export const RESUME_INDEX_KEY = "pointsman-resume-index";
export const RESUME_SEQ_KEY = "pointsman-resume-seq";

/** The status with which grpc-js ends a call. */
export interface GrpcStatus {
  readonly code: status;
  readonly details: string;
  readonly metadata: Metadata;
}

/** The status that carries a refusal. */
export function toGrpcStatus(refusal: Refusal): GrpcStatus {
  const { code } = refusal;
  const metadata = new Metadata();
  metadata.set(CODE_KEY, code);
  if (refusal.leader !== null) metadata.set(LEADER_KEY, refusal.leader);
  return { code: GRPC_STATUS[code], details: refusal.message, metadata };
}

/** The refusal that a status carries; null when it came from somewhere else (the network, a proxy, the library). */
export function fromGrpcStatus(error: Pick<ServiceError, "details" | "metadata">): Refusal | null {
  const code = metadataText(error.metadata, CODE_KEY);
  if (code === null) return null;
  const leader = metadataText(error.metadata, LEADER_KEY);
  return {
    kind: "refused",
    code: openRefusalCode.decode(code),
    message: error.details,
    leader: leader === null ? null : witnessId(leader),
  };
}

/** The first value of a key as text, or null. */
function metadataText(metadata: Metadata | undefined, key: string): string | null {
  const value = metadata?.get(key)[0];
  return typeof value === "string" ? value : null;
}

/** The status for a bug. It tells the client nothing about the cause. */
export function internalStatus(): GrpcStatus {
  return {
    code: status.INTERNAL,
    details: "internal error; see the witness's log",
    metadata: new Metadata(),
  };
}
