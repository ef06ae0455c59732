/** What witnesses say when all of them have applied the same, for the ledger to compare. */
import type { AuditRecord } from "../../../src/core/model/state.js";
import { until } from "../../support/until.js";
import type { Cluster } from "./cluster.js";
import type { Testimony } from "./soak-ledger.js";

/** Waits until these rest at the same place of the log. Nobody may write any more. */
export function testimonies(cluster: Cluster, ids: readonly string[]): Promise<Testimony[]> {
  return until(
    `${ids.join(", ")} rest at the same place of the log`,
    async () => {
      const look = () => Promise.all(ids.map((id) => cluster.status(id)));
      const before = await look();
      const histories: AuditRecord[][] = [];
      for (const id of ids) histories.push(await cluster.history(id));
      const after = await look();
      if (new Set([...before, ...after].map(({ raft }) => raft.applied)).size !== 1) return null;
      return ids.map((witness, i) => ({
        witness,
        history: histories[i] ?? [],
        groups: (after[i]?.groups ?? []).map(({ group }) => group),
      }));
    },
    { everyMs: 500 },
  );
}
