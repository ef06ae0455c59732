/** What a unit's state says about a failing check. restarts.slow.ts has the same against real systemd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ChangingUnit, UnitChanges } from "../../../../src/agent/host/systemd/unit-changes.js";

/** The checks began to fail at second 1000. */
const at = (seconds: number): string => String(seconds * 1e6);
const RUNNING: ChangingUnit = {
  LoadState: "loaded",
  ActiveState: "active",
  SubState: "running",
  Type: "simple",
  MainPID: "7",
  Job: "",
  Result: "success",
  Restart: "no",
  RestartUSec: "100ms",
  RestartUSecNext: "",
  NRestarts: "0",
  RuntimeMaxUSec: "infinity",
  InactiveExitTimestampMonotonic: at(10),
  ActiveEnterTimestampMonotonic: at(11),
  ActiveExitTimestampMonotonic: "0",
  ExecMainExitTimestampMonotonic: "0",
};
const LEFT = { MainPID: "0", ActiveExitTimestampMonotonic: at(999) };
const STOPPED = { ...LEFT, ActiveState: "inactive", SubState: "dead" };
const FAILED = { ...LEFT, ActiveState: "failed", SubState: "failed", Result: "signal" };

function stateOf(
  unit: Partial<ChangingUnit>,
  { isBehindCheck = true, isUpgrading = false, changes = new UnitChanges() } = {},
) {
  const moment = { nowMs: 1_001_000, failingSinceMs: 1_000_000, isUpgrading: () => isUpgrading };
  return changes.of("web.service", { ...RUNNING, ...unit }, isBehindCheck, moment)?.state;
}

test("the unit behind a check restarts, was stopped, or has crashed", () => {
  assert.equal(stateOf({}), undefined);
  assert.equal(stateOf({ ...LEFT, ActiveState: "deactivating", Job: "7" }), "restarting");
  assert.equal(stateOf({ ...LEFT, ActiveState: "activating", Job: "7" }), "restarting");
  assert.equal(stateOf({ ActiveState: "reloading", Job: "7" }), "restarting");
  assert.equal(stateOf({ ActiveEnterTimestampMonotonic: at(999) }), "restarting");
  assert.equal(stateOf(STOPPED), "stopped");
  assert.equal(stateOf(STOPPED, { isUpgrading: true }), "restarting");
  assert.equal(stateOf(FAILED, { isUpgrading: true }), "crashed");
  assert.equal(stateOf({ ...FAILED, ActiveState: "deactivating" }), "crashed");
});

test("an error on the way out of a stop is no crash, but a start that fails afterwards is", () => {
  const stopped = { ...FAILED, Result: "exit-code", ExecMainExitTimestampMonotonic: at(999.5) };
  assert.equal(stateOf(stopped), "stopped");
  assert.equal(stateOf({ ...stopped, InactiveExitTimestampMonotonic: at(999.6) }), "crashed");
  assert.equal(stateOf({ ...stopped, Result: "oom-kill" }), "crashed");
});

test("a crash that systemd repairs is a restart, until it keeps happening", () => {
  const changes = new UnitChanges();
  const waiting = { ...FAILED, ActiveState: "activating", SubState: "auto-restart", Restart: "on-failure" };
  const states = ["40", "41", "42", "43"].map((NRestarts) => stateOf({ ...waiting, NRestarts }, { changes }));
  assert.deepEqual(states, ["restarting", "restarting", "restarting", "crashed"]);
});

test("another daemon counts only for a restart or a stop that is no older than the failure", () => {
  const other = (unit: Partial<ChangingUnit>) => stateOf(unit, { isBehindCheck: false });
  const restarting = { ...LEFT, ActiveState: "activating", Job: "7" };
  assert.equal(other(restarting), "restarting");
  assert.equal(other(STOPPED), "stopped");
  assert.equal(other(FAILED), undefined);
  assert.equal(other({ ...restarting, Type: "oneshot" }), undefined);
  assert.equal(other({ ...restarting, ActiveExitTimestampMonotonic: at(1005) }), "restarting");
  const stuck = { ActiveExitTimestampMonotonic: at(900), InactiveExitTimestampMonotonic: at(901) };
  assert.equal(other({ ...restarting, ...stuck }), undefined);
  assert.equal(other({ ...STOPPED, ActiveExitTimestampMonotonic: at(900) }), undefined);
});
