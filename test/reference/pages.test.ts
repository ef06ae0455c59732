/** The generated pages in the repository match their sources. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { ROOT } from "./markdown.js";
import { PAGES } from "./pages.js";

for (const [path, generate] of Object.entries(PAGES)) {
  test(`${path} is up to date`, async () => {
    const file = new URL(path, ROOT);
    const written = existsSync(file) ? readFileSync(file, "utf8") : null;
    assert.ok(written === (await generate()), `${path} is stale: run \`npm run docs\``);
  });
}
