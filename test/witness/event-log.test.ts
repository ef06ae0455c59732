/**
 * How loud a witness says what: who filters its log for warnings hears of every switch that failed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, siteId, term, witnessId } from "../../src/core/base/ids.js";
import type { Command } from "../../src/core/model/log/command.js";
import { type AuditRecord, EMPTY_STATE, type StepKey } from "../../src/core/model/state.js";
import { apply } from "../../src/core/state-machine/apply.js";
import { createLog } from "../../src/io/log/log.js";
import { logEvent } from "../../src/witness/event-log.js";
import { twoSites } from "../sim/two-sites.js";

const W_A = witnessId("w-a");
const ROUTE: StepKey = { group: "shop", epoch: epoch(1), step: "route", attempt: 1 };

/** The records of commands that follow each other, from an empty state. */
function recordsOf(commands: readonly Command[]): AuditRecord[] {
  let state = EMPTY_STATE;
  return commands.flatMap((command) => {
    const at = { index: logIndex(state.appliedIndex + 1), term: term(1) };
    const applied = apply(state, at, { atMs: 0, wallMs: 0, leader: W_A, request: null, command });
    assert.ok(applied.accepted, applied.reason);
    state = applied.state;
    return [...applied.records];
  });
}

/** `level event` of each line that the log holds at that level. */
function logged(records: readonly AuditRecord[], level: "info" | "warn", isFailed = false): string[] {
  const lines: string[] = [];
  const output = { write: (line: string) => void lines.push(line) };
  const log = createLog({ witness: "w-a", level, format: "json", output });
  for (const record of records)
    logEvent(log, { kind: "audit", record, ...(isFailed ? { failed: true } : {}) });
  return lines.map((line) => {
    const { level: said, event } = JSON.parse(line) as Record<string, string>;
    return `${said} ${event}`;
  });
}

const decision = { from: null, to: siteId("a"), reason: "", evidence: [], by: "policy" } as const;
const FAILED = {
  kind: "failed",
  code: "dns_badsig",
  message: "the key is wrong",
  retriable: false,
  detail: "",
} as const;
const BEFORE: readonly Command[] = [
  { kind: "configure", config: twoSites(), hash: "h" },
  { kind: "decide", group: "shop", epoch: epoch(1), plan: "initial", steps: ["route"], ...decision },
  { kind: "grant", group: "shop", epoch: epoch(1), site: siteId("a") },
  { kind: "begin", key: ROUTE, leader: W_A },
  { kind: "finish", key: ROUTE, outcome: FAILED, next: false },
];

test("a switch that failed and the hold that follows are errors", () => {
  const close = { kind: "close", group: "shop", epoch: epoch(1), status: "failed", reason: "route" } as const;
  const records = recordsOf([...BEFORE, { ...close, hold: "route failed" }]);
  assert.deepEqual(logged(records, "warn"), ["error plan_failed", "error hold"]);
});

test("a hold by a person and trouble that nothing is done about are warnings", () => {
  const records = recordsOf([
    BEFORE[0] as Command,
    { kind: "hold", group: "shop", by: "ann", reason: "repairs" },
    { kind: "note", group: "shop", code: "hold_blocks", message: "no primary", evidence: [] },
    { kind: "resume", group: "shop", by: "ann" },
  ]);
  assert.deepEqual(logged(records, "warn"), ["warn hold", "warn note"]);
  assert.ok(logged(records, "info").includes("info resume"));
});

test("a step that fails is a warning: it may be tried again without end", () => {
  assert.deepEqual(logged(recordsOf(BEFORE).slice(-1), "warn", true), ["warn step_finished"]);
});
