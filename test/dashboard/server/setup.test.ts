/** What the dashboard shows of a group with agents while it is set up, and afterwards. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { AgentWatch } from "../../../src/core/health/agent-watch.js";
import type { LiveStatus } from "../../../src/core/model/agents/failsafe-status.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import type { Opinion } from "../../../src/core/model/observation.js";
import { HISTORY_MAX } from "../../../src/core/model/state.js";
import { explain, reportOf } from "../../../src/core/witness/status/report.js";
import { groupFacts } from "../../../src/dashboard/server/group-facts.js";
import { groupView } from "../../../src/dashboard/server/group-view.js";
import { healthHistory } from "../../../src/dashboard/server/health-history.js";
import { Rows } from "../../../src/dashboard/server/rows.js";
import {
  A,
  config,
  decideCommand,
  group,
  type Log,
  runToEnd,
  seen,
  started,
  W,
} from "../../core/model/fixture.js";
import { alone } from "../../text/problem-lines.js";

const AGENTS = { fence: { kind: "agent", drainMs: null, promoteMs: null } } as const;
const OTHER = group({ id: "other" });

function configure(log: Log, change: Partial<GroupConfig>): void {
  const version = (log.state.config?.version ?? 0) + 1;
  log.must({ kind: "configure", config: config([OTHER, group(change)], { version }), hash: `h${version}` });
}

function running(): Log {
  const log = started(config([OTHER]));
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  return log;
}

/** The same at every site, for every witness. */
function observe(log: Log, { checks = "up", agents }: { checks?: Opinion; agents?: Opinion }): void {
  const observations = ["a", "b", "c"].flatMap((site) => [
    seen(`shop/${site}/web`, checks),
    seen(`shop/${site}/db`, checks),
    ...(agents === undefined ? [] : [seen(`shop/${site}/agent ${site}`, agents)]),
  ]);
  for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
}

function start(log: Log): void {
  log.must(decideCommand());
  runToEnd(log);
}

function timelineOfA({ state }: Log): string {
  const cluster = state.config ?? assert.fail();
  const { verdicts } = healthHistory(state, cluster, cluster.groups[1] ?? assert.fail());
  return (verdicts.get("a") ?? []).map(({ verdict }) => verdict).join(" ");
}

for (const isFull of [false, true])
  test(`a site that served while it was observed is not shown as down, in a ${isFull ? "full" : "short"} history`, () => {
    const log = running();
    for (let count = 0; isFull && count < HISTORY_MAX; count++)
      log.must({ kind: "hold", group: "other", by: "ann", reason: "x" });
    configure(log, { ...AGENTS, mode: "observe" });
    for (const agents of ["down", "up", "down", "up"] as const) observe(log, { agents });
    assert.equal(timelineOfA(log), "unknown up");
    configure(log, AGENTS);
    start(log);
    assert.equal(timelineOfA(log), "unknown up");
    observe(log, { agents: "down" });
    assert.equal(timelineOfA(log), "unknown up down", "an enabled group needs its agents");
  });

test("a service that fails while it is observed is shown as down", () => {
  const log = running();
  configure(log, { ...AGENTS, mode: "observe" });
  for (const checks of ["up", "down", "up"] as const) observe(log, { checks, agents: "down" });
  assert.equal(timelineOfA(log), "unknown up down up");
});

test("agents that are added to a primary change nothing in its past", () => {
  const log = running();
  configure(log, {});
  observe(log, {});
  start(log);
  configure(log, AGENTS);
  for (const agents of ["down", "up"] as const) {
    observe(log, { agents });
    assert.equal(timelineOfA(log), "unknown up");
  }
  log.must({ kind: "lease", group: "shop", epoch: epoch(1), agents: ["a"] });
  observe(log, { agents: "down" });
  assert.equal(timelineOfA(log), "unknown up down");
});

test("the shut gate of an observed group is in the list and on the group's page at once", () => {
  const log = running();
  configure(log, { ...AGENTS, mode: "observe" });
  observe(log, { agents: "up" });
  log.must({ kind: "serving", group: "shop", site: A, signs: "its address" });
  const { state, nowMs } = log;
  const watch = new AgentWatch();
  watch.evaluate(state.config ?? assert.fail(), 0);
  let liveStatus: LiveStatus = { agents: {} };
  const rows = new Rows({
    state: () => state,
    heard: (id) => liveStatus.agents[id],
    report: (id) => reportOf(state, id, { nowMs, heard: [], liveStatus }),
  });
  let seq = 0;
  const shownIfShut = (...shut: string[]): string => {
    const claim = { group: "shop", seen: epoch(0), renew: null, serving: null, released: epoch(0) };
    for (const agent of ["a", "b", "c"]) {
      const groups = [{ ...claim, trouble: null, outcomes: [], ungated: !shut.includes(agent) }];
      watch.onReport({ agent, incarnation: 1, seq: ++seq, groups }, 0);
    }
    liveStatus = { ...liveStatus, agents: watch.failsafes(0) };
    const explanation = explain(state, "shop", { nowMs, heard: [], liveStatus }, null) ?? assert.fail();
    const heard = liveStatus.agents["shop"] ?? [];
    const view = groupView({ state, explanation, heard, nowMs, nowWallMs: nowMs, epoch: null });
    const { row } = rows.all(nowMs).find((one) => one.row.id === "shop") ?? assert.fail();
    return typeof view === "string"
      ? view
      : `${view.answer.tone} | ${row.status} | ${view.answer.headline} ${view.answer.text}`;
  };
  assert.doesNotMatch(shownIfShut(), /BLOCK/);
  assert.match(shownIfShut("a"), /^down \|.*agent a BLOCKS the traffic at a.*\|.*agent a BLOCKS/);
  assert.match(shownIfShut("b", "c"), /^care \|.*agents b and c BLOCK the traffic at b and c.*\|.*BLOCK/);
  assert.doesNotMatch(shownIfShut(), /BLOCK/);
});

test("each problem of a group is a sentence on a line of its own", () => {
  const log = running();
  configure(log, {});
  observe(log, {});
  start(log);
  const report = reportOf(log.state, "shop", { nowMs: log.nowMs, heard: [] }) ?? assert.fail();
  const found = (message: string) => [{ code: "no_majority", message, witnesses: [] }];
  const readiness = {
    ...(report.readiness ?? assert.fail()),
    state: "not_ready",
    obstacles: found("no majority would be left: add a witness"),
    warnings: found("the key is refused; see `pointsman check`"),
  } as const;
  assert.deepEqual(groupFacts({ ...report, readiness }, [], alone(log.nowMs)).detail.split("\n"), [
    "NOT READY: no majority would be left: add a witness [no_majority].",
    "Warning: the key is refused; see `pointsman check` [no_majority].",
  ]);
});
