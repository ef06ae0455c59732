/** The judge of the database cases finds each kind of harm, and accepts a loss that was reported truly. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HostName } from "../tickets/network.js";
import { type Ack, type Evidence, judge, outageMs, type Writer } from "./judge.js";

/** Row N is written at N × 100 ms. */
function streak(site: HostName, first: number, length: number, writer: Writer = site): Ack[] {
  const ids = Array.from({ length }, (_, at) => first + at);
  return ids.map((id) => ({ id, writer, site, streak: first, sentMs: id * 100, atMs: id * 100 + 1 }));
}

function evidence(acks: Ack[], lost: Ack[] = []): Evidence {
  const held = { ids: acks.map(({ id }) => id), filling: "" };
  return { acks: [...acks, ...lost], contents: { a: held, b: held }, lossBytes: 5000, rowBytes: 100 };
}

const faults = (seen: Evidence): string => judge(seen).broken.join();
const LOSSY = evidence(streak("b", 30, 5), streak("a", 0, 20));
const TRUE_REPORT = { loss: { behindBytes: 1000, unseenMs: 1000 }, counted: 20, hasAsked: true };

test("no report excuses a lost row with loss: none, or in a planned move", () => {
  assert.match(faults({ ...LOSSY, lossBytes: null, failover: TRUE_REPORT }), /20 acknowledged rows are lost/);
  assert.match(faults(LOSSY), /20 acknowledged rows are lost/);
});

test("a report or a count that understates the loss is found", () => {
  const reported = (change: object): string => faults({ ...LOSSY, failover: { ...TRUE_REPORT, ...change } });
  assert.equal(reported({}), "");
  assert.match(reported({ loss: { behindBytes: 500, unseenMs: 1000 } }), /do not cover/);
  assert.match(reported({ loss: { behindBytes: 1000, unseenMs: 500 } }), /do not cover/);
  assert.match(reported({ loss: { behindBytes: 1000, unseenMs: null } }), /lacks/);
  assert.match(reported({ loss: { behindBytes: 5001, unseenMs: 0 } }), /promoted 5001 bytes behind/);
  assert.match(reported({ counted: 19 }), /counted 19/);
  assert.match(reported({ hasAsked: false }), /without asking/);
});

test("one write at the other database is an overlap, but a move there and back is none", () => {
  for (const writer of ["b", "outside"] as const)
    assert.match(faults(evidence([...streak("a", 0, 9), ...streak("b", 4.5, 1, writer)])), /same time/);
  assert.equal(faults(evidence([...streak("a", 0, 4), ...streak("b", 4, 1), ...streak("a", 5, 4)])), "");
});

test("unequal sites and idle writers do not pass", () => {
  const good = evidence(streak("a", 0, 2));
  assert.match(faults({ ...good, contents: { ...good.contents, b: { ids: [0], filling: "" } } }), /differs/);
  assert.match(faults(evidence([])), /no write/);
});

test("writes inside a site do not shorten the outage", () => {
  const acks = [...streak("a", 0, 2, "outside"), ...streak("a", 2, 5), ...streak("b", 11, 2, "outside")];
  assert.equal(outageMs(acks, 0), 1000);
});
