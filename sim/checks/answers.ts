/**
 * Clients get truthful answers (S2, I14). Each write puts its own name into the audit record it causes, so the final
 * log shows its outcome. Accepted: present once, at the index in the answer. Refused: absent, even if copies of the
 * write were still in flight. Unknown or unanswered: present at most once. A repeated named write gets the same answer.
 */

import type { AdminResponse } from "../../src/core/model/admin.js";
import { isSafeToRetry } from "../../src/core/model/code.js";
import { isNote } from "../../src/core/model/record.js";
import type { AuditKind, AuditRecord } from "../../src/core/model/state.js";
import type { AskedRequest, Clients } from "../clients.js";
import { Violation } from "../violation.js";

/** Where a record names the client that caused it; other parts may quote the reason of an earlier write. */
const CAUSE: Readonly<Partial<Record<AuditKind, RegExp>>> = {
  hold: / is on hold \((client-\d{5})/,
  resume: / again \((client-\d{5})/,
  decision: /, by (client-\d{5}): /,
  proposal: / is rejected by (client-\d{5})/,
  abort: / is stopped by (client-\d{5})/,
  note: /(?: granted by | revoked by | invited by | certificate by | maintenance \(|^)(client-\d{5})/,
  config: /, asked for by (client-\d{5})/,
  member: /(client-\d{5})/,
};

/** Call at the end, when no client is waiting, with every audit record of the run. */
export function checkAnswers(clients: Clients, records: readonly AuditRecord[]): void {
  const causedBy = new Map<string, AuditRecord[]>();
  for (const record of records) {
    const name = CAUSE[isNote(record) ? "note" : record.kind]?.exec(record.message)?.[1];
    if (name === undefined) continue;
    const known = causedBy.get(name) ?? [];
    // One write decides the plans of all groups that move together, and may note that hosts are off.
    const isPartOfDecision = known.some(
      ({ index, kind, group }) => kind === "decision" && index === record.index && group !== record.group,
    );
    if (!isPartOfDecision) causedBy.set(name, [...known, record]);
  }
  for (const asked of clients.asked) {
    if (asked.wish.wish === "status") continue;
    const caused = causedBy.get(asked.name) ?? [];
    const wrong = asked.wish.patient ? checkPatient(asked, caused) : checkImpatient(asked, caused);
    if (wrong === null) continue;
    const detail = `${asked.wish.wish} of ${asked.name} at ${asked.process.id}, told ${JSON.stringify(asked.answers)}, left ${JSON.stringify(caused)}`;
    throw new Violation("S2 ToldIsTrue", `${wrong}: ${detail}`);
  }
}

function checkImpatient(
  { answers, wish, process, incarnation }: AskedRequest,
  caused: readonly AuditRecord[],
): string | null {
  const [answer] = answers;
  if (answers.length > 1) return "answered twice";
  if (answer === undefined && process.incarnation === incarnation && !process.paused) return "never answered";
  return checkOutcome(answer, wish.wish === "transfer", caused);
}

function checkPatient(
  { answers, answeredAtMs }: AskedRequest,
  caused: readonly AuditRecord[],
): string | null {
  const told = answers.filter((answer) => !isOpen(answer));
  if (answeredAtMs === null) return "never got a definite answer";
  const texts = new Set(told.map((answer) => JSON.stringify({ ...answer, leader: null })));
  if (texts.size > 1) return "got conflicting answers";
  return checkOutcome(told[0], false, caused);
}

function checkOutcome(
  answer: AdminResponse | undefined,
  leavesNothing: boolean,
  caused: readonly AuditRecord[],
): string | null {
  if (caused.length > 1) return "applied twice";
  if (answer?.kind === "refused" && answer.code !== "unknown_outcome" && caused.length > 0)
    return "refused and applied";
  if (answer?.kind === "accepted" && !leavesNothing && caused[0]?.index !== answer.index)
    return "accepted but not in the log";
  return null;
}

function isOpen(answer: AdminResponse): boolean {
  return answer.kind === "refused" && (answer.code === "unknown_outcome" || isSafeToRetry(answer.code));
}
