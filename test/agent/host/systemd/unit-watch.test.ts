/** What a unit's restarts mean over time. services.slow.ts has the same against real systemd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { UnitWatch, type WatchedUnit } from "../../../../src/agent/host/systemd/unit-watch.js";

const RUNNING: WatchedUnit = {
  LoadState: "loaded",
  ActiveState: "active",
  SubState: "running",
  MainPID: "7",
  Job: "",
  Result: "success",
  Restart: "always",
  RestartUSec: "5min",
  RestartUSecNext: "",
  NRestarts: "0",
  RuntimeMaxUSec: "infinity",
  InactiveExitTimestampMonotonic: "0",
  ActiveExitTimestampMonotonic: "0",
  ExecMainExitTimestampMonotonic: "0",
};
const WAITING = { ActiveState: "activating", SubState: "auto-restart", MainPID: "0" };
const CRASHED = { ...WAITING, Result: "exit-code" };

/** Returns a function that shows the watch a state at a time in seconds, and gives its verdict. */
function watching(kind: "service" | "watch"): (seconds: number, state?: Partial<WatchedUnit>) => string {
  const rule = { kind: "unit", name: "w", confirmMs: 0, isOnlyAtPrimary: true } as const;
  const watch = new UnitWatch(kind === "service" ? { ...rule, toleratesCrash: true } : rule);
  watch.judge(RUNNING, 0);
  return (seconds, state) => {
    const found = watch.judge({ ...RUNNING, ...state }, seconds * 1000);
    return "why" in found ? found.why : found.kind;
  };
}

test("a unit that does not come back is a failure, after its own pause only if it ended cleanly", () => {
  const clean = watching("service");
  assert.deepEqual([clean(1, WAITING), clean(300, WAITING)], ["restarting", "restarting"]);
  assert.match(clean(400, WAITING), /has not come back/);
  const crashed = watching("service");
  assert.equal(crashed(1, CRASHED), "restarting");
  assert.match(crashed(100, CRASHED), /has not come back/);
});

test("a pause that RestartSteps has lengthened is waited for", () => {
  const at = watching("service");
  const stepped = { ...WAITING, RestartUSec: "1s", RestartUSecNext: "5min" };
  assert.deepEqual([at(1, stepped), at(300, stepped)], ["restarting", "restarting"]);
  assert.match(at(400, stepped), /has not come back/);
});

test("a crash loop stays a failure while the unit runs, until it has run for a minute", () => {
  const at = watching("service");
  assert.equal(at(1, { NRestarts: "2" }), "running");
  assert.match(at(2, { NRestarts: "3" }), /keeps crashing/);
  assert.match(at(50, { NRestarts: "3" }), /keeps crashing/);
  assert.equal(at(70, { NRestarts: "3" }), "running");
  assert.equal(at(71, { NRestarts: "4" }), "running");
});

test("a stop by hand and a start limit are failures despite Restart=always", () => {
  const at = watching("service");
  assert.equal(at(1, { ActiveState: "deactivating" }), "restarting");
  assert.equal(at(2, { ActiveState: "deactivating", Job: "12" }), "unit w is deactivating");
  assert.match(at(3, { ActiveState: "failed", Result: "start-limit-hit" }), /start limit/);
});

test("`watch` allows a clean exit and RuntimeMaxSec, but reports a crash at once", () => {
  const at = watching("watch");
  assert.equal(at(1, WAITING), "restarting");
  assert.equal(at(2, { ...WAITING, Result: "timeout", RuntimeMaxUSec: "1d" }), "restarting");
  assert.match(at(3, CRASHED), /has crashed/);
});
