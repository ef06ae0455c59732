/** What a long run remembers, and what it plays next because of that. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { failures, merge, outstanding, select } from "./choose.js";
import type { Job, Order } from "./job.js";
import { type Attempt, RunRecord, standingOf } from "./record.js";
import { elapsedMs, summary } from "./summary.js";

const job = (name: string, stage = "clusters"): Job => ({
  name,
  stage,
  load: "timed",
  command: ["node", "run.js", name],
  isTestFile: true,
});
const JOBS = [job("one"), job("two"), job("three", "mysql")];
const attempt = (name: string, failed: string[] | null, more: Partial<Attempt> = {}): Attempt => ({
  job: name,
  commit: "aaa",
  cases: [],
  failed,
  startMs: 0,
  endMs: 1000,
  cpuMs: 2000,
  log: "log",
  ...more,
});
const told = (orders: Order[]) => orders.map(({ job, cases }) => [job.name, ...cases].join(" "));
const verdict = (...attempts: Attempt[]) => standingOf("one", attempts).verdict;

test("a resumed run plays what has no verdict, and does not retry a failure", () => {
  assert.deepEqual(told(outstanding(JOBS, [attempt("one", []), attempt("two", ["x"])], "aaa")), ["three"]);
});

test("a later commit plays the failed cases again, or the whole job if it died", () => {
  const attempts = [attempt("one", []), attempt("two", ["x", "y"]), attempt("three", null)];
  assert.deepEqual(told(outstanding(JOBS, attempts, "bbb")), ["two x y", "three"]);
  assert.deepEqual(told(failures(JOBS, attempts)), ["two x y", "three"]);
});

test("a pass never hides an earlier failure", () => {
  assert.equal(verdict(attempt("one", []), attempt("one", [])), "ok");
  assert.equal(verdict(attempt("one", []), attempt("one", ["x"])), "failed");
  assert.equal(verdict(attempt("one", ["x"]), attempt("one", [], { cases: ["x"] })), "repeated");
  assert.equal(verdict(attempt("one", null), attempt("one", [])), "repeated");
  assert.equal(verdict(attempt("one", ["x"]), attempt("one", [], { commit: "bbb" })), "fixed");
  const again = attempt("one", ["x"], { cases: ["x"] });
  assert.equal(verdict(attempt("one", ["x"]), again, attempt("one", [], { commit: "bbb" })), "fixed");
});

test("one case that passes clears neither another case nor a job that died", () => {
  const passes = attempt("one", [], { cases: ["x"] });
  assert.deepEqual(standingOf("one", [attempt("one", ["x", "y"]), passes]).failed, ["y"]);
  assert.equal(verdict(attempt("one", null), passes), "failed");
});

test("a name selects a group, a stage, a failed case or a file", () => {
  const named = (...names: string[]) =>
    told(
      merge(
        names.flatMap((name) => select(name, JOBS, [attempt("two", ["sync/x", "y"])])),
        JOBS,
      ),
    );
  assert.deepEqual(named("databases"), ["three"]);
  assert.deepEqual(named("clusters"), ["one", "two"]);
  assert.deepEqual(named("y", "thr", "sync/x"), ["two y sync/x", "three"]);
  assert.deepEqual(named("two::y", "one::y", "./one"), ["one", "two y"]);
  assert.deepEqual(named("y", "two"), ["two"]);
  assert.deepEqual(named("", "constructor", "four"), []);
});

test("the summary shows each stage's worst verdict, and how to repeat a failed case", () => {
  const attempts = [
    attempt("one", ["it's x"]),
    attempt("three", ["z"]),
    attempt("three", [], { cases: ["z"], cpuMs: 9000 }),
  ];
  const text = summary(JOBS, attempts, { variables: { TEST_SEED: "7" }, command: ".ci/long" });
  assert.match(text, /^ {2}clusters +FAILED +1 of 2 +1 s +2 s +aaa$/m);
  assert.match(text, /^ {2}mysql +ok after a repeat +1 of 1/m);
  assert.match(text, /^costliest:\n +1 s, CPU +9 s +three$/m);
  assert.ok(text.includes(String.raw`.ci/long --repeat 'one::it'\''s x'`), text);
  assert.match(text, /by hand: TEST_SEED=7 node run.js one '--case=it/);
});

test("jobs that overlap count once, and the pause before a resumed run not at all", () => {
  const spans = [
    [100, 110],
    [0, 10],
    [2, 4],
    [5, 20],
  ] as const;
  assert.equal(elapsedMs(spans.map(([startMs, endMs]) => attempt("one", [], { startMs, endMs }))), 30);
});

test("the record survives half a line, and later commits continue it under its first commit", (t) => {
  const runs = temporaryDirectory("long");
  t.after(() => removeDirectory(runs));
  const record = new RunRecord(runs, "aaa");
  assert.equal(existsSync(record.folder), false);
  assert.notEqual(record.logOf("test/one", 1), record.logOf("test/one", 2));
  record.add(attempt("test/one", null));
  appendFileSync(join(record.folder, "attempts.jsonl"), '\n{"job":"tw');
  record.add(attempt("three", [], { commit: "bbb" }));

  assert.equal(RunRecord.link(runs, "bbb", "aaa"), null);
  assert.equal(RunRecord.link(runs, "ccc", "bbb"), null);
  assert.equal(RunRecord.link(runs, "ccc", "aaa"), null);
  const continued = new RunRecord(runs, "ccc");
  assert.deepEqual([continued.firstCommit, continued.attempts], ["aaa", record.attempts]);
  assert.equal(new RunRecord(runs, "aaa", (commit) => commit === "aaa").attempts.length, 1);

  new RunRecord(runs, "ddd").logOf("one", 1);
  assert.match(RunRecord.link(runs, "ddd", "aaa") ?? "", /already has a run/);
});
