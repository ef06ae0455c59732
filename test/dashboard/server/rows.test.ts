/** A group at rest is not evaluated in every round, and its row is still that of the present state. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import type { Opinion } from "../../../src/core/model/observation.js";
import { reportOf } from "../../../src/core/witness/status/report.js";
import { groupFacts } from "../../../src/dashboard/server/group-facts.js";
import { REFRESH_MS, Rows } from "../../../src/dashboard/server/rows.js";
import { surroundingsIn } from "../../../src/dashboard/server/surroundings.js";
import { A, B, config, decideCommand, group, runToEnd, seen, started, W } from "../../core/model/fixture.js";

/** Site a is primary and up, and both standbys are down. */
function scene() {
  const log = started(config([group()]));
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  const observe = (b: Opinion): void => {
    const observations = Object.entries({ a: "up", b, c: "down" } as const).flatMap(([site, opinion]) =>
      ["web", "db"].map((target) => seen(`shop/${site}/${target}`, opinion)),
    );
    for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
  };
  observe("down");
  log.must(decideCommand());
  runToEnd(log);
  log.nowMs = 10 * REFRESH_MS;
  const reported = () => reportOf(log.state, "shop", { nowMs: log.nowMs, heard: [] }) ?? assert.fail();
  let judged = 0;
  const rows = new Rows({
    state: () => log.state,
    report: () => {
      judged++;
      return reported();
    },
  });
  /** Checks the facts against new ones; says whether the group was evaluated. */
  const round = (): boolean => {
    const before = judged;
    // How long a check has been down is only refreshed once in a period.
    const undated = (facts: unknown): unknown =>
      JSON.parse(JSON.stringify(facts).replace(/DOWN for [^:]+/g, "DOWN"));
    assert.deepEqual(
      undated(rows.all(log.nowMs)),
      undated([groupFacts(reported(), log.state.history, surroundingsIn(log.state, log.nowMs))]),
    );
    return judged > before;
  };
  return { log, observe, round };
}

test("a group at rest is evaluated once in a period", () => {
  const { log, round } = scene();
  const judged = Array.from({ length: 20 }, () => {
    log.nowMs += REFRESH_MS / 10;
    return round();
  });
  assert.deepEqual(
    judged.flatMap((isJudged, at) => (isJudged ? [at] : [])),
    [0, 9, 19],
  );
});

test("a change of opinions, witnesses, the group or the configuration is shown in the next round", () => {
  const changes: ((one: ReturnType<typeof scene>) => unknown)[] = [
    ({ observe }) => observe("up"),
    ({ log }) => log.must({ kind: "stale", witness: W[2] }),
    ({ log }) => log.must({ kind: "hold", group: "shop", by: "ann", reason: "repairs" }),
    ({ log }) =>
      log.must({ kind: "configure", config: config([group({ holdDownMs: 1 })], { version: 2 }), hash: "h2" }),
  ];
  for (const change of changes) {
    const one = scene();
    assert.deepEqual([one.round(), one.round()], [true, false]);
    change(one);
    assert.equal(one.round(), true);
  }
});

test("a move and the hold-down after it are counted in every round", () => {
  const { log, observe, round } = scene();
  const rounds = (): boolean[] =>
    [1, 2, 3].map(() => {
      log.nowMs += 1000;
      return round();
    });
  observe("up");
  log.must(decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B, by: "ann" }));
  assert.deepEqual(rounds(), [true, true, true]);
  runToEnd(log);
  assert.deepEqual(rounds(), [true, true, true]);
});
