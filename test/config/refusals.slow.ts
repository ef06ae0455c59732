/** Huge documents are refused without work that grows with the square of their size. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { refuse, withStrayKeys } from "./fixture.js";

// Looking each alias up in the whole document would take half an hour here.
test("a document of a megabyte that is nothing but aliases is refused while somebody waits", () => {
  assert.match(refuse(`a: &x 1\nb:\n${"  - *x\n".repeat(140_000)}`)[0]?.message ?? "", /aliases too often/);
});

/** The processor time that validation takes, whatever else the machine does. Unit: s. */
const cpuS = (text: string): number => {
  const before = process.cpuUsage();
  refuse(text);
  return process.cpuUsage(before).user / 1e6;
};

test("30,000 unknown keys are counted without comparing each with each", () => {
  const text = withStrayKeys(30_000);
  assert.equal(refuse(text).at(-1)?.message, "29995 more problems follow from here on");
  assert.ok(cpuS(text) < 10);
});

test("a number of any length is validated in no time", () => {
  for (const key of ["probes: { falseAlarm", "timings: { maxClockDrift"])
    assert.ok(cpuS(`${key}: "${"1".repeat(400_000)}x" }\n`) < 5, key);
});
