/** A new release cannot be left out of the upgrade tests. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { THIS } from "./packages.js";
import { RELEASES } from "./released.js";

test("every release has a file that runs its upgrade tests", () => {
  for (const version of Object.keys(RELEASES)) {
    const file = join(THIS, `test/upgrade/from-${version}.slow.ts`);
    assert.ok(readFileSync(file, "utf8").includes(`upgradeTests(RELEASES["${version}"])`), file);
  }
});
