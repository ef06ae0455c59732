/**
 * Nothing enters the log without a log version, or members of different releases would apply one entry differently.
 *
 * log-ledger.txt has a line for every command, field and value: `VERSION PATH`, and for a field also its type. The
 * lines of a released version never change. To widen a field's type, add another field.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Command } from "../../../src/core/model/log/command.js";
import { entryPaths } from "../../../src/core/model/log/command-shape.js";
import { THIS_RELEASE } from "../../../src/core/model/log/log-version.js";
import * as shapes from "../../../src/core/model/log/shape.js";

/** The newest released log version, and the SHA-256 of the sorted lines up to it. Only a release changes this. */
const RELEASED = {
  logVersion: 15,
  sha256: "04bd984493e1d7bbd1adbbac19cbaf0a98ded170c194edfc9693080c41d36529",
};

const FILE = "test/core/model/log-ledger.txt";
const LEDGER = readFileSync(new URL(`../../../../${FILE}`, import.meta.url), "utf8")
  .trimEnd()
  .split(/\r?\n/)
  .map((line) => {
    const [version, path = "", ...type] = line.split(" ");
    return { line, version: Number(version), path, entry: [path, ...type].join(" ") };
  });

const ENTRIES = entryPaths().map(({ path, type }) => (type === undefined ? path : `${path} ${type}`));

/** The smallest value that uses the path. */
function valueAt(path: string): unknown {
  if (path === "") return {};
  if (path.startsWith("=")) return path.slice(1);
  if (path.startsWith("[]")) return [valueAt(path.slice(2))];
  const [, mark, name = "", rest = ""] = /^([.:])([^.:=[]+)(.*)$/.exec(path) ?? assert.fail(path);
  return mark === ":" ? { kind: name, ...(valueAt(rest) as object) } : { [name]: valueAt(rest) };
}

test("all that the log may hold is in the ledger", () => {
  const known = new Set(LEDGER.map(({ entry }) => entry));
  const next = RELEASED.logVersion + 1;
  const missing = ENTRIES.flatMap((entry) => (known.has(entry) ? [] : [`${next} ${entry}`]));
  assert.ok(
    missing.length === 0,
    `new in the log: mark its shape or spec with version ${next} or later, and add to ${FILE}:\n${missing.join("\n")}`,
  );
});

test("all that the ledger lists can still be read", () => {
  const readable = new Set(ENTRIES);
  assert.deepEqual(
    LEDGER.filter(({ entry }) => !readable.has(entry)).map(({ line }) => line),
    [],
  );
});

test("the lines of released log versions are unchanged", () => {
  const lines = LEDGER.filter(({ version }) => version <= RELEASED.logVersion).map(({ line }) => line);
  assert.equal(
    createHash("sha256").update(lines.sort().join("\n")).digest("hex"),
    RELEASED.sha256,
    `restore the released lines of ${FILE}; a new line needs a version above ${RELEASED.logVersion}`,
  );
});

test("a leader holds each path back until the version in the ledger", () => {
  const wrong = LEDGER.flatMap(({ path, version }) => {
    const actual = THIS_RELEASE.versionOf(valueAt(`:${path}`) as Command);
    return actual === version ? [] : [`${path}: ${version} in the ledger, ${actual} by its shape`];
  });
  assert.deepEqual(wrong, []);
});

test("the ledger's types accept what they accepted when they were released", () => {
  const values = [undefined, null, true, -1.5, -1, 0, 0.5, 1, "", "a", "a/b", "__proto__", [], {}];
  const accepted = {
    text: ["", "a", "a/b", "__proto__"],
    name: ["a"],
    count: [0, 1],
    integer: [-1, 0, 1],
    positive: [1],
    finite: [-1.5, -1, 0, 0.5, 1],
    amount: [0, 0.5, 1],
    flag: [true],
    scalar: values.slice(1, -2),
  };
  const checks: Record<keyof typeof accepted, shapes.Validator> = shapes;
  for (const type of Object.keys(accepted) as (keyof typeof accepted)[])
    assert.deepEqual(
      values.filter((value) => checks[type](value, "") === null),
      accepted[type],
      type,
    );
});
