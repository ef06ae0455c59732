/** The demo's audit records, in the words that `status` uses. Pure. */

import { readFailover, reworded } from "../../core/model/legacy-text.js";
import type { AuditRecord } from "../../core/model/state.js";
import { formatOutcomes } from "../../text/outcome.js";

/** The end of a failover becomes its outcome. The demo has two sites, so the one that failed was the only other. */
export function demoRecord(record: AuditRecord, earlier: readonly AuditRecord[]): AuditRecord {
  const decision = earlier.findLast(({ kind, epoch }) => kind === "decision" && epoch === record.epoch);
  const [group, from, to] = readFailover(decision?.message ?? "");
  if (record.kind !== "plan_done" || decision === undefined || group === undefined)
    return { ...record, message: reworded(record.message) };
  const [what, standby] = [`failed over to ${to}`, `No standby until ${from} returns`];
  return {
    ...record,
    message: `${formatOutcomes([{ group, what, standby, tookMs: record.atMs - decision.atMs }])}.`,
  };
}
