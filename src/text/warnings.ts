/**
 * What is wrong according to a status report, and what to do about it: whole cluster first, then each group. Pure.
 */

import { shortened } from "../core/base/shortened.js";
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import type { GapSeries } from "../core/model/agents/gap.js";
import { type Condition, type ConditionCode, findCondition } from "../core/model/status/condition.js";
import { diagnose } from "../core/model/status/diagnose.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { formatHold } from "./hold.js";
import { lastHeard } from "./leaderless.js";
import { memberWarnings } from "./members.js";
import { isLed } from "./service.js";
import { tlsWarnings } from "./tls.js";
import { instant, listed, span } from "./words.js";

/** If the last contact with the leader is older than this, the whole report may be stale. Unit: ms. */
const CONTACT_OLD_MS = 5_000;
/** Number of committed but unapplied entries above which a witness's report is stale. */
const APPLY_LAG = 100;

/** A state that this release does not recognise never counts as healthy. */
export const UNRECOGNIZED_WARNING =
  "the witness reports a state that this command does not know: use the command from the witness's release";

/** Warnings about the cluster and the answering witness. */
export function clusterWarnings(status: StatusReport): string[] {
  const { raft, witness } = status;
  const warnings: string[] = [];
  if (!isLed(status)) {
    warnings.push(`${lastHeard(status)}: only its own probes, and what agents tell it, are current`);
  } else if (status.leaderContactAgeMs !== null && status.leaderContactAgeMs > CONTACT_OLD_MS) {
    warnings.push(
      `${witness} last heard from the leader ${span(status.leaderContactAgeMs)} ago: this report may be old. Ask another witness (--address)`,
    );
  }
  if (hasUnrecognized({ ...status, groups: [] })) warnings.push(UNRECOGNIZED_WARNING);
  if (raft.noVoice !== null) warnings.push(raft.noVoice);
  if (raft.recovering) {
    warnings.push(
      `${witness} has lost part of its log, and does not vote until it has it back. Check its disk`,
    );
  }
  if (raft.disk.stalledMs !== null) {
    warnings.push(
      `the disk of ${witness} has not finished a write for ${span(raft.disk.stalledMs)}: ${witness} does not vote meanwhile, and cannot lead. Check the disk`,
    );
  }
  if (raft.commit - raft.applied > APPLY_LAG) {
    warnings.push(
      `this report is old: ${witness} has applied the log only up to ${raft.applied} of ${raft.commit}. Ask another witness (--address)`,
    );
  }
  if (status.configRefusal !== null) {
    warnings.push(refusedConfigWarning(status.configRefusal));
  } else if (status.configVersion === null) {
    warnings.push("no configuration is replicated yet: the first leader will replicate it");
  } else if (status.configDiffers) {
    warnings.push(editedFileWarning(witness));
  }
  if (status.loneFile !== undefined) warnings.push(loneFileWarning(witness, status.loneFile));
  for (const { site, by, reason, sinceWallMs } of status.maintenance ?? []) {
    warnings.push(
      `site ${site} has been under maintenance since ${instant(sinceWallMs)} (${by}${reason === "" ? "" : `: ${reason}`}): no group fails over to it. When the work is done: pointsman drain-site ${site} --back`,
    );
  }
  warnings.push(...memberWarnings(status.members, status.clusterTimeMs));
  for (const record of isLed(status) ? status.witnesses : []) {
    const age = span(status.clusterTimeMs - record.sinceMs);
    if (record.stale) {
      warnings.push(
        `${record.witness} is stale: nothing was heard from it for ${age}, so what it sees counts as unknown. Is it running and connected?`,
      );
    } else if (record.abstaining) {
      warnings.push(
        `${record.witness} was paused ${age} ago, so what it sees does not count until it has repeated its checks`,
      );
    }
  }
  for (const { witness: peer, slowMs } of raft.peers) {
    if (slowMs !== null)
      warnings.push(`${peer} answers, but has written nothing for ${span(slowMs)}. Check its disk`);
  }
  const silent = raft.peers
    .filter((peer) => (!peer.active || peer.silentMs !== null) && peer.witness !== witness)
    .map((peer) => (peer.silentMs === null ? peer.witness : `${peer.witness} for ${span(peer.silentMs)}`));
  if (silent.length > 0) warnings.push(`the leader hears nothing from ${listed(silent)}`);
  for (const { receiver, owed, failing } of status.receivers ?? []) {
    if (failing !== null)
      warnings.push(
        `receiver ${receiver} has not been notified since ${instant(failing.sinceWallMs)}, and ${owed === 1 ? "1 event is waiting" : `${owed} events are waiting`} for it (${failing.error}). The witnesses keep trying; test it with \`pointsman notify test ${receiver}\``,
      );
  }
  return [...warnings, ...tlsWarnings(status.tls)];
}

