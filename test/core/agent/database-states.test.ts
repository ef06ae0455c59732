/** Every short sequence of inputs, from each usual situation of a database, keeps the rules of database-host.ts. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { assertMayStart, type JobStart } from "../../../src/core/agent/database/invariants.js";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { scaled } from "../../support/scale.js";
import { Host, INPUTS } from "./database-host.js";

/** 4 in the gate, and 6 in the long run. Each step multiplies the sequences by about nine. */
const DEPTH = Math.min(scaled(6, 4), 7);

const LEASE = "a lease is granted";
const DONE = "the job succeeds";
const SERVING = [LEASE, DONE, LEASE];
const SITUATIONS: Readonly<Record<string, readonly string[]>> = {
  "the operator's primary": [],
  "a serving primary": SERVING,
  "a primary that has rebooted": [...SERVING, "the host reboots", DONE],
  "a deposed primary": [...SERVING, "the other site takes over", DONE],
  "a standby": [...SERVING, "the other site takes over", DONE, DONE],
  "a primary that has rebooted in mid-leave": [...SERVING, "the group leaves", "the host reboots"],
};

const seen = new Set<string>();

/** The agent cannot be copied, so each sequence is played from the start. */
function play(names: readonly string[]): Host {
  const host = new Host("primary", false, seen);
  try {
    host.read();
    for (const name of names) (INPUTS[name] ?? assert.fail(name)).play(host);
  } catch (error) {
    throw new Error(`${(error as Error).message}, after: ${names.join("; ")}`, { cause: error });
  }
  return host;
}

/** Returns the number of sequences. */
function explore(names: readonly string[], depth: number): number {
  const host = play(names);
  if (depth === 0) return 1;
  const possible = Object.entries(INPUTS).filter(([, { when }]) => when?.(host) ?? true);
  return possible.reduce((sum, [name]) => sum + explore([...names, name], depth - 1), 0);
}

for (const [situation, names] of Object.entries(SITUATIONS))
  test(`${situation} survives every sequence of ${DEPTH} inputs`, (t) => {
    const count = explore(names, DEPTH);
    t.diagnostic(`${count} sequences`);
    assert.ok(count > 5 ** DEPTH, `only ${count} sequences were possible`);
  });

test("those sequences take exactly the transitions of the protocol's diagram, and start every risky job", () => {
  const page = readFileSync(new URL("../../../../docs/internals/protocol.md", import.meta.url), "utf8");
  const drawn = page.match(/\w+ --> \w+/g) ?? [];
  assert.deepEqual([...seen].filter((one) => one.includes("-->")).sort(), drawn.sort());
  for (const job of ["inspect", "promote", "stop", "start", "rejoin", "release"])
    assert.ok(seen.has(job), job);
});

test("a job that breaks an invariant stops the agent", () => {
  const [a, b] = [siteId("a"), siteId("b")];
  const source = { site: b, epoch: epoch(2), synced: [], token: 1 };
  const data = { isSynchronous: false, isLeaving: false, isOnHold: false, source };
  const reply = { group: "shop", held: null, over: epoch(1), serve: true, coming: null, primary: b, data };
  const sure = { isBusy: false, isDeparting: false, passesCheck: true, isSourceRead: true };
  const fenced: JobStart = { monoMs: 10, site: a, state: { kind: "fenced" }, reply, ...sure };
  const leased: JobStart = { ...fenced, state: { kind: "leased", untilMonoMs: 11 } };
  const promote: DataJob = { kind: "promote", holdCommits: true };
  const rejoin: DataJob = { kind: "rejoin", from: b, epoch: epoch(2), discard: null };
  assertMayStart(promote, leased);
  assertMayStart(rejoin, fenced);
  for (const [job, start, fault] of [
    [promote, fenced, /no running deadline/],
    [promote, { ...leased, monoMs: 11 }, /no running deadline/],
    [promote, { ...leased, passesCheck: false }, /promotion check/],
    [promote, { ...leased, isBusy: true }, /another job/],
    [{ kind: "sync", sites: [] }, fenced, /no running deadline/],
    [rejoin, leased, /may be writable/],
    [{ ...rejoin, from: a }, fenced, /not the source/],
    [rejoin, { ...fenced, reply: { ...reply, primary: a } }, /does not hold the ticket/],
    [rejoin, { ...fenced, isSourceRead: false }, /no readings/],
    [{ kind: "start" }, { ...fenced, state: { kind: "unmanaged" } }, /the operator's/],
    [{ kind: "release" }, leased, /unchecked/],
    [{ kind: "release" }, { ...leased, isDeparting: true, passesCheck: false }, /unchecked/],
    [{ kind: "stop", graceMs: 0 }, leased, /would not count/],
  ] as const)
    assert.throws(() => assertMayStart(job, start), fault);
});
