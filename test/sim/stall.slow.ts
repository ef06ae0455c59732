/**
 * A witness that was paused does nothing wrong when it resumes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Orders } from "../../sim/checks/orders.js";
import { watchStates } from "../../sim/checks/states.js";
import { type Process, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import { sample } from "./seeds.js";
import { twoSites } from "./two-sites.js";

function leader(w: World): Process {
  const found = w.processes.find((process) => process.witness?.leaderContactAgeMs(1e15) === 0);
  assert.ok(found, "somebody leads");
  return found;
}

test("a leader that was paused orders nothing based on messages queued in its socket", () => {
  let orders = 0;
  for (const delayMs of sample(Array.from({ length: 72 }, (_, i) => 7 * i))) {
    const w = new World({ seed: 20 + delayMs, config: twoSites(), loss: 0, delayMs: [5, 15] });
    watchStates(w);
    const seen = new Orders(w);
    assert.ok(
      w.runUntil(() => w.outside.name("shop") !== undefined, 20_000),
      "site a becomes primary",
    );
    w.run(3000);
    const first = leader(w);
    const to = siteId("b");
    w.request(first, { kind: "switchover", group: "shop", to, by: "test", reason: "" }, () => undefined);
    w.run(delayMs);
    // Long enough that another witness leads and continues the plan when this one resumes.
    w.pause(first);
    w.run(5000);
    w.resume(first);
    w.run(5000);
    assert.equal(w.outside.name("shop")?.site, "b");
    orders += seen.count;
  }
  assert.ok(orders > 0);
});
