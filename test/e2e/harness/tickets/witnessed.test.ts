/** The judge of the agents' tests sees two that serve at once, and nothing where there is nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Answer, longestOutageMs, overlapMs, unansweredMs } from "./witnessed.js";

/** Answers every 20 ms, each after 1 ms. */
function serving(from: string, sinceMs: number, untilMs: number): Answer[] {
  const answers: Answer[] = [];
  for (let at = sinceMs; at < untilMs; at += 20) answers.push({ sinceMs: at, atMs: at + 1, from });
  return answers;
}

test("two hosts that take turns never serve at once, two that overlap do, by that time", () => {
  assert.equal(overlapMs(serving("a", 0, 1000), serving("b", 1010, 2000)), 0);
  assert.equal(overlapMs([...serving("a", 0, 500), ...serving("a", 1500, 2000)], serving("b", 600, 1400)), 0);
  const ms = overlapMs(serving("a", 0, 1000), serving("b", 700, 2000));
  assert.ok(ms > 270 && ms <= 300, String(ms));
});

test("a single answer in the midst of the other's is enough, and one at its edge is not", () => {
  const a = serving("a", 0, 1000);
  assert.ok(overlapMs(a, [{ sinceMs: 500, atMs: 501, from: "b" }]) >= 1);
  assert.equal(overlapMs(a, [{ sinceMs: 970, atMs: 1100, from: "b" }]), 0, "it may have been later");
});

test("the longest outage counts from the last answer, also to the end", () => {
  const answers = [...serving("a", 0, 100), ...serving("b", 900, 1000)];
  assert.equal(longestOutageMs(answers, { fromMs: 0, toMs: 1000 }), 820);
  assert.equal(longestOutageMs(answers, { fromMs: 0, toMs: 3000 }), 2019);
});

test("every attempt without an answer costs time, and a client that made no attempt costs none", () => {
  const answers = [...serving("a", 0, 200), ...serving("a", 260, 400), ...serving("a", 900, 1000)];
  const span = { fromMs: 0, toMs: 1020 };
  assert.equal(unansweredMs(answers, [], span), 0);
  assert.equal(unansweredMs(answers, [200, 220, 240, 1000, 1040], span), 80);
});
