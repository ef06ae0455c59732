/** Whether the cluster can do without a witness for the time of a restart. What cannot be told counts as no. */
import { setTimeout as sleep } from "node:timers/promises";
import type { MemberReport, MembersReport, StatusReport } from "../core/model/admin.js";
import { isCaughtUp } from "../core/state-machine/validate-members.js";
import { Deadline } from "../io/net/deadline.js";
import { stopsWithoutLeader } from "../text/absence.js";
import { named } from "../text/words.js";
import { askRequest } from "./request/ask.js";
import { askMembers } from "./request/members.js";

/** How long the answer must hold: a dead witness may look alive for the default `viewTimeout`. Unit: ms. */
const STEADY_MS = 6000;
/** Long enough for a witness that was upgraded just before to come back. Unit: ms. */
const PATIENCE_MS = 15_000;
const POLL_MS = 500;
const ASK_MS = 5000;

/** Why the witness at that admin address must keep running; null: it may be restarted. Never rejects. */
export async function whyNeeded(address: string): Promise<string | null> {
  const deadline = Deadline.in(PATIENCE_MS);
  for (let steady: Deadline | null = null; ; await sleep(POLL_MS)) {
    const why = await look(address).catch(
      (error: Error) => `its cluster could not be asked (${error.message})`,
    );
    if (why !== null && deadline.leftMs === 0) return why;
    steady = why === null ? (steady ?? Deadline.in(STEADY_MS)) : null;
    if (steady?.leftMs === 0) return null;
  }
}

async function look(address: string): Promise<string | null> {
  const options = { address: [address], timeout: ASK_MS };
  const ignore = (): void => undefined;
  const members = await askMembers(options, ignore);
  if (members.leader === null) return "it knows of no leader, so nobody can tell whether the others run";
  const { status } = await askRequest(options, ignore, { kind: "status", linearizable: true }, "status");
  return whyNeededNow(status, members);
}

/** `status`: from the witness in question, and confirmed by a majority. `report`: from the leader, if possible. */
export function whyNeededNow(status: StatusReport, report: MembersReport): string | null {
  const { members } = report;
  if (members.length === 0) return "its cluster has no members yet";
  if (report.changeRunning) return "a change of the members is running";
  // No later moment would be better for the only witness, unless its restart interrupts a service.
  if (members.length === 1 && members[0]?.member.witness === status.witness) {
    const groups = status.groups.filter(stopsWithoutLeader).map(({ group }) => group.id);
    return groups.length === 0
      ? null
      : `it is the only witness, and there is no failsafe for ${named(groups)}`;
  }
  const voters = members.filter(({ member }) => member.role === "voter");
  const others = voters.filter(({ member }) => member.witness !== status.witness);
  if (others.length === voters.length) return null;
  const isFit = ({ member, progress }: MemberReport): boolean => {
    if (member.node === report.leaderNode) return true;
    if (report.witness === report.leader) return isCaughtUp(progress, report.lastIndex);
    // The leader's report did not arrive in time, but the log says whom the leader hears.
    return status.witnesses.some(({ witness, stale }) => witness === member.witness && !stale);
  };
  const needed = Math.floor(voters.length / 2) + 1;
  if (others.length < needed)
    return `the majority needs ${voters.length === 1 ? "its only voter" : "both voters"}`;
  const unfit = others.filter((one) => !isFit(one)).map(({ member }) => member.witness);
  return others.length - unfit.length >= needed
    ? null
    : `the majority needs it while ${named(unfit)} ${unfit.length === 1 ? "is" : "are"} down or behind`;
}
