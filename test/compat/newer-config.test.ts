/** A configuration with a newer release's settings can be shown, but not rolled back to. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withVersionLine } from "../../src/config/stored-text.js";
import { refuse } from "../../src/core/model/admin.js";
import { run } from "../cli/command.js";
import { accept, GOOD } from "../config/fixture.js";
import { startNewerWitness } from "./newer-witness.js";

const { config } = accept(GOOD);

for (const [place, document, settings] of [
  ["the document", `${GOOD}\nfuture: true\n`, config],
  ["the version in force", GOOD, { ...config, timings: { ...config.timings, profile: "future" } }],
] as const) {
  test(`with an unknown setting in ${place}, show warns and rollback sends nothing`, async (t) => {
    const change = t.mock.fn(async () => refuse("invalid", "no change is expected"));
    const { port } = await startNewerWitness(t, {
      get: async () => ({
        witness: "w-a",
        version: 42,
        source: "cluster",
        versions: [],
        witnesses: [],
        outdated: [],
        document,
        settings: JSON.stringify(settings),
      }),
      try: change,
      apply: change,
    });
    const options = ["--address", port, "--timeout", "60s"];
    const shown = await run(["config", "show", "41", ...options]);
    assert.equal(shown.exit, 0, shown.stderr);
    assert.equal(shown.stdout.trim(), withVersionLine(document, 41)?.trim());
    assert.match(shown.stderr, /may be out of date/);

    const rollback = await run(["config", "rollback", "41", "--yes", ...options]);
    assert.notEqual(rollback.exit, 0);
    assert.match(rollback.stderr, /future|timings\.profile/);
    assert.equal(change.mock.callCount(), 0);
  });
}
