/** The last moves of each group: what is kept, for how long, in how many bytes, and that it is read back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, nodeId, term } from "../../../src/core/base/ids.js";
import { decodeState, encodeState } from "../../../src/core/model/log/snapshot.js";
import { MOVE_TEXT_MAX, MOVES_MAX, movesOf } from "../../../src/core/model/move.js";
import { HISTORY_MAX, type State } from "../../../src/core/model/state.js";
import { previewSteps } from "../../../src/core/plan/plan.js";
import { indexAfterRestore, restoredState } from "../../../src/core/state-machine/restore.js";
import { explain, movesReport } from "../../../src/core/witness/status/report.js";
import {
  A,
  ALL_STEPS,
  B,
  config,
  DONE,
  decideCommand,
  FAILED,
  group,
  LEADER,
  type Log,
  runToEnd,
  withPrimary,
} from "../model/fixture.js";

const TWO_GROUPS = config([group(), group({ id: "mail" })]);

/** Site a is primary, which no move tells of, and the log has that version. */
function atVersion(version = 3): Log {
  const log = withPrimary(TWO_GROUPS);
  log.must({ kind: "upgrade", version, nodes: log.state.members.map(({ node }) => node) });
  return log;
}

function decide(log: Log, change: Parameters<typeof decideCommand>[0] = {}): void {
  const from = log.group.ticket.site;
  const next = { epoch: epoch(log.group.lastEpoch + 1), from, to: from === A ? B : A };
  log.must(decideCommand({ ...next, plan: "switchover", by: "ann", ...change }));
}

function move(log: Log, change: Parameters<typeof decideCommand>[0] = {}): void {
  decide(log, change);
  runToEnd(log);
}

function rollBack(log: Log, reason: string): void {
  log.must({
    kind: "close",
    group: "shop",
    epoch: log.plan.epoch,
    status: "rolled_back",
    reason,
    hold: null,
  });
}

function restored(state: State): State {
  return restoredState(state, {
    config: TWO_GROUPS,
    nodes: [4, 5, 6].map(nodeId),
    nextNode: nodeId(7),
    index: indexAfterRestore(state),
    term: term(9),
    by: LEADER,
    wallMs: 1.8e12,
    skippedEpochs: 10,
    what: "restored",
  });
}

test("a move keeps its steps with their attempts, times and outcomes, and the time of both clocks", () => {
  const log = atVersion();
  decide(log, { steps: ["precheck", "fence", "route"] });
  const start = log.nowMs;
  const run = (step: "precheck" | "fence", attempt: number, outcome: typeof DONE): void => {
    const key = { group: "shop", epoch: epoch(2), step, attempt };
    log.must({ kind: "begin", key, leader: LEADER }, 10);
    log.must({ kind: "finish", key, outcome, next: outcome === DONE }, 100);
  };
  run("precheck", 1, DONE);
  run("fence", 1, FAILED);
  run("fence", 2, FAILED);
  assert.deepEqual(movesOf(log.group), [], "it has not ended");
  rollBack(log, "fence failed");
  const times = (begunMs: number) => ({ begunAtMs: start + begunMs, finishedAtMs: start + begunMs + 100 });
  assert.deepEqual(movesOf(log.group), [
    {
      epoch: 2,
      kind: "switchover",
      from: A,
      to: B,
      by: "ann",
      reason: "because",
      status: "rolled_back",
      endReason: "fence failed",
      startedAtMs: start,
      endedAtMs: start + 331,
      startedWallMs: 1.7e12 + start,
      endedWallMs: 1.7e12 + start + 331,
      steps: [
        { step: "precheck", status: "done", attempt: 1, ...times(10), code: null },
        { step: "fence", status: "failed", attempt: 2, ...times(230), code: "exit_1" },
        { step: "route", status: "pending", attempt: 0, begunAtMs: null, finishedAtMs: null, code: null },
      ],
    },
  ]);
});

test("before log version 3 the state holds nothing that an older release would not write", () => {
  const log = atVersion(2);
  move(log);
  decide(log);
  assert.doesNotMatch(JSON.stringify([log.state, restored(log.state)]), /moves|startedWallMs/);
  log.must({ kind: "upgrade", version: 3, nodes: log.state.members.map(({ node }) => node) });
  runToEnd(log);
  const [kept, ...others] = movesOf(log.group);
  assert.deepEqual([kept?.startedWallMs, others], [1.7e12 + log.plan.startedAtMs, []]);
});

