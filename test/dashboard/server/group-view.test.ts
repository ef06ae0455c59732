/** The page of a group and of a move, from the records that the real state machine writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import type { Opinion } from "../../../src/core/model/observation.js";
import { HISTORY_MAX } from "../../../src/core/model/state.js";
import type { ClientStatus } from "../../../src/core/model/status/clients.js";
import { explain } from "../../../src/core/witness/status/report.js";
import { groupView } from "../../../src/dashboard/server/group-view.js";
import type { GroupView } from "../../../src/dashboard/server/view.js";
import {
  A,
  B,
  decideCommand,
  FAILED,
  LEADER,
  type Log,
  runToEnd,
  seen,
  started,
  W,
} from "../../core/model/fixture.js";

function observe(log: Log, witness: (typeof W)[number], opinion: Opinion): void {
  const others = ["shop/a/db", "shop/b/web", "shop/b/db"].map((target) => seen(target, "up"));
  log.must({
    kind: "observe",
    witness,
    abstaining: false,
    observations: [seen("shop/a/web", opinion), ...others],
  });
}

/** Site a is primary, and all is up. */
function calm(): Log {
  const log = started();
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  for (const witness of W) observe(log, witness, "up");
  log.must(decideCommand());
  runToEnd(log);
  log.nowMs += 100_000;
  return log;
}

/** Site a fails, and a failover is decided 4 s after the first witness saw that. */
function failing(log = calm()): Log {
  for (const witness of W.slice(0, 2)) {
    observe(log, witness, "down");
    log.nowMs += 2000;
  }
  log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B }));
  return log;
}

function viewOf({ state, nowMs }: Log, move: number | null = null, clients?: ClientStatus): GroupView {
  const liveStatus = { agents: {}, live: { shop: { ...(clients && { clients }) } } };
  const explanation = explain(state, "shop", { nowMs, heard: [], liveStatus }, null) ?? assert.fail();
  const view = groupView({ state, explanation, nowMs, nowWallMs: 1.7e12 + nowMs, epoch: move });
  return typeof view === "string" ? assert.fail(view) : view;
}

const lane = (view: GroupView, name: string): string[] | undefined =>
  view.lanes.find((one) => one.name === name)?.changes.map(({ text }) => text);

test("a failover counts from the first witness that saw the failure, and the lanes follow the majority", () => {
  const log = failing();
  const facts = { forMs: 0, check: "site checks", message: "", passing: [], failing: [], isLocal: false };
  const interrupted = { ...facts, state: "unknown", isInterrupted: true } as const;
  assert.match(viewOf(log, null, interrupted).answer.text, /^Its clients are without service/);
  runToEnd(log);
  const view = viewOf(log, 2);
  assert.equal(view.move?.outage, "It is not known how long clients were without service.");
  assert.deepEqual(
    view.move?.seen.map(({ witness, site, target, opinion, evidence }) => [
      witness,
      site,
      target,
      opinion,
      evidence,
    ]),
    W.slice(0, 2).map((witness) => [witness, "a", "web", "down", "connection refused by 10.1.0.10:80"]),
  );
  assert.deepEqual(lane(view, "a"), ["unknown", "up", "down"]);
  assert.deepEqual(lane(view, "primary"), ["none", "a", "none", "b"]);
  assert.equal(view.move?.isComplete, true);
  assert.doesNotMatch(view.answer.text, /without service/);
});

test("the end of a move is estimated only until a step takes longer than usual", () => {
  const log = failing();
  const key = { group: "shop", epoch: epoch(2), step: "precheck", attempt: 1 } as const;
  log.must({ kind: "begin", key, leader: LEADER });
  assert.match(viewOf(log).move?.timing ?? "", /usually it ends in about/);
  log.nowMs += 2000;
  assert.equal(viewOf(log).move?.timing, "6.0 s since the first recorded failure");
});

test("witnesses that fall silent leave a site unknown until they are heard again", () => {
  const log = calm();
  for (const witness of W.slice(0, 2)) log.must({ kind: "stale", witness });
  for (const witness of W.slice(0, 1)) observe(log, witness, "up");
  assert.deepEqual(lane(viewOf(log), "b"), ["unknown", "up", "unknown", "up"]);
});

test("a move whose records are gone says so", () => {
  const log = failing();
  runToEnd(log);
  for (let count = 0; count < HISTORY_MAX; count++)
    log.must({ kind: "hold", group: "shop", by: "ann", reason: "x" });
  const view = viewOf(log, 2);
  assert.equal(view.move?.isComplete, false);
  assert.notEqual(view.completeSinceWallMs, null);
  assert.deepEqual(lane(view, "a"), ["down"]);
});

test("a step that is tried again keeps showing why it failed", () => {
  const log = failing();
  const key = { group: "shop", epoch: epoch(2), step: "precheck", attempt: 1 } as const;
  log.must({ kind: "begin", key, leader: log.leader });
  log.must({ kind: "finish", key, outcome: { ...FAILED, detail: "disk full" }, next: false });
  log.must({ kind: "begin", key: { ...key, attempt: 2 }, leader: log.leader });
  const { answer, output, advice } = viewOf(log);
  assert.equal(answer.headline, "shop is being moved from a to b, but precheck keeps failing");
  assert.match(answer.text, /After 1 attempt: broke \[exit_1\]\.$/);
  assert.deepEqual(output, ["disk full"]);
  assert.notEqual(advice, null);
});
