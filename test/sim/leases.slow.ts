/** Leases in long simulated runs: storms, every single cut link, and clocks that jump. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../sim/faults/faults.js";
import { Witness } from "../../src/core/witness/witness.js";
import { playLeaseStorm } from "./lease-storms.js";
import { play } from "./leases-fixture.js";
import { seeds } from "./seeds.js";

test("one cut link, in either direction between any two places, moves nothing and interrupts nobody", () => {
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
  for (const seed of seeds(8)) assert.equal(playLeaseStorm(seed), null, `seed ${seed}`);
});

test("a witness that overestimates its machine's sleep still waits for leases", () => {
  const { step } = Witness.prototype;
  // As if each machine kept dozing off, and half of the time that it reports had not passed.
  Witness.prototype.step = function (...inputs) {
    const dazed = inputs.map((input) =>
      input.kind === "tick" || input.kind === "restored"
        ? { ...input, monoMs: Math.floor(input.monoMs * 1.5) }
        : input,
    );
    return step.apply(this, dazed);
  };
  try {
    for (const seed of seeds(30)) assert.equal(playLeaseStorm(seed), null, `storm ${seed}`);
  } finally {
    Object.assign(Witness.prototype, { step });
  }
});
