/** Readiness in words. */
import assert from "node:assert/strict";
import { test } from "node:test";
import pico from "picocolors";
import { siteId, witnessId } from "../../src/core/base/ids.js";
import type { Readiness } from "../../src/core/model/status/readiness.js";
import { renderOutage, renderReadiness } from "../../src/text/readiness.js";

const OUTAGE = { serviceMs: 3700, siteMs: 6200, switchMs: 420, measuredMoves: 2, cacheMs: 30_000 };
const READY: Readiness = {
  state: "ready",
  to: siteId("b"),
  needsApproval: false,
  outage: OUTAGE,
  obstacles: [],
  warnings: [],
};
const KEY = { code: "dns_badsig", message: "the key is wrong", witnesses: [witnessId("w-a")] };
const HOLD_DOWN = { code: "hold_down", message: "the hold-down ends in 5 s", witnesses: [] };
const lines = (change: Partial<Readiness>): string[] =>
  renderReadiness({ ...READY, ...change }, pico.createColors(false));

test("readiness is one line, and one more for each further fault", () => {
  assert.deepEqual(lines({}), ["ready: b in about 4 s (site lost: 6 s)"]);
  assert.deepEqual(lines({ outage: { ...OUTAGE, siteMs: 3900, worstMs: 22_360 } }), [
    "ready: b in about 4 s (worst case: 23 s)",
  ]);
  assert.deepEqual(lines({ needsApproval: true, warnings: [KEY] }), [
    "ready: b, after your approval",
    "  warning: the key is wrong (found by w-a) [dns_badsig]",
  ]);
  assert.deepEqual(lines({ state: "pending", obstacles: [HOLD_DOWN] }), [
    "not ready yet: the hold-down ends in 5 s [hold_down]",
  ]);
  assert.deepEqual(lines({ state: "not_ready", obstacles: [KEY, HOLD_DOWN] }), [
    "NOT READY: the key is wrong (found by w-a) [dns_badsig]",
    "  also: the hold-down ends in 5 s [hold_down]",
  ]);
});

test("the expected outage says what it rests on, and what it leaves out", () => {
  assert.match(
    renderOutage({ ...OUTAGE, worstMs: 40_000 }, 15_000).join("\n"),
    /given 15 s .*\nworst case: 40 s/,
  );
  assert.match(
    renderOutage(OUTAGE).join("\n"),
    /4 s if a service fails, or 6 s .*\n.*420 ms .* last 2 moves\n.*30 s longer$/,
  );
  assert.match(
    renderOutage({ ...OUTAGE, measuredMoves: 0, cacheMs: 0 }).at(-1) ?? "",
    /not included.*pointsman drill/,
  );
});
