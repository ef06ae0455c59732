/** The tests of many groups must count rightly and be able to fail. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { problemsOf } from "./judgement.js";
import { Progress } from "./progress.js";
import type { LostSite } from "./report.js";

const at = (ms: number): string => new Date(ms).toISOString();

test("a switch that every witness logs counts once, and another one counts too", () => {
  const progress = new Progress();
  const decide = (witness: string, epoch: number): void =>
    progress.take(witness, { time: at(0), msg: "", event: "decision", group: "shop", epoch });
  decide("w-a", 1);
  progress.begin();
  for (const epoch of [1, 2]) for (const witness of ["w-a", "w-b"]) decide(witness, epoch);
  assert.equal(progress.moves.get("shop"), 1);
  decide("w-b", 3);
  assert.equal(progress.moves.get("shop"), 2);
});

test("a site is called down when two witnesses see the same target down, and not by a line that is repeated", () => {
  const progress = new Progress();
  const see = (index: number, what: string, ms: number): void => {
    const msg = `site a of shop: target ${what} (because)`;
    progress.take("w-c", { time: at(ms), msg, event: "observation", group: "shop", index });
  };
  see(1, "web seen down by w-a", 10);
  see(2, "web seen up by w-a", 20);
  see(3, "api seen down by w-a", 30);
  see(4, "web seen down by w-b", 40);
  see(1, "web seen down by w-a", 50);
  see(5, "web seen down by w-c", 60);
  see(6, "api seen down by w-c", 70);
  assert.equal(progress.calledDownAt("shop", "a"), 60);
});

test("a group that stays or moves twice, and a wrong answer each fail the run", () => {
  const good: LostSite = {
    how: "silent",
    leader: "killed",
    moved: 3,
    afterEvent: { first: 1, median: 2, last: 10 },
    afterVerdict: null,
    elections: 1,
    movesPerGroup: [1, 1],
    wrongAnswers: 0,
    cpuSeconds: [],
    peakMb: [],
  };
  const judge = (change: Partial<LostSite>): string =>
    problemsOf({ groups: 3, losses: [{ ...good, ...change }] }).join();
  assert.equal(judge({}), "");
  assert.match(judge({ moved: 2 }), /2 of 3 groups moved/);
  assert.match(judge({ movesPerGroup: [1, 2] }), /1 to 2 times/);
  assert.match(judge({ wrongAnswers: 1 }), /wrong or missing/);
});
