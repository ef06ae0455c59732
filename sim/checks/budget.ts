/**
 * The budget of automatic switches is respected (S5): no window of its length has more decisions than it allows, unless
 * an operator resumed the group in between. The continuation of a failed switch is part of that switch, and a repeat at
 * the site that holds the ticket does not count, nor does a shutdown move.
 */

import type { ClusterConfig } from "../../src/core/model/config.js";
import type { AuditRecord } from "../../src/core/model/state.js";
import { setOf } from "../../src/core/model/together.js";
import { Violation } from "../violation.js";
import { isExpiry } from "./holds.js";

const MOVE = /^(failover|failback|switchover) of \S+ from .* by policy: (?!site \S+ is shutting down)/;

/** To be called at the end, with every audit record of the run in order. */
export function checkBudget(config: ClusterConfig, records: readonly AuditRecord[]): void {
  for (const { id, budget } of config.groups) {
    if (budget === undefined) continue;
    const { switches, withinMs } = budget;
    let moved: number[] = [];
    let isAutomatic = false;
    let hasFailed = false;
    for (const { group, kind, message, atMs, index } of records) {
      if (group !== id) continue;
      if (kind === "resume" && !isExpiry({ kind, message })) moved = [];
      if (kind === "plan_done" && isAutomatic) moved.push(atMs);
      if (kind === "decision") {
        isAutomatic = MOVE.test(message);
        const recent = moved.filter((endedAtMs) => endedAtMs > atMs - withinMs);
        const followsPartner =
          setOf(config, id).length > 0 && /by policy: the [\w ]+? to \w+ failed/.test(message);
        if (isAutomatic && !hasFailed && !followsPartner && recent.length >= switches)
          throw new Violation(
            "S5 Budget",
            `index ${index}: after ${recent.length} automatic switches in ${withinMs} ms: ${message}`,
          );
      }
      hasFailed = kind === "plan_failed" || (hasFailed && kind !== "plan_done");
    }
  }
}
