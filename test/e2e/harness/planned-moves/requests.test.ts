/** The judge of the planned moves sees two sites that serve at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Request, turnsOf } from "./requests.js";

function served(site: string, fromMs: number, toMs: number): Request {
  return { id: 0, sort: "quick", host: "", sentMs: fromMs, endedMs: toMs, work: { site, fromMs, toMs } };
}

test("sites that take turns are listed in order, however the answers arrived", () => {
  const requests = [served("b", 30, 40), served("a", 0, 20), served("a", 5, 6), served("a", 41, 42)];
  assert.deepEqual(turnsOf(requests), ["a", "b", "a"]);
});

test("a slow request that outlasts the other site's first one is an overlap", () => {
  assert.throws(() => turnsOf([served("a", 0, 20), served("a", 5, 6), served("b", 10, 11)]), /at once/);
});
