/** A `resume` that overtakes every report of a restart. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldRestarts } from "../../../../src/core/witness/views/held-restarts.js";

/** Whether a stop 3 s after the `resume` is excused, if the first report of a change has this time and role. */
function excusesStop(firstMs: number, firstRole: string): boolean {
  const shop = { mode: "hold", plan: { status: "done" }, source: { site: "a" } };
  const context = { monoMs: 0, state: { groups: { shop } } };
  const facts = { role: "primary" };
  const restarts = new HeldRestarts(context as never, { currentClaimAt: () => ({ facts }) } as never);
  const report = (monoMs: number, role: string): boolean => {
    [context.monoMs, facts.role] = [monoMs, role];
    return restarts.isRestarting({ id: "shop", sites: [] } as never, role === "stopped");
  };
  report(0, "primary");
  shop.mode = "automatic";
  report(firstMs, firstRole);
  return report(3000, "stopped");
}

test("a read-only start that is reported just after the hold may be followed by the agent's restart", () => {
  assert.equal(excusesStop(800, "standby"), true);
});

test("a crash just after the hold, or a later restart, is not excused", () => {
  assert.equal(excusesStop(1500, "stopped"), false);
  assert.equal(excusesStop(2500, "standby"), false);
});

test("a database that has gone back in time is excused only while the hold lasts", () => {
  const shop = { mode: "hold", plan: { status: "done" }, source: { site: "a" } };
  const claim = { facts: { role: "standby" }, behind: { why: "it lacks 1 MB" } };
  const context = { monoMs: 0, state: { groups: { shop } } };
  const restarts = new HeldRestarts(context as never, { currentClaimAt: () => claim } as never);
  const isExcused = (): boolean => restarts.isRestarting({ id: "shop", sites: [] } as never, true);
  assert.equal(isExcused(), true);
  shop.mode = "automatic";
  assert.equal(isExcused(), false);
});
