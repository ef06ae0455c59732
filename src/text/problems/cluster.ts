/** The problems of the cluster, and of the witness that answers. */
import type { StatusReport } from "../../core/model/admin.js";
import type { Severity } from "../../core/model/status/condition.js";
import { hasUnrecognized } from "../../protocol/protobuf/unrecognized.js";
import { formatInUse } from "../failsafe.js";
import { memberWarnings } from "../members.js";
import { isElection, isLed } from "../service.js";
import { tlsWarnings } from "../tls.js";
import { type Problem, type ProblemCode, type ProblemFacts, problem } from "./problem.js";

/** If the last contact with the leader is older than this, the whole report may be stale. Unit: ms. */
const CONTACT_OLD_MS = 5_000;
/** Number of committed but unapplied entries above which a witness's report is stale. */
const APPLY_LAG = 100;

export function clusterProblems(status: StatusReport): Problem[] {
  const { raft, witness, clusterTimeMs: nowMs, tls, unstatedFences } = status;
  const found: Problem[] = [];
  const add = <Code extends ProblemCode>(
    code: Code,
    facts: ProblemFacts<Code>,
    severity: Severity = "warning",
  ): void => void found.push(problem(code, severity, facts));
  if (!isLed(status)) found.push(leaderProblem(status));
  else if ((status.leaderContactAgeMs ?? 0) > CONTACT_OLD_MS || raft.commit - raft.applied > APPLY_LAG)
    add("report_old", { witness });
  if (hasUnrecognized({ ...status, groups: [] })) add("unrecognized", null);
  if (raft.noVoice !== null) add("witness_no_vote", { message: raft.noVoice });
  if (raft.recovering) add("witness_recovering", { witness });
  if (raft.disk.stalledMs !== null) add("witness_disk", { witness, forMs: raft.disk.stalledMs });
  if (status.configRefusal !== null) add("config_refused", { message: status.configRefusal });
  else if (status.configVersion === null) add("config_missing", null);
  else if (status.configDiffers) add("config_edited", { witness });
  if (status.loneFile !== undefined) add("config_lone", { witness, path: status.loneFile });
  for (const one of status.maintenance ?? []) add("maintenance", one);
  for (const message of memberWarnings(status.members, nowMs)) add("membership", { message });
  for (const record of isLed(status) ? status.witnesses : []) {
    const facts = { witness: record.witness, forMs: nowMs - record.sinceMs };
    if (record.stale) add("witness_silent", { ...facts, hasTls: tls?.mode === "require" });
    else if (record.abstaining) add("witness_paused", facts);
  }
  for (const { witness: peer, active, slowMs, silentMs } of raft.peers) {
    if (slowMs !== null) add("witness_disk", { witness: peer, forMs: slowMs });
    if ((!active || silentMs !== null) && peer !== witness)
      add("witness_unreached", { witness: peer, forMs: silentMs });
  }
  for (const { failing, ...receiver } of status.receivers ?? [])
    if (failing !== null) add("receiver_fails", { ...receiver, failing });
  for (const message of tlsWarnings(tls)) add("tls", { message });
  // These two are no alarms, so that an upgrade does not set off everybody's `status --check`.
  for (const { code, message } of tls?.mode === "off" ? tls.warnings : [])
    add("tls", { message: `${message} [${code}]` }, "notice");
  if (unstatedFences !== undefined) add("fence_unstated", { groups: unstatedFences }, "notice");
  if (isLed(status) && isEmpty(status)) add("no_groups", null);
  return found;
}

/** For a witness that is not led. */
export function leaderProblem(status: StatusReport): Problem {
  const { raft, witness, leaderContactAgeMs, unheard = [], members, groups } = status;
  const severity = isElection(status) ? "warning" : "critical";
  if (raft.outdated !== undefined) return problem("outdated", severity, { message: raft.outdated });
  const voters = members.flatMap(({ member }) => (member.role === "voter" ? member.witness : []));
  const heard = unheard.length === 0 ? [] : voters.filter((one) => one !== witness && !unheard.includes(one));
  const serving = formatInUse(groups.map(({ failsafe }) => failsafe));
  return problem("no_leader", severity, {
    witness,
    leaderContactAgeMs,
    unheard,
    heard,
    voters: voters.length,
    serving,
  });
}

/** Whether the cluster has no groups, as opposed to a filter that matches none. */
export function isEmpty({ selection, groups }: StatusReport): boolean {
  return (selection?.configured ?? groups.length) === 0;
}