export function editedFileWarning(witness: string): string {
  return `the configuration file of ${witness} has been edited, which changes nothing: put it in force with \`pointsman config apply FILE\`, or replace it with the output of \`pointsman config show\``;
}

/** Not among the warnings, so that an upgrade does not set off everybody's `status --check`. */
export function unstatedFenceLines({ unstatedFences = [] }: StatusReport): string[] {
  const [first] = unstatedFences;
  if (first === undefined) return [];
  return [
    `no \`fence\` is configured for ${shortened(unstatedFences, 5)}, so a site that is cut off keeps serving. Add agents with \`pointsman invite agent ${first} --site SITE\`, or, if the service stores nothing, write \`fence: none\` with \`pointsman config apply\``,
  ];
}

export function loneFileWarning(witness: string, path: string): string {
  return `${path} on ${witness} lists no other witness, so ${witness} would found a second cluster if it lost its data. Copy \`witnesses\` from \`pointsman config show\` into that file, also in configuration management; no restart is needed`;
}

/** The warning that the answering witness's newer configuration file is not used. `refusal`: why, and what to do. */
export function refusedConfigWarning(refusal: string): string {
  return `the new configuration file is not used yet: ${refusal}. The leader applies the file automatically once nothing blocks it`;
}

/**
 * Warnings about one group, apart from its policy status, which has its own line. `nowMs`: cluster time.
 * `isShort`: leave out what the group's first line and its policy status say.
 */
export function groupWarnings(report: GroupReport, nowMs: number | null = null, isShort = false): string[] {
  const { group, standing } = report;
  const conditions = diagnose(report, nowMs);
  const on = <Code extends ConditionCode>(
    code: Code,
    describe: (one: Condition<Code>) => string,
  ): string | null => {
    const found = findCondition(conditions, code);
    return found === undefined ? null : describe(found);
  };
  return [
    hasUnrecognized(report) ? UNRECOGNIZED_WARNING : null,
    on("on_hold", ({ remedy }) => {
      const end = group.hold?.untilMs === undefined ? `\`${remedy}\`` : "it ends";
      return `${formatHold(group, nowMs)}, no automatic switch before ${end}: ${group.holdReason ?? "no reason was kept"}`;
    }),
    on("awaits_approval", ({ facts, remedy }) => {
      const isShown = isShort && standing.code === "awaits_approval";
      return `${isShown ? "to answer" : `a switch to ${facts.to} waits for your answer`}: ${remedy}, or pointsman reject ${group.id} --reason WHY`;
    }),
    !isShort && findCondition(conditions, "ticket_revoked")
      ? `no site is primary: ${group.ticket.site ?? "the last one"} has lost that role, and no site has taken over yet`
      : null,
    on(
      "routed_elsewhere",
      ({ facts }) => `clients are still sent to ${facts.site}, although ${group.ticket.site} is primary`,
    ),
    on(
      "records_outdated",
      ({ facts }) =>
        `the changed records are not written yet, and the leader keeps trying [${facts.code}]: ${facts.message}`,
    ),
    on(
      "new_checks_fail",
      ({ facts }) =>
        `${facts.length === 1 ? "a new check has" : "new checks have"} not passed yet: ${listed(facts)}. The primary site does not count as down because of that, but a site that fails one cannot take over. Is the address right?`,
    ),
    on(
      "sites_failed",
      ({ facts, remedy }) =>
        `${listed(facts)} failed to take over. To let the group move there again: ${remedy}`,
    ),
    on("recent_gaps", ({ facts, remedy }) => `${formatGaps(facts, nowMs)}. See: ${remedy}`),
  ].filter((text) => text !== null);
}

export function formatGaps(
  { count, longestMs, sinceMs, untilMs, site, cause, bound }: GapSeries,
  nowMs: number | null,
): string {
  const ago = nowMs === null ? "within the last hour" : `${span(Math.max(0, nowMs - untilMs))} ago`;
  const what =
    count === 1
      ? `for ${bound === undefined ? "" : `${bound} `}${span(longestMs)}, ${ago}`
      : `${count} times in ${span(untilMs - sinceMs)}, for up to ${span(longestMs)}; last ${ago}`;
  return `the gate at ${site} shut clients out ${what}, because ${cause}`;
}
