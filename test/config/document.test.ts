/** YAML that the library misreads, and that releases accepted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readDocument } from "../../src/config/document.js";

const read = (text: string) => {
  const document = readDocument(text, "f");
  return "value" in document ? document.value : document.problems.map(({ code }) => code);
};

test("a line between brackets may be commented out at its first column", () => {
  for (const end of ["\n", "\r\n"]) {
    const text = ["a: {", "  x: 'y'", "#  z: 2,", "  }", ""].join(end);
    assert.deepEqual(read(text), { a: { x: "y" } });
  }
});

test("a comment that touches a value is still refused, and so is a missing comma around one", () => {
  assert.deepEqual(read("a: {x: 'y'#c\n  }\n"), ["syntax"]);
  assert.deepEqual(read("a: {\n  x: 'y'\n#c\n  z: 2\n  }\n"), ["syntax"]);
  assert.deepEqual(read("a: [\n  'y'\n#c\n  'z'\n  ]\n"), ["syntax"]);
});
