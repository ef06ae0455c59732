/** The two ways in which a driver tells its database's history. */
import assert from "node:assert/strict";
import type { Branch } from "../../../src/core/model/database/history.js";
import type { Database } from "../../../src/kinds/databases/contract.js";
import { until } from "../../support/until.js";

export function reported({ database }: { database: Database }): Promise<readonly Branch[]> {
  return until("it reports a history", async () => (await database.read()).history?.branches);
}

/** Fails unless the verdict on the fingerprints in `expected` is `isRewritten`. */
export async function inspected(
  { database }: { database: Database },
  expected: readonly Branch[] = [],
  isRewritten = false,
): Promise<readonly Branch[]> {
  const { history, message } = await database.run({ kind: "inspect", expected }, AbortSignal.timeout(60_000));
  assert.ok(history, message);
  assert.equal(history.isRewritten ?? false, isRewritten);
  return history.branches;
}
