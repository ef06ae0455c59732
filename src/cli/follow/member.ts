/**
 * Waits for a membership change to complete, and prints the new member's progress.
 *
 * It polls, as follow/plan.ts does: each response is complete, whichever witness is the leader by then.
 */
import type { MemberReport, MembersReport } from "../../core/model/admin.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { formatProgress, isReady } from "../../text/members.js";
import { type Cli, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import { CliError, calledOffError, EXIT } from "../exit-codes.js";
import { printAccepted } from "../render/accepted.js";
import { askMembers } from "../request/members.js";
import type { WaitOptions } from "../request/options.js";

/** The changes that can take a long time. */
export type WaitedChange = "add" | "promote" | "replace";

const POLL_MS = 500;

/** Waits until the accepted change of `witness` completes; throws `CliError` if it does not. */
export async function waitForMember(
  change: WaitedChange,
  witness: string,
  accepted: AcceptedResponse,
  options: WaitOptions,
  cli: Cli,
): Promise<void> {
  if (!options.json) printAccepted(accepted, options, cli);
  const endAt = Date.now() + options.waitTimeout;
  let node: number | null = null;
  let lastReported = "";
  let isUnreachable = false;
  const report = (words: string): void => {
    if (!options.json && words !== lastReported) cli.out(printable(`  ${words}`));
    lastReported = words;
  };
  while (Date.now() < endAt) {
    const timeout = Math.min(options.timeout, endAt - Date.now());
    const members = await look({ ...options, timeout }, accepted.index, (message) => {
      if (!isUnreachable) cli.note(`${message}. The change continues; retrying`);
      isUnreachable = true;
    });
    if (members !== null) isUnreachable = false;
    if (members !== null && members.appliedIndex >= accepted.index) {
      // The change concerns the newest member of that name at the time it was first seen applied.
      node ??= members.members.findLast(({ member }) => member.witness === witness)?.member.node ?? null;
      const found = members.members.find(({ member }) => member.node === node);
      if (found === undefined) throw cancelledError(witness, accepted, members);
      if (isAtEnd(change, found, members)) {
        finish(change, found, accepted, options, cli);
        return;
      }
      report(progressOf(found, members));
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new CliError(
    EXIT.unknown,
    "still_running",
    `${witness} is not ready after ${span(options.waitTimeout)} (${lastReported || "nothing is known of it yet"}). The change continues; to see its progress: pointsman members`,
    { index: accepted.index, node },
  );
}

/** Null if no witness could be reached; `onUnreachable` receives the reason. */
async function look(
  options: WaitOptions,
  changedAt: number,
  onUnreachable: (message: string) => void,
): Promise<MembersReport | null> {
  try {
    return await askMembers(options, () => undefined, changedAt);
  } catch (error) {
    if (!(error instanceof CliError) || error.exit !== EXIT.unreachable) throw error;
    onUnreachable(error.message);
    return null;
  }
}

function isAtEnd(change: WaitedChange, found: MemberReport, report: MembersReport): boolean {
  if (change === "add") return found.member.role === "voter" || isReady(found, report);
  return found.member.role === "voter" && !report.changeRunning;
}

function progressOf(found: MemberReport, report: MembersReport): string {
  const { member, progress } = found;
  const who = `${member.witness} (node ${member.node})`;
  if (report.leader === null) return `${who}: there is no leader at present; waiting for one`;
  if (report.leader !== report.witness)
    return `${who}: the leader ${report.leader}, which knows its progress, cannot be reached from here`;
  if (member.role === "voter") return `${who} votes; the change is being completed`;
  if (isReady(found, report)) return `${who} has caught up and is about to vote`;
  const far = formatProgress(progress, report.lastIndex);
  return progress?.active === true
    ? `${who}: ${far}`
    : `${who}: ${far}. Start it on its machine: pointsman run --config FILE --witness ${member.witness} --data EMPTY_DIRECTORY`;
}

function finish(
  change: WaitedChange,
  { member }: MemberReport,
  accepted: AcceptedResponse,
  options: WaitOptions,
  cli: Cli,
): void {
  const who = `${member.witness} (node ${member.node})`;
  const message =
    member.role === "voter"
      ? `${who} votes`
      : `${who} has caught up. To let it vote: pointsman members promote ${member.witness}`;
  if (options.json) cli.json({ index: accepted.index, node: member.node, role: member.role, message });
  else cli.out(printable(message));
  if (change !== "add" && !member.inDocument) {
    cli.note(
      `Now put ${member.witness} at ${member.peers.join(", ")} into the configuration, raise its "version", and copy it to all witnesses`,
    );
  }
}

function cancelledError(witness: string, accepted: AcceptedResponse, report: MembersReport): CliError {
  return calledOffError(
    `${witness} is no longer a member: somebody removed it. To see who: pointsman history`,
    { index: accepted.index, members: report.members.map(({ member }) => member) },
  );
}
