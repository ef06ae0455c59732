/**
 * Fetches the member list, from the leader if it is reachable.
 *
 * Any witness knows the members, but only the leader knows their replication progress. The first response identifies
 * the leader, which is then asked too; if it is unreachable from here, the first response is used.
 */
import type { AdminResponse, MembersReport } from "../../core/model/admin.js";
import { Deadline } from "../../io/net/deadline.js";
import { CliError } from "../exit-codes.js";
import { ask, cutOff, expectKind } from "./ask.js";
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
  const first = await askOnce(options, note, changedAt);
  const at = first.members.findLast(({ member }) => member.node === first.leaderNode)?.member.admin;
  if (first.leader === null || first.leader === first.witness || at === undefined) return first;
  const timeout = deadline.within(LEADER_TIMEOUT_MS).leftMs;
  const second = await askOnce({ ...options, address: [at], timeout }, () => undefined, 0).catch(
    (error: unknown) => {
      if (error instanceof CliError) return first;
      throw error;
    },
  );
  // An admin address such as 0.0.0.0 may lead anywhere.
  return second.witness === first.leader ? second : first;
}

async function askOnce(
  options: AskOptions,
  note: (text: string) => void,
  changedAt: number,
): Promise<MembersReport> {
  let blank: MembersReport | null = null;
  const asked = ask<AdminResponse>(options, note, async (connection, { leftMs }) => {
    const response = await connection.request({ kind: "members" }, leftMs);
    if (response.kind !== "members") return response;
    const { appliedIndex, leader, members, witness } = response.report;
    if (members.length === 0) blank ??= response.report;
    return members.length === 0 || (appliedIndex < changedAt && leader === null) ? cutOff(witness) : response;
  });
  const { answer } = await asked.catch((error: unknown) => {
    if (blank === null || changedAt > 0 || !(error instanceof CliError)) throw error;
    return { answer: { kind: "members", report: blank } as const };
  });
  return expectKind(answer, "members").report;
}
