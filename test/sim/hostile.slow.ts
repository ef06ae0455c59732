/** Hostile services, name servers, unauthenticated connections and clients cannot harm a healthy cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { drawHostilePlan } from "../../sim/random-plan.js";
import { runSimulation, type SimResult } from "../../sim/run.js";
import type { World } from "../../sim/world.js";
import { seeds } from "./seeds.js";

const CALM: Plan = {
  format: 1,
  seed: 1,
  cluster: { ...SMALL_CLUSTER, groups: 2, agents: 1 },
  loss: 0,
  delayMs: [5, 15],
  diskMs: [0, 5],
  stormMs: 15_000,
  faults: [],
  ending: { kind: "none" },
};

/** Plays faults against an idle cluster; `of` extracts the values to check at the end of the run. */
function play<T>(
  faults: readonly Fault[],
  of: (world: World) => T,
  stormMs = CALM.stormMs,
): { readonly result: SimResult; readonly seen: T } {
  const worlds: World[] = [];
  const result = runSimulation(
    { plan: { ...CALM, faults, stormMs } },
    { attach: (world) => void worlds.push(world) },
  );
  const [world] = worlds;
  assert.ok(world !== undefined);
  assert.equal(result.violation, null, result.violation?.what);
  return { result, seen: of(world) };
}

function siteOf(world: World, group: string): string | null | undefined {
  return world.processes[0]?.witness?.state.groups[group]?.ticket.site;
}

test("hostile services, name servers, connections and clients cost no election, no lease and no other group's plan", () => {
  for (const seed of seeds(12)) {
    const { violation } = runSimulation({ plan: drawHostilePlan(seed) });
    assert.equal(violation, null, `seed ${seed}: ${violation?.what}`);
  }
});

test("a primary whose answers nobody can evaluate stays primary, and the log stops growing", () => {
  const faults = ["web", "api", "db"].map((name): Fault => {
    return { atMs: 3000, kind: "hostile_service", target: `shop/a/${name}`, answers: ["unjudged"] };
  });
  const indexOf = (world: World): number => world.processes[0]?.witness?.state.appliedIndex ?? 0;
  const { seen } = play(faults, (world) => [siteOf(world, "shop"), indexOf(world)] as const);
  const { seen: calm } = play([], indexOf);
  assert.equal(seen[0], "a");
  // Each of three witnesses reports once per target that it cannot evaluate it, and the leader notes why it stays.
  assert.ok(seen[1] - calm <= 12, `${seen[1] - calm} entries more than at rest`);
});

test("a service that refuses is left, even if other targets cannot be evaluated", () => {
  const unjudged = { atMs: 3000, kind: "hostile_service", answers: ["unjudged"] } as const;
  const { seen } = play(
    [
      { ...unjudged, target: "shop/a/api" },
      { ...unjudged, target: "shop/b/web", seenBy: "w-c" },
      { atMs: 6000, kind: "service", target: "shop/a/web", state: "refused" },
    ],
    (world) => siteOf(world, "shop"),
  );
  assert.equal(seen, "b");
});

test("a name server whose answers nobody can read changes no leader", () => {
  const termOf = (world: World): number => world.processes[0]?.witness?.state.appliedTerm ?? 0;
  const move = {
    atMs: 4100,
    kind: "ask",
    wish: "switchover",
    group: "shop",
    to: "b",
    at: "w-c",
    patient: true,
  };
  const faults = [{ atMs: 4000, kind: "hostile_names", group: "shop", state: "garbage" }, move] as Fault[];
  // Long enough for the attempts after which another leader has its turn.
  assert.equal(play(faults, termOf, 60_000).seen, play([], termOf, 60_000).seen);
});

test("a name server that answers nothing usable ends its own group's plan, and delays no other group's", () => {
  for (const state of ["refuses", "garbage", "contradicts", "late"] as const) {
    const switchover = { kind: "ask", wish: "switchover", to: "b", at: "w-c", patient: true } as const;
    const { seen } = play(
      [
        { atMs: 4000, kind: "hostile_names", group: "shop", state },
        { ...switchover, atMs: 4100, group: "shop" },
        { ...switchover, atMs: 4200, group: "mail" },
      ],
      (world) => siteOf(world, "mail"),
    );
    assert.equal(seen, "b", state);
  }
});

test("clients beyond the limit are refused, and those that hang up leave nothing behind", () => {
  const { result } = play(
    [{ atMs: 4000, forMs: 3000, kind: "flood", witness: "w-b", everyMs: 500, clients: 1100, ms: 50 }],
    () => null,
  );
  assert.ok(result.marks.includes("refused with busy"));
});
