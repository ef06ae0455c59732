/**
 * The documentation of the configuration: its examples are accepted.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseConfig } from "../../src/config/config.js";
import { accept, GOOD } from "./fixture.js";

const page = readFileSync(fileURLToPath(new URL("../../../docs/configuration.md", import.meta.url)), "utf8");

test("the complete file and the examples of checks in docs/configuration.md are accepted as they stand", () => {
  const examples = (text: string): string[] =>
    [...text.matchAll(/```yaml\n([^`]*)```/g)].map(([, one = ""]) => one);
  accept(examples(page)[0] ?? "");
  const checks = examples(page.slice(page.indexOf("### Exit codes"), page.indexOf("### New checks")));
  assert.equal(checks.length, 10);
  for (const check of checks)
    accept(GOOD.replace(/ {10}web: .*\n {10}db: .*\n/, check.replace(/^(?=.)/gm, " ".repeat(10))));
});

const routes = readFileSync(fileURLToPath(new URL("../../../docs/routes.md", import.meta.url)), "utf8");

test("every example of docs/routes.md is accepted as it stands", () => {
  const examples = [...routes.matchAll(/```yaml\n( {4}route:\n[\s\S]*?)```/g)].map(([, text = ""]) => text);
  assert.ok(examples.length >= 7, `only ${examples.length} found`);
  for (const example of examples) {
    // The group of the fixture moves www.example.com and api.gtm.example.com; an example may hold one of the zones.
    const isPart = example.includes("gtm.example.com");
    const isZone = /zone|embedded/.test(example);
    const unwanted = isPart
      ? /^ *www\.example\.com:.*\n/gm
      : isZone
        ? /^$/
        : /^ {8}records:\n(?: {10}.*\n)+/gm;
    const text = GOOD.replace(/ {4}route:[\s\S]*$/, example).replace(unwanted, "");
    const result = parseConfig(text, "docs/routes.md");
    assert.equal(result.kind, "accepted", `${example}${JSON.stringify(result, null, 2)}`);
  }
});
