/** The manual's examples of configuration are accepted as they stand. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { accept, GOOD } from "./fixture.js";

function examples(...pages: string[]): string[] {
  const text = pages
    .map((page) => readFileSync(new URL(`../../../${page}`, import.meta.url), "utf8"))
    .join("");
  return [...text.matchAll(/```yaml\n([^`]*)```/g)].map(([, one = ""]) => one);
}

test("the README's file is complete", () => {
  accept(examples("README.md")[0] ?? "");
});

test("every example of a check is accepted", () => {
  const checks = examples("docs/guides/checks.md", "docs/guides/heartbeats.md");
  assert.ok(checks.length >= 8, `only ${checks.length} found`);
  for (const check of checks)
    accept(GOOD.replace(/ {10}web: .*\n {10}db: .*\n/, check.replace(/^(?=.)/gm, " ".repeat(10))));
});

test("every example of a route is accepted", () => {
  const routes = examples(
    "docs/guides/dns.md",
    "docs/guides/balancers.md",
    "docs/guides/own-route.md",
  ).filter((one) => one.startsWith("    route:"));
  assert.ok(routes.length >= 9, `only ${routes.length} found`);
  for (const example of routes) {
    // The group of the fixture moves www.example.com and api.gtm.example.com; an example may hold one of the zones.
    const isPart = example.includes("gtm.example.com");
    const isZone = /zone|embedded/.test(example);
    const unwanted = isPart
      ? /^ *www\.example\.com:.*\n/gm
      : isZone
        ? /^$/
        : /^ {8}records:\n(?: {10}.*\n)+/gm;
    accept(GOOD.replace(/ {4}route:[\s\S]*(?= {4}fence:)/, example).replace(unwanted, ""));
  }
});
