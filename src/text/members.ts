/** The output of `pointsman members`: the members, their replication progress, and any running change. Pure. */
import type { MemberProgress, MemberReport, MembersReport } from "../core/model/admin.js";
import type { Member } from "../core/model/members.js";
import { isCaughtUp } from "../core/state-machine/validate-members.js";
import { SEE_STATUS } from "./service.js";
import { type Cell, columns } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { listed, plural, span } from "./words.js";

/** The whole table, with a headline above and what needs attention below. */
export function renderMembers(report: MembersReport, paint: Paint): string {
  const clean = printable(report);
  const voters = clean.members.filter(({ member }) => member.role === "voter").length;
  const learners = clean.members.filter(({ member }) => member.role === "learner").length;
  const leader = clean.leader === null ? paint.red("NO LEADER") : `leader ${paint.bold(clean.leader)}`;
  const counts = `${plural(voters, "voter")}${learners === 0 ? "" : `, ${plural(learners, "learner")}`}`;
  const lines = [`${leader}   ${counts}   answered by ${clean.witness}   log ${clean.lastIndex}`];
  const warnings = memberWarnings(clean.members, clean.clusterTimeMs);
  if (clean.changeRunning) warnings.push("a membership change is running; the next one has to wait");
  if (clean.leader !== clean.witness && clean.members.length > 0)
    warnings.push(
      `only the leader knows how much of the log each witness has${clean.leader === null ? "" : `, and its answer could not be fetched: run this on the machine of ${clean.leader}`}`,
    );
  if (clean.leader === null) warnings.push(`these are the last known members, running or not. ${SEE_STATUS}`);
  for (const warning of warnings) lines.push(paint.yellow(`! ${warning}`));
  if (clean.members.length === 0)
    lines.push("no configuration is replicated yet: the first leader will replicate it");
  else lines.push("", ...columns(table(clean, paint)));
  return lines.join("\n");
}

function table(report: MembersReport, paint: Paint): (Cell | string)[][] {
  const head = ["witness", "node", "role", "site", "disk", "log", "peers"];
  return [
    head.map((text) => ({ text, paint: paint.dim })),
    ...report.members.map(({ member, progress }) => [
      member.witness,
      String(member.node),
      member.replaces === null ? member.role : `${member.role} for node ${member.replaces}`,
      member.site ?? "-",
      member.disk === null ? "not seen yet" : "known",
      logCell(report, member, progress, paint),
      member.peers.join(", "),
    ]),
  ];
}

function logCell(
  report: MembersReport,
  member: Member,
  progress: MemberProgress | null,
  paint: Paint,
): Cell | string {
  if (member.node === report.leaderNode) return "leads";
  if (report.leader !== report.witness) return "?";
  const text = formatProgress(progress, report.lastIndex);
  if (progress?.refused != null || progress?.recovering === true) return { text, paint: paint.red };
  return progress?.active === true ? text : { text, paint: paint.yellow };
}

/** A member's progress: "complete", "12 entries to go", "snapshot 25 % of 52.0 MB", "no contact". */
export function formatProgress(progress: MemberProgress | null, lastIndex: number): string {
  if (progress?.refused != null) return `REFUSED: ${progress.refused}`;
  if (progress === null || !progress.active) return "no contact";
  if (progress.snapshot !== null) {
    const { confirmedBytes, totalBytes } = progress.snapshot;
    return totalBytes === null
      ? `snapshot, ${megabytes(confirmedBytes)} so far`
      : `snapshot ${percent(confirmedBytes, totalBytes)} of ${megabytes(totalBytes)}`;
  }
  if (progress.recovering) return "rebuilding its log";
  const missing = Math.max(0, lastIndex - progress.match);
  if (missing === 0) return "complete";
  return missing > MISSING_FEW
    ? `catching up, ${percent(progress.match, lastIndex)}`
    : `${plural(missing, "entry", "entries")} to go`;
}

/** Up to this many entries may simply be in flight. A larger count can mislead: a restore skips a million indices. */
const MISSING_FEW = 1000;

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

function percent(part: number, whole: number): string {
  return `${whole === 0 ? 100 : Math.min(100, Math.floor((100 * part) / whole))} %`;
}

/** What is wrong with the members, or still running; each line names the next step. */
export function memberWarnings(members: readonly MemberReport[], nowMs: number): string[] {
  const ofEach = members.flatMap(({ member, progress, rejoins }) => {
    const who = `${member.witness} (node ${member.node})`;
    const warnings: string[] = [];
    if (progress?.refused === "older_release") {
      warnings.push(
        `${who} runs an older release, which can no longer read the log: install the release of the others; its data directory can stay`,
      );
    } else if (progress?.refused != null) {
      const isReplaced = members.some((other) => other.member.replaces === member.node);
      const remedy =
        member.role === "learner" || isReplaced
          ? ""
          : `. If its disk is lost: pointsman members replace ${member.witness}`;
      warnings.push(
        `${who} is refused (${progress.refused}): a witness with another disk uses its name${remedy}`,
      );
    }
    if (progress?.recovering === true && member.role === "voter")
      warnings.push(
        `${who} has lost part of its log, and does not vote until it has it back. Check its disk. If this takes long, change the leader: pointsman transfer WITNESS`,
      );
    if (member.role === "voter" || rejoins === true) return warnings;
    if (member.role !== "learner") return [...warnings, `${who} has the role ${member.role}`];
    const age = span(nowMs - member.sinceMs);
    warnings.push(
      member.replaces === null
        ? `${who} has been a learner for ${age}: it receives the log and does not vote. When it has caught up: pointsman members promote ${member.witness}`
        : `${who} has been replacing node ${member.replaces} for ${age}, and votes as soon as it has caught up. To cancel that: pointsman members remove ${member.witness}`,
    );
    return warnings;
  });
  return [...takeoverWarnings(members), ...upgradeWarnings(members), ...ofEach];
}

function takeoverWarnings(members: readonly MemberReport[]): string[] {
  const awaited = members.flatMap(({ member, rejoins }) => (rejoins === true ? member.witness : []));
  if (awaited.length === 0) return [];
  const voters = members.flatMap(({ member }) => (member.role === "voter" ? member.witness : []));
  const vote = voters.length === 1 ? "votes, so do not restart it" : "vote";
  const rejoin =
    awaited.length === 1 ? "has yet to rejoin" : "rejoin automatically, shortly after two witnesses are back";
  return [
    `since the takeover, only ${listed(voters)} ${vote}. ${listed(awaited)} ${rejoin} (docs/incidents/no-leader.md#after-a-takeover)`,
  ];
}

/** Warns about members that still need the log format of an older release. */
function upgradeWarnings(members: readonly MemberReport[]): string[] {
  const holding = (why: string): string =>
    members
      .flatMap(({ member, progress }) => (progress?.holdsUpgrade === why ? [member.witness] : []))
      .join(", ");
  const [older, silent] = [holding("older_release"), holding("not_heard")];
  const reasons = [
    ...(older === "" ? [] : [`an older release runs at ${older}`]),
    ...(silent === "" ? [] : [`no contact with ${silent}`]),
  ];
  return reasons.length === 0
    ? []
    : [
        `the upgrade is not finished (${reasons.join("; ")}). Until every witness runs the new release, some of its features are refused, and each witness can still go back to the old one`,
      ];
}

/** True when a learner may be promoted: the log is there, and its disk is known. */
export function isReady({ member, progress }: MemberReport, report: MembersReport): boolean {
  return member.disk !== null && isCaughtUp(progress, report.lastIndex);
}
