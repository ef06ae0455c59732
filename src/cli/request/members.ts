/**
 * Fetches the member list, from the leader if it is reachable.
 *
 * Any witness knows the members, but only the leader knows their replication progress. The first response identifies
 * the leader, which is then asked too: through the witness that responded, which needs no further login, or else
 * directly, in case that witness cannot reach it. If both fail, the first response is used.
 */
import type { AdminResponse, MembersReport } from "../../core/model/admin.js";
import { Deadline } from "../../io/net/deadline.js";
import { CliError } from "../exit-codes.js";
import { type Answered, ask, askRequest, cutOff, expectKind } from "./ask.js";
import type { AskOptions } from "./options.js";

/** Maximum wait for the leader once another witness has answered. */
const LEADER_TIMEOUT_MS = 2_000;

/**
 * The members, from the leader if it is reachable, otherwise from the first witness that answers. Skips a witness that
 * has no leader and has not seen the change accepted at `changedAt`. As long as others answer, it also skips one that
 * knows no members, because its disk is empty.
 */
export async function askMembers(
  options: AskOptions,
  note: (text: string) => void,
  changedAt = 0,
): Promise<MembersReport> {
  const deadline = Deadline.in(options.timeout);
  const { answer: first, address } = await askOnce(options, note, changedAt);
  const at = first.members.findLast(({ member }) => member.node === first.leaderNode)?.member.admin;
  if (first.leader === null || first.leader === first.witness || at === undefined) return first;
  const leaderDeadline = deadline.within(LEADER_TIMEOUT_MS);
  for (const through of [address, at]) {
    const to = { ...options, address: [through], timeout: leaderDeadline.leftMs };
    try {
      const { report } = await askRequest(
        to,
        () => undefined,
        { kind: "members", fromLeader: true },
        "members",
      );
      // An admin address such as 0.0.0.0 may lead anywhere.
      if (report.witness === first.leader && report.members.length > 0) return report;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
    }
  }
  return first;
}

async function askOnce(
  options: AskOptions,
  note: (text: string) => void,
  changedAt: number,
): Promise<Answered<MembersReport>> {
  let blank: Answered<AdminResponse> | null = null;
  const asked = ask<AdminResponse>(options, note, async (connection, { leftMs }) => {
    const response = await connection.request({ kind: "members" }, leftMs);
    if (response.kind !== "members") return response;
    const { appliedIndex, leader, members, witness } = response.report;
    if (members.length === 0) blank ??= { answer: response, address: connection.address };
    return members.length === 0 || (appliedIndex < changedAt && leader === null) ? cutOff(witness) : response;
  });
  const { answer, address } = await asked.catch((error: unknown) => {
    if (blank === null || changedAt > 0 || !(error instanceof CliError)) throw error;
    return blank;
  });
  return { answer: expectKind(answer, "members").report, address };
}
