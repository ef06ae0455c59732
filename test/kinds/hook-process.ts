/** Watches a process that a hook has started. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { until } from "../support/until.js";

/** A zombie has ended too. */
export async function untilEnded(pid: number): Promise<void> {
  assert.ok(pid > 0);
  await until(`process ${pid} has ended`, async () => {
    const stat = await readFile(`/proc/${pid}/stat`, "utf8").catch(() => null);
    return stat === null || /\) Z /.test(stat);
  });
}
