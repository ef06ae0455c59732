/** Whose route step may begin when more want to than their servers take. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupConfig } from "../../../../src/core/model/config.js";
import { RouteSlots } from "../../../../src/core/witness/switching/route-slots.js";
import { config, group } from "../../model/fixture.js";

function groupAt(id: string, priority: number, servers: Readonly<Record<string, number>>): GroupConfig {
  const route = Object.entries(servers).map(([host, concurrency]) => {
    return { kind: "webhook", url: `http://${host}/`, secret: null, timeoutMs: 1000, concurrency } as const;
  });
  return group({ id, priority, route });
}

/** The order in which the groups get their turns, if those that `fails` names want another one each time. */
function turns(groups: readonly GroupConfig[], count: number, fails = (_id: string) => false): string[] {
  const [slots, document] = [new RouteSlots(), config(groups)];
  const attempts = new Map(groups.map(({ id }) => [id, 1]));
  for (const one of groups) assert.equal(slots.acquire(one, 1), false);
  return Array.from({ length: count }, () => {
    const admitted = slots.admit(document);
    for (const one of admitted) {
      assert.ok(slots.acquire(one, attempts.get(one.id) ?? 0));
      slots.release(one.id);
      attempts.set(one.id, (attempts.get(one.id) ?? 0) + 1);
      if (fails(one.id)) slots.acquire(one, attempts.get(one.id) ?? 0);
    }
    return admitted.map(({ id }) => id).join(" ");
  });
}

test("the lowest limit of a server counts, and a full server holds up nobody who uses another one", () => {
  const groups = [
    groupAt("a", 0, { x: 9 }),
    groupAt("b", 0, { x: 2 }),
    groupAt("c", 5, { x: 9 }),
    groupAt("d", -1, { y: 1 }),
  ];
  assert.deepEqual(turns(groups, 3), ["c a d", "b", ""]);
});

test("important groups that fail for ever do not keep out a group that could move", () => {
  const failing = ["f1", "f2"].map((id) => groupAt(id, 9, { silent: 1, x: 1 }));
  const order = turns([...failing, groupAt("ok", 0, { x: 1 })], 5, (id) => id !== "ok");
  assert.deepEqual(order, ["f1", "f2", "ok", "f1", "f2"]);
});

test("a second attempt does not wait for the first attempts of all other groups", () => {
  const groups = [..."abcdefgh"].map((id) => groupAt(id, 0, { x: 1 }));
  assert.equal(turns(groups, 8, () => true).join(""), "abcadefb");
});
