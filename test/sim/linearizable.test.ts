/** The linearizability checker agrees with a brute-force search, and detects stale reads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isLinearizable, type Operation } from "../../sim/checks/linearizable.js";
import { scaled } from "../support/scale.js";

const write = (value: number, calledMs: number, answeredMs: number): Operation<number> => {
  return { calledMs, answeredMs, kind: "write", value };
};
const read = (value: number, calledMs: number, answeredMs: number): Operation<number> => {
  return { calledMs, answeredMs, kind: "read", value };
};

test("a read that misses an earlier completed write is detected", () => {
  assert.equal(isLinearizable(0, [write(1, 0, 10), read(0, 20, 30)]), false);
  assert.equal(isLinearizable(0, [write(1, 0, 25), read(0, 20, 30)]), true);
  assert.equal(isLinearizable(0, [write(1, 0, 25), read(1, 5, 10), read(0, 11, 30)]), false);
});

test("a write without an answer may have happened at any time since, or never", () => {
  const lost = write(1, 0, Number.POSITIVE_INFINITY);
  assert.equal(isLinearizable(0, [lost, read(0, 20, 30)]), true);
  assert.equal(isLinearizable(0, [lost, read(0, 20, 30), read(1, 40, 50)]), true);
  assert.equal(isLinearizable(0, [lost, read(1, 20, 30), read(0, 40, 50)]), false);
});

test("sixty concurrent operations are checked quickly", () => {
  const all = Array.from({ length: 60 }, (_, i) =>
    write(i % 40, i, i % 7 === 0 ? Number.POSITIVE_INFINITY : 1000 + i),
  );
  assert.equal(isLinearizable(0, [...all, read(17, 2000, 2001), read(18, 2002, 2003)]), false);
});

function orders<T>(all: readonly T[]): T[][] {
  if (all.length === 0) return [[]];
  return all.flatMap((one, i) => orders(all.toSpliced(i, 1)).map((rest) => [one, ...rest]));
}

/** Tries every order of everything that was answered. */
function bySearch(operations: readonly Operation<number>[]): boolean {
  return orders(operations).some((order) => {
    const keepsTime = order.every((one, i) =>
      order.slice(i + 1).every((later) => later.answeredMs >= one.calledMs),
    );
    let register = 0;
    const isRight = order.every(({ kind, value }) => {
      if (kind === "write") register = value;
      return value === register;
    });
    return keepsTime && isRight;
  });
}

test("on small histories it agrees with trying every order", () => {
  const operation = fc
    .tuple(
      fc.boolean(),
      fc.integer({ min: 0, max: 2 }),
      fc.integer({ min: 0, max: 12 }),
      fc.integer({ min: 1, max: 6 }),
    )
    .map(([isWrite, value, at, length]) => (isWrite ? write : read)(value, at, at + length));
  fc.assert(
    fc.property(fc.array(operation, { maxLength: 5 }), (history) => {
      assert.equal(isLinearizable(0, history), bySearch(history));
    }),
    { numRuns: scaled(500) },
  );
});
