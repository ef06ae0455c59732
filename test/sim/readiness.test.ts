/** Readiness under the simulator's checkers, in rounds that are chosen so that each obstacle occurs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClusterShape, SMALL_CLUSTER } from "../../sim/document.js";
import type { ReadinessRound } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { runSimulation } from "../../sim/run.js";

const lacksKey = (witness: string): Fault => ({ atMs: 0, kind: "means", witness, lacks: "key" });
const crash = (witness: string): Fault => ({ atMs: 0, kind: "crash", witness });
const unable = (agent: string): Fault => ({ atMs: 0, kind: "host_unable", agent });
const STANDBY_DOWN = { atMs: 0, kind: "service", target: "shop/b/web", state: "refused" } as const;

/** Plays the rounds, which begin with site a as the primary; returns the obstacles and the failovers in the history. */
function played(
  shape: Partial<ClusterShape>,
  rounds: readonly (readonly Fault[])[],
  fails: ReadinessRound["fails"] = "site",
): string[] {
  const told: string[] = [];
  const { violation } = runSimulation(
    {
      plan: {
        format: 1,
        seed: 1,
        cluster: { ...SMALL_CLUSTER, tickMs: 50, ...shape },
        loss: 0,
        delayMs: [1, 2],
        diskMs: [0, 5],
        stormMs: 1000,
        faults: [],
        ending: { kind: "readiness", rounds: rounds.map((faults) => ({ faults, fails })) },
      },
    },
    {
      attach: (world) => {
        let index = 0;
        world.watch({
          onEffect: (_, effect) => {
            if (
              effect.kind !== "publish" ||
              effect.event.kind !== "audit" ||
              effect.event.record.index <= index
            )
              return;
            const { record } = effect.event;
            const found = /is not ready for a failover: .* \[(\w+)\]$|^failover of shop .*?(to \w)\b/.exec(
              record.message,
            );
            if (found === null || (record.kind !== "note" && record.kind !== "decision")) return;
            index = record.index;
            told.push(found[1] ?? found[2] ?? "");
          },
        });
      },
    },
  );
  assert.equal(violation, null);
  return told;
}

test("each obstacle is named while it holds, and the group is ready again after the repair", () => {
  const told = played({}, [
    [{ atMs: 0, kind: "ask", wish: "hold", group: "shop", at: "w-a", patient: true }],
    [STANDBY_DOWN],
    [crash("w-c")],
    [{ ...STANDBY_DOWN, seenBy: "w-c" }],
    [{ atMs: 0, kind: "names_edited", group: "shop" }],
    [{ atMs: 0, kind: "names_refuse" }],
    [lacksKey("w-b"), lacksKey("w-c")],
    [{ atMs: 0, kind: "hook", step: "promote", state: "fails" }],
  ]);
  const expected =
    "hold no_candidate no_majority standby_unseen foreign_change dns_refused dns_badsig hook_failed";
  assert.deepEqual(told, expected.split(" "));
});

test("a fault that the failover works around leaves the group ready, and the failover succeeds", () => {
  const drain = { atMs: 0, kind: "hook", step: "drain", state: "fails" } as const;
  const told = played({}, [[lacksKey("w-a"), lacksKey("w-c")], [], [drain]], "service");
  assert.deepEqual(
    told.filter((one) => one.startsWith("to")),
    ["to b", "to a", "to b"],
  );
});

test("a site that could not hold the address is passed over, and is an obstacle only when no other one could", () => {
  const told = played({ sites: 3, agents: 1, witnesses: 5 }, [
    [unable("b-1"), unable("c-1")],
    [unable("b-1")],
  ]);
  assert.deepEqual(told.slice(0, 2), ["no_interface", "to c"]);
});

test("a standby is passed over if only the witness at the lost site gives it a majority", () => {
  const blind = { ...STANDBY_DOWN, target: "shop/b/db", seenBy: "w-b" } as const;
  const shape = { sites: 3, agents: 1, promotionChecks: true };
  for (const fails of ["site", "service"] as const) assert.equal(played(shape, [[blind]], fails)[0], "to c");
  assert.equal(played(shape, [[blind, unable("c-1")]])[0], "standby_unseen");
});
