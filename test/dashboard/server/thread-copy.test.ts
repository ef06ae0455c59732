/** A copy that is kept by changes equals its original, and shares what the originals share. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  type Change,
  Copy,
  changesOf,
  MEMBERS_MAX,
  type Split,
} from "../../../src/dashboard/server/thread-copy.js";
import { scaled } from "../../support/scale.js";

/** Brings a copy up to date, as if it were in another thread. */
function follower<T extends object>(split: Split): (after: T) => { copy: T; changes: Change[] } {
  const copy = new Copy<T>();
  let before: T | undefined;
  return (after) => {
    const changes = [...changesOf(before, after, split)];
    for (const change of changes) copy.apply(structuredClone(change));
    before = after;
    return { copy: copy.finish(), changes };
  };
}

test("any sequence of values is copied with its order of keys, and earlier copies stay as they were", () => {
  // Few keys and values, so that one value has much in common with the next.
  const key = fc.constantFrom("a", "b", "7", "constructor", "__proto__");
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(null, 0, 1, "text", true),
      fc.array(tie("value"), { maxLength: 5 }),
      fc.array(fc.tuple(key, tie("value")), { maxLength: 5 }).map(Object.fromEntries),
    ),
  }));
  fc.assert(
    fc.property(fc.array(fc.record({ value }), { minLength: 2 }), (values) => {
      const follow = follower({ value: { "*": { a: {}, "0": {} } } });
      const copies = values.map((one) => follow(one).copy);
      assert.equal(JSON.stringify(copies), JSON.stringify(values));
    }),
    { numRuns: scaled(2000) },
  );
});

test("of a long list that moves on, only the new items are sent", () => {
  const records = Array.from({ length: 103 }, (_, index) => ({ index }));
  const follow = follower<{ history: object[] }>({ history: {} });
  const first = follow({ history: records.slice(0, 100) });
  const second = follow({ history: records.slice(3) });
  const sizes = ({ changes }: typeof first) =>
    changes.flatMap((change) => ("members" in change ? change.members.length : []));
  assert.equal(Math.max(...sizes(first)), MEMBERS_MAX);
  assert.deepEqual(sizes(second), [3]);
  assert.deepEqual(second.copy.history, records.slice(3));
  assert.equal(second.copy.history[0], first.copy.history[3]);
});

test("what is the same object as before is not sent, and is the same object in the copy", () => {
  const state = { config: { version: 1 }, groups: { shop: { epoch: 1 }, mail: { epoch: 1 } } };
  const follow = follower<typeof state>({ config: {}, groups: {} });
  const first = follow(state).copy;
  const { copy, changes } = follow({ ...state, groups: { ...state.groups, mail: { epoch: 2 } } });
  assert.deepEqual(changes, [{ path: ["groups"], members: [["mail", { epoch: 2 }]] }]);
  assert.equal(copy.config, first.config);
  assert.equal(copy.groups.shop, first.groups.shop);
  assert.deepEqual([first.groups.mail, copy.groups.mail], [{ epoch: 1 }, { epoch: 2 }]);
});