test("the last twenty stay when another group overruns the history, and still tell how long steps take", () => {
  const log = atVersion();
  for (let i = 0; i < MOVES_MAX + 3; i++) move(log);
  for (let i = 0; i < HISTORY_MAX; i++) log.must({ kind: "hold", group: "mail", by: "ann", reason: `${i}` });
  assert.ok(log.state.history.every((record) => record.group === "mail"));
  assert.deepEqual(
    movesReport(log.state, "shop")?.moves.map((one) => one.epoch),
    Array.from({ length: MOVES_MAX }, (_, i) => i + 5),
  );
  const route = previewSteps(group(), log.group, A, log.state.history).steps.find(
    ({ step }) => step === "route",
  );
  assert.deepEqual([route?.usualMs, route?.runs], [1, MOVES_MAX]);
  assert.equal(
    explain(log.state, "shop", { nowMs: log.nowMs, heard: [] }, null)?.report.group.moves,
    undefined,
  );
  assert.equal(movesReport(log.state, "constructor"), null);
});

test("long texts are cut, and never within a character", () => {
  const log = atVersion();
  decide(log, { reason: "𝄞".repeat(5000), by: "b".repeat(500) });
  rollBack(log, "e".repeat(5000));
  const [kept] = movesOf(log.group);
  assert.match(kept?.reason ?? "", /^𝄞+\.\.\.$/u);
  assert.equal(kept?.endReason?.length, MOVE_TEXT_MAX);
  assert.ok((log.group.moves?.[0]?.length ?? 0) < 600);
});

test("a restore keeps the moves, adds the one that it cuts short, and corrects one whose rollback it calls off", () => {
  const log = atVersion();
  const results = (): string[] =>
    (movesReport(restored(log.state), "shop")?.moves ?? []).map((one) => `${one.epoch} ${one.status}`);
  move(log);
  assert.deepEqual(results(), ["2 done"]);
  decide(log);
  assert.deepEqual(results(), ["2 done", "3 failed"]);
  rollBack(log, "no");
  assert.deepEqual(results(), ["2 done", "3 failed"]);
});

test("the moves of a thousand groups, also of removed ones, are read back to the byte from small parts", () => {
  const log = atVersion();
  const reason = "site a is down: web is down for 3 of 3 witnesses (connection refused by 10.1.0.10:80)";
  for (let i = 0; i < MOVES_MAX; i++) move(log, { reason, steps: ALL_STEPS });
  // A field that stands behind the moves has to stay there.
  const many = (prefix: string, length: number): State["groups"] =>
    Object.fromEntries(
      Array.from({ length }, (_, i) => [
        `${prefix}${i}`,
        { ...log.group, id: `${prefix}${i}`, automaticAtMs: [i] },
      ]),
    );
  const state: State = { ...log.state, groups: many("g", 990), retired: many("gone", 10) };
  const [head = new Uint8Array(), ...parts] = encodeState(state);
  assert.ok(parts.every(({ length }) => length < 80 * 1024));
  assert.ok(parts.reduce((sum, { length }) => sum + length, 0) < 6e6);
  assert.ok(JSON.stringify(decodeState([head, ...parts])) === JSON.stringify(state));
  for (const moves of ['[["g0","nonsense"]]', '[["g0",7]]', "[[]]", "7"])
    assert.match(
      JSON.stringify(decodeState([head, Buffer.from(`\u0004{"moves":${moves}}`)])),
      /^{"error":"part 2/,
    );
});

test("a state is refused if any field of a move is damaged, missing or too many", () => {
  const log = atVersion();
  move(log);
  const row = JSON.parse(log.group.moves?.[0] ?? "") as unknown[];
  const isRead = (moveRow: readonly unknown[]): boolean => {
    const shop = { ...log.group, moves: [JSON.stringify(moveRow)] };
    return !("error" in decodeState(encodeState({ ...log.state, groups: { shop } })));
  };
  const withStep = (step: readonly unknown[]): unknown[] => row.with(12, [step]);
  const step = [0, 3, 1, 0, 5, "exit_1"];
  assert.ok(isRead(withStep(step)));
  assert.ok(isRead(row.with(11, -5)), "the wall clock may be set back during a move");
  const damaged = [
    ...row.map((_, at) => row.with(at, {})),
    ...step.map((_, at) => withStep(step.with(at, [0] as never))),
    row.with(1, "leap"),
    row.with(6, "running"),
    [...row, 0],
    withStep([0, 3]),
    withStep([...step, 0]),
  ];
  for (const one of damaged) assert.ok(!isRead(one), JSON.stringify(one));
});
