/** What the `config` commands make of a witness's answers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import colors from "picocolors";
import { settingsOf } from "../../src/cli/config/documents.js";
import { renderTrial } from "../../src/cli/render/config-change.js";
import { accept, GOOD } from "../config/fixture.js";

test("the settings that a witness sends are checked", () => {
  const { config } = accept(GOOD);
  const read = (settings: string | null) => settingsOf({ witness: "w-a", settings });
  assert.equal(JSON.stringify(read(JSON.stringify(config))), JSON.stringify(config));
  for (const settings of [null, "{", "[]", "{}"])
    assert.throws(() => read(settings), { name: "CliError", message: /that w-a sent cannot be read/ });
  assert.throws(() => read(JSON.stringify({ ...config, witnesses: [7] })), /config\.witnesses/);
});

test("a trial names the witness that did not try the change", () => {
  const trial = {
    baseVersion: 1,
    errors: [],
    warnings: [],
    differences: [{ group: "shop", text: "one more check at a: api" }],
    unchanged: false,
    items: [{ subject: "check shop/a/api", blocks: false, results: [] }],
    needsRestart: [],
    refusal: null,
  };
  const shown = (silent: string[]) =>
    renderTrial({ ...trial, silent }, undefined, colors.createColors(false));
  assert.match(shown(["w-c"]), /^tried from every witness except w-c:$/m);
  assert.match(shown(["w-c"]), /^warning: w-c did not answer and did not try this change/m);
  assert.doesNotMatch(shown([]), /except|warning/);
});
