/**
 * Tickets that agents hold as leases, in the simulator: two sites never let traffic in at once (S1), judged in real
 * time by the hosts' own gates, whatever happens to networks, processes, machines and clocks.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import type { Hosts } from "../../sim/hosts/hosts.js";
import { runSimulation } from "../../sim/run.js";
import type { World } from "../../sim/world.js";
import { Witness } from "../../src/core/witness/witness.js";
import { playLeaseStorm } from "./lease-storms.js";

/** A calm cluster with one agent a site; the first grant is done after three seconds or so. */
function plan(faults: readonly Fault[], more: Partial<Plan["cluster"]>, stormMs: number): Plan {
  return {
    format: 1,
    seed: 5,
    cluster: { ...SMALL_CLUSTER, agents: 1, ...more },
    loss: 0,
    delayMs: [1, 5],
    diskMs: [0, 5],
    stormMs,
    faults,
    ending: { kind: "heal", core: ["w-a", "w-b", "w-c"], fails: "refused" },
  };
}

/** What each site's gate did until `stormMs`, and the plans that were decided. */
function play(faults: readonly Fault[], more: Partial<Plan["cluster"]> = {}, stormMs = 20_000) {
  const log: { readonly atMs: number; readonly open: string }[] = [];
  const outcomes: string[] = [];
  const switches: string[] = [];
  const watch = (world: World, hosts: Hosts): void => {
    const look = (): void => {
      const open = hosts.open("shop").join();
      if (log.at(-1)?.open !== open) log.push({ atMs: world.agenda.nowMs, open });
      if (world.agenda.nowMs < stormMs) world.agenda.in(5, look);
    };
    look();
    world.watch({
      onEffect: (process, effect) => {
        if (effect.kind !== "publish" || effect.event.kind !== "audit" || process.id !== "w-c") return;
        const { record } = effect.event;
        if (world.agenda.nowMs >= stormMs) return;
        if (record.kind === "decision") switches.push(record.message);
        if (record.kind === "step_finished" && record.step === "fence") outcomes.push(record.message);
      },
    });
  };
  const { violation } = runSimulation({ plan: plan(faults, more, stormMs) }, { attach: watch });
  return { violation, log, switches, outcomes };
}

/** Of the document that `play` runs under. */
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

test("without a majority of the witnesses nobody serves after a lease, and the site goes on when they are back", () => {
  const { violation, log } = play(
    ["w-b", "w-c"].map((witness): Fault => ({ atMs: 6000, forMs: 6000, kind: "crash", witness })),
  );
  assert.equal(violation, null);
  assert.deepEqual(
    log.map(({ open }) => open),
    ["", "a", "", "a"],
  );
  assert.ok((log[2]?.atMs ?? 0) < 6000 + LEASE_MS, JSON.stringify(log));
});

test("clocks that are wrong beyond the limit are seen to make two primaries: the checker works", () => {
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

test("one line that is cut, in either direction, between any two, moves nothing and interrupts nobody", () => {
  const places = ["w-a", "w-b", "w-c", "site a"];
  const lines = places.flatMap((from) => places.filter((to) => to !== from).map((to) => ({ from, to })));
  const cuts = lines.map((line, i): Fault => ({ atMs: 5000 + 2500 * i, forMs: 2300, kind: "cut", ...line }));
  const { violation, log, switches } = play(cuts, {}, 5000 + 2500 * lines.length);
  assert.equal(violation, null);
  assert.equal(switches.length, 1, switches.join("; "));
  assert.deepEqual(
    log.map(({ open }) => open),
    ["", "a"],
  );
});

test("storms in which leases must end by themselves never make two primaries", () => {
  for (let seed = 1; seed <= 8; seed++) assert.equal(playLeaseStorm(seed), null, `seed ${seed}`);
});

test("a witness that takes its machine's sleep for longer than it was waits for leases all the same", () => {
  const { step } = Witness.prototype;
  // As if each machine dozed off again and again, and half of its time were too much.
  Witness.prototype.step = function (...inputs) {
    const dazed = inputs.map((input) =>
      input.kind === "tick" || input.kind === "restored"
        ? { ...input, monoMs: Math.floor(input.monoMs * 1.5) }
        : input,
    );
    return step.apply(this, dazed);
  };
  try {
    for (let seed = 1; seed <= 30; seed++) assert.equal(playLeaseStorm(seed), null, `storm ${seed}`);
  } finally {
    Object.assign(Witness.prototype, { step });
  }
});
