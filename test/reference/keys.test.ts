/** Every key is described in its schema, and the descriptions reach editors and the reference pages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { agentFileSchema } from "../../src/config/agent-file.js";
import { configJsonSchema } from "../../src/config/json-schema.js";
import { localFileSchema } from "../../src/config/local-file.js";
import { rootSchema } from "../../src/config/schema.js";
import { oneOrMore, shortOr } from "../../src/schema/combine.js";
import { describe } from "../../src/schema/describe.js";
import { type JsonSchema, jsonSchemaOf } from "../../src/schema/json-form.js";
import { id } from "../../src/schema/values.js";
import { KEY_PAGES } from "./keys.js";

/** Every key at any depth, with its path. */
function allKeys(schema: unknown, path: string): [string, JsonSchema][] {
  if (typeof schema !== "object" || schema === null) return [];
  const { properties = {}, additionalProperties, items, anyOf = [] } = schema as JsonSchema;
  return [
    ...Object.entries(properties).flatMap(([name, value]): [string, JsonSchema][] => [
      [`${path}.${name}`, value as JsonSchema],
      ...allKeys(value, `${path}.${name}`),
    ]),
    ...[additionalProperties, items, anyOf[0]].flatMap((inner) => allKeys(inner, path)),
  ];
}

const KEYS = Object.entries({ cluster: rootSchema, agent: agentFileSchema, local: localFileSchema }).flatMap(
  ([file, schema]) => allKeys(jsonSchemaOf(schema), file),
);

test("every key has a description that ends with a full stop", () => {
  assert.ok(KEYS.length > 300, `only ${KEYS.length} keys found`);
  const bare = KEYS.filter(([, { description }]) => !description?.endsWith(".")).map(([path]) => path);
  assert.deepEqual(bare, [], "wrap their schemas in describe()");
});

test("every default value has the form that its key accepts", () => {
  for (const [path, { default: value, ...form }] of KEYS)
    if (value !== undefined) assert.ok(z.fromJSONSchema(form).safeParse(value).success, path);
});

test("a description survives wrappers and refinements, and leaves the shared schema alone", () => {
  const name = describe(id, "A name.", { default: "a" });
  const either = describe(shortOr(id, z.strictObject({ name })), "A name.", { default: "a" });
  const list = describe(oneOrMore(id), "A name.", { default: "a" });
  for (const schema of [name, either, list] as z.ZodType[])
    for (const wrapped of [
      schema.optional(),
      schema.refine(() => true).optional(),
      schema.transform(String),
    ]) {
      const { description, default: value } = jsonSchemaOf(wrapped);
      assert.deepEqual([description, value], ["A name.", "a"]);
    }
  assert.equal(jsonSchemaOf(either).anyOf?.length, 2);
  assert.equal(jsonSchemaOf(id).description, undefined);
});

test("editors get descriptions with their defaults, without relative links or keywords of our own", () => {
  const text = JSON.stringify(configJsonSchema());
  assert.match(
    text,
    /"description":"The time between probes\. Default: `1s` \(profile wan\), `100ms` \(fast\)\."/,
  );
  assert.doesNotMatch(text, /\]\([\w/-]+\.md|defaultText/);
});

test("a page lists the keys of each kind once, and no two tables have one anchor", () => {
  const page = KEY_PAGES["docs/reference/configuration.md"]?.() ?? "";
  for (const key of ["expectStatus", "expectExit", "hostedZoneId", "security"])
    assert.equal(page.split(`\n| \`${key}\` |`).length, 2, key);
  for (const generate of Object.values(KEY_PAGES)) {
    const anchors = (generate().match(/^#+ .*/gm) ?? []).map((line) => line.replace(/\W/g, "").toLowerCase());
    assert.equal(new Set(anchors).size, anchors.length);
  }
});
