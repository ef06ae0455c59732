/**
 * The JSON Schemas are made from what reads the files: they accept the examples, and know every key.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { z } from "zod";
import { agentJsonSchema, configJsonSchema } from "../../src/config/json-schema.js";
import { rootSchema } from "../../src/config/schema.js";
import { jsonSchemaOf, placesOfKeys } from "../../src/schema/json-form.js";
import { goldenFile } from "../golden/built.js";
import { changed, GOOD } from "./fixture.js";

const example = (name: string): string =>
  readFileSync(fileURLToPath(new URL(`../../../examples/${name}.yaml`, import.meta.url)), "utf8");
const config = z.fromJSONSchema(configJsonSchema());

test("the examples fit their schemas, and so do short forms and lists of named items", () => {
  const texts = [
    ...["three-sites", "two-sites-and-cloud-witness", "agents", "docker"].map((name) =>
      example(`${name}/pointsman`),
    ),
    GOOD,
    changed(
      ["version: 1", 'version: "1"'],
      ["5s", "1m 30s"],
      ["      a:", "      - name: a"],
      ["      b:", "      - name: b"],
    ),
  ];
  for (const text of texts) config.parse(parse(text));
  z.fromJSONSchema(agentJsonSchema()).parse(parse(example("agents/agent-a")));
});

test("an agent that only switches balancers needs no groups", () => {
  const { groups: _, ...file } = parse(readFileSync(goldenFile("every-balancer.yaml"), "utf8"));
  z.fromJSONSchema(agentJsonSchema()).parse(file);
});

test("an unknown key, a missing one and a value of the wrong form do not fit", () => {
  const changes = [
    ["interval: 5s", "intervall: 5s"],
    ["interval: 5s", "interval: 5"],
    ["interval: 5s", "fall: 0"],
    ["profile: wan", "profile: lan"],
    ["sites: [a, b]\n", ""],
    [", admin: 10.2.0.5:7401", ""],
    ["  shop:", "  Shop:"],
  ] as const;
  for (const change of changes)
    assert.ok(!config.safeParse(parse(changed(change))).success, change.join(" -> "));
});

test("every key of the top level is described, and the deepest keys are known", () => {
  for (const schema of [configJsonSchema(), agentJsonSchema()])
    for (const [key, form] of Object.entries(schema.properties ?? {}))
      assert.notDeepEqual(form, {}, `declare it as ${key}: section(() => itsSchema)`);
  const places = placesOfKeys(jsonSchemaOf(rootSchema));
  assert.ok(places.get("secretFile")?.includes("groups.NAME.route[].rfc2136.key.secretFile"));
  assert.ok(places.get("matches")?.includes("groups.NAME.sites.NAME.targets.NAME.http.expectBody.matches"));
});
