/**
 * To its clients, the admin API behaves like one register per group (I14): holds, resumes and reads through any witness
 * appear in one order that is consistent with real time. Groups are independent, so each history is checked separately.
 */
import type { AskedRequest, Clients } from "../clients.js";
import { Violation } from "../violation.js";
import { isLinearizable, type Operation } from "./linearizable.js";

/** Why the group is on hold; null: it is not. */
type Hold = string | null;

/** To be called at the end. */
export function checkHistory(clients: Clients, groups: readonly string[]): void {
  for (const group of groups) {
    const operations = clients.asked.flatMap((asked) => operationOn(group, asked));
    if (isLinearizable<Hold>(null, operations)) continue;
    const told = clients.asked.map(({ name, wish, askedAtMs, answeredAtMs }) => {
      return `${name} ${wish.wish} ${askedAtMs}-${answeredAtMs ?? ""}`;
    });
    throw new Violation("I14 Linearizable", `no order explains all answers on ${group}: ${told.join(", ")}`);
  }
}

function operationOn(
  group: string,
  { wish, name, askedAtMs, answeredAtMs, answers }: AskedRequest,
): Operation<Hold>[] {
  const answer = answers.find(({ kind }) => kind !== "refused");
  const times = { calledMs: askedAtMs, answeredMs: answeredAtMs ?? Number.POSITIVE_INFINITY };
  if (answer?.kind === "status") {
    const seen = answer.status.groups.find((report) => report.group.id === group)?.group.holdReason;
    if (seen === undefined) return [];
    // A failed switch also puts a group on hold, without any request.
    const isAsked = seen === null || seen.startsWith("client-");
    return [{ ...times, kind: isAsked ? "read" : "write", value: seen }];
  }
  // Definitely refused, or about another group.
  if ((answer === undefined && answeredAtMs !== null) || wish.group !== group) return [];
  // It may give way to a longer hold, and may expire; holds.ts checks when.
  if (wish.holdMs !== undefined)
    return [`${name}: ${name}`, null].map((value) => ({
      ...times,
      answeredMs: Number.POSITIVE_INFINITY,
      kind: "write",
      value,
    }));
  if (wish.wish === "hold") return [{ ...times, kind: "write", value: `${name}: ${name}` }];
  return wish.wish === "resume" ? [{ ...times, kind: "write", value: null }] : [];
}
