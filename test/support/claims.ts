/** Compares what the subject of a notification says about shop with a status of the same time. */
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";

const CLAIMS: readonly (readonly [RegExp, (shop: GroupReport, status: StatusReport) => boolean])[] = [
  [/^earlier, /, () => true],
  [/NOT SERVED$/, ({ clients }) => clients?.state === "not_served"],
  [/served again$/, ({ clients }) => clients?.state === "served"],
  [/not ready to fail over$/, ({ readiness }) => readiness?.state !== "ready"],
  [/ready for a failover again$/, ({ readiness }) => readiness?.state === "ready"],
  [/FAILED OVER from a to b$/, ({ group }) => group.ticket.site === "b"],
  [/^NO LEADER/, (_, { raft }) => raft.leader === null],
  [/^leader heard again/, (_, { raft }) => raft.leader !== null],
  [/^witness back/, (_, { witnesses }) => witnesses.length > 1 && witnesses.every(({ stale }) => !stale)],
];

/** The subject, if none of these reports bears it out, or if it has no place in a takeover. */
export function falseClaims(subject: string, reports: readonly StatusReport[]): string[] {
  const claim = subject.replace(/^TAKEOVER: | \(cluster \w+\)$/g, "");
  const [, holds] = CLAIMS.find(([words]) => words.test(claim)) ?? [];
  const isTrue = reports.some(
    (status) => status.groups[0] !== undefined && holds?.(status.groups[0], status),
  );
  return isTrue ? [] : [claim];
}
