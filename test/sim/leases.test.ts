/**
 * Tickets that agents hold as leases, in the simulator: two sites never admit traffic at once (S1), checked in real
 * time at the hosts' own gates, whatever happens to networks, processes, machines and clocks.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../sim/faults/faults.js";
import { runSimulation } from "../../sim/run.js";
import type { World } from "../../sim/world.js";
import { plan, play } from "./leases-fixture.js";

/** In the configuration that `play` uses. */
const LEASE_MS = 1000;
const ISOLATED: Fault = { atMs: 6000, forMs: 12_000, kind: "isolate", place: "site a" };

test("a site that is cut off stops serving by itself, and only then does the other one begin", () => {
  const { violation, log, outcomes } = play([ISOLATED]);
  assert.equal(violation, null);
  assert.deepEqual(
    log.map(({ open }) => open),
    ["", "a", "", "b"],
  );
  assert.match(outcomes[0] ?? "", /has run out/);
});

test("without a majority and without the failsafe nobody serves after a lease, and the site goes on when they are back", () => {
  const { violation, log } = play(
    ["w-b", "w-c"].map((witness): Fault => ({ atMs: 6000, forMs: 6000, kind: "crash", witness })),
    { failsafe: "off" },
  );
  assert.equal(violation, null);
  assert.deepEqual(
    log.map(({ open }) => open),
    ["", "a", "", "a"],
  );
  assert.ok((log[2]?.atMs ?? 0) < 6000 + LEASE_MS, JSON.stringify(log));
});

test("clocks that drift beyond the limit are caught causing two primaries: the checker works", () => {
  const { violation } = play([{ atMs: 5000, kind: "host_rate", agent: "a-1", rate: 0.2 }, ISOLATED]);
  assert.match(violation?.checker ?? "", /^S1/);
});

test("a service that fails at a site that can be reached moves without waiting for the lease", () => {
  const { violation, outcomes, log } = play([
    { atMs: 6000, forMs: 9000, kind: "service", target: "shop/a/web", state: "refused" },
  ]);
  assert.equal(violation, null);
  assert.match(outcomes[0] ?? "", /no longer let traffic in/);
  assert.equal(log.at(-1)?.open, "b");
});

test("a witness that is cut off with its site hears from the agent there when the lease has ended", () => {
  const heard: boolean[] = [];
  const attach = (world: World): void => {
    const look = (): void => {
      const { witness } = world.process("w-a");
      heard.push(witness?.hearsServing("a-1", "shop", witness.context.moment.monoMs) ?? assert.fail());
    };
    for (const atMs of [5500, 9000]) world.agenda.in(atMs, look);
  };
  assert.equal(runSimulation({ plan: plan([ISOLATED], {}, 20_000) }, { attach }).violation, null);
  assert.deepEqual(heard, [true, false]);
});
