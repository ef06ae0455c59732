/** What whole witnesses answer when they are asked for some groups only, and for the moves of one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../../sim/world.js";
import type { AdminRequest, AdminResponse } from "../../src/core/model/admin.js";
import { ensureFiltered } from "../../src/core/model/status/status-filter.js";
import { twoSites } from "./two-sites.js";

test("a witness filters its status as the command would, also when a majority confirms it, and reports moves", () => {
  const config = twoSites();
  const groups = ["shop", "shop-eu", "mail"].flatMap((id) =>
    config.groups.map((group) => ({ ...group, id })),
  );
  const world = new World({ seed: 3, config: { ...config, groups }, loss: 0, delayMs: [5, 15] });
  const isSettled = (): boolean =>
    world.processes.every(({ witness }) =>
      groups.every(({ id }) => witness?.state.groups[id]?.moves !== undefined),
    );
  assert.ok(world.runUntil(isSettled, 30_000), "every group has a primary");
  world.run(2000);
  const ask = (request: AdminRequest): AdminResponse => {
    const answers: AdminResponse[] = [];
    world.request(world.process("w-a"), request, (answer) => answers.push(answer));
    world.runUntil(() => answers.length > 0, 5000);
    return answers[0] ?? assert.fail("no answer");
  };

  const whole = ask({ kind: "status", linearizable: false });
  assert.ok(whole.kind === "status" && whole.status.selection === undefined);
  assert.doesNotMatch(JSON.stringify(whole), /"moves"/);
  const filter = { groups: ["shop*"] };
  for (const linearizable of [false, true]) {
    const some = ask({ kind: "status", linearizable, filter });
    // Asked in the same tick, since the answer has ages in it.
    const all = ask({ kind: "status", linearizable: false });
    assert.ok(some.kind === "status" && all.kind === "status");
    const { groups: expected, witnesses } = ensureFiltered(all.status, filter);
    assert.deepEqual(some.status.selection, { configured: 3, matching: 2, brief: false, unknownSite: false });
    assert.deepEqual([some.status.groups, some.status.witnesses], [expected, witnesses]);
  }

  const moves = ask({ kind: "moves", group: "mail" });
  assert.deepEqual(moves.kind === "moves" && moves.report.moves.map(({ kind }) => kind), ["initial"]);
  const unknown = ask({ kind: "moves", group: "nope" });
  assert.equal(unknown.kind === "refused" && unknown.code, "unknown_group");
});
