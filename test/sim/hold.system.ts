/** Timed holds in a whole cluster: across leaders and restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { leads, type World } from "../../sim/world.js";
import { ask, begun } from "./log-version-fixture.js";

const HOLD = { kind: "hold", group: "shop", by: "ci", reason: "deploy", forMs: 80_000 } as const;

function isHeld(w: World): boolean {
  return w.processes.some(({ witness }) => witness?.state.groups["shop"]?.mode === "hold");
}

for (const [who, lateMs] of [
  ["the leader", 1000],
  ["every witness", 20_000],
] as const)
  test(`a timed hold neither ends early nor starts over when ${who} restarts`, () => {
    const w = begun(1, []);
    w.run(8000);
    assert.equal(ask(w, HOLD).kind, "accepted");
    w.run(65_000);
    const answer = ask(w, { kind: "explain", group: "shop" });
    assert.ok(answer.kind === "explain");
    assert.match(answer.explanation.missing.join(), /the hold has to end, in 1[45]/);
    assert.match(answer.explanation.report.readiness?.obstacles[0]?.message ?? "", /the hold ends in 1[45]/);
    const lost = w.processes.filter((one) => who === "every witness" || leads(one));
    for (const one of lost) w.crash(one);
    w.run(4000);
    for (const one of lost) w.start(one);
    w.run(10_500);
    assert.ok(isHeld(w));
    assert.ok(w.runUntil(() => !isHeld(w), 500 + lateMs));
  });

test("a resume lifts no hold that its sender cannot have seen, even one that is still being decided", () => {
  const w = begun(1, []);
  w.run(8000);
  const first = ask(w, HOLD);
  assert.ok(first.kind === "accepted");
  const resume = { kind: "resume", group: "shop", by: "ann", ifIndex: first.index } as const;
  w.request(w.processes.find(leads) ?? assert.fail(), { ...HOLD, by: "ben" }, () => undefined);
  for (const code of ["busy", "outdated"]) {
    const answer = ask(w, resume);
    assert.equal(answer.kind === "refused" && answer.code, code);
    w.run(1000);
  }
  assert.ok(isHeld(w));
});
