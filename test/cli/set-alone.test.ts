/** `enable` must not enable a second group that shares its lines through a YAML alias. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse, parseDocument } from "yaml";
import { setAlone } from "../../src/cli/config/set-alone.js";

test("only the named group changes, whether it has the anchor or the alias, of a value or of the whole group", () => {
  for (const text of ["{ a: { mode: &m observe }, b: { mode: *m } }", "{ a: &g { mode: observe }, b: *g }"])
    for (const id of ["a", "b"]) {
      const yaml = parseDocument(`groups: ${text}`);
      setAlone(yaml, ["groups", id, "mode"], "automatic");
      const observing = { a: { mode: "observe" }, b: { mode: "observe" } };
      assert.deepEqual(parse(String(yaml)).groups, { ...observing, [id]: { mode: "automatic" } });
    }
});
