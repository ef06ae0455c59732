/** The JSON Schemas that `pointsman config schema` prints, for completion and checks in editors. */

import { defaultOf, type JsonSchema, jsonSchemaOf } from "../schema/json-form.js";
import { agentFileSchema } from "./agent-file.js";
import { rootSchema } from "./schema.js";

const DRAFT = "http://json-schema.org/draft-07/schema#";

/** Of the cluster's configuration. Only `config check` knows the rules between its keys. */
export function configJsonSchema(): JsonSchema {
  return asDocument("Pointsman configuration", jsonSchemaOf(rootSchema), ["witnesses", "sites", "groups"]);
}

/** Of an agent's file. It needs `groups` or `balancers`, which `agent check` verifies. */
export function agentJsonSchema(): JsonSchema {
  return asDocument("Pointsman agent", jsonSchemaOf(agentFileSchema), []);
}

/** `sections`: those that must be there; the top level leaves it to their own schemas to say so. */
function asDocument(title: string, schema: JsonSchema, sections: readonly string[]): JsonSchema {
  const required = [...(schema.required ?? []), ...sections];
  return { $schema: DRAFT, title, ...withDefinitions({ ...schema, required }) };
}

/** Each mapping can be written in three ways, which would repeat all that is in it: here it is defined once. */
function withDefinitions(root: JsonSchema): JsonSchema {
  const names = new Map<string, string>();
  const definitions: Record<string, JsonSchema> = {};
  const refer = (part: unknown, key: string): JsonSchema => {
    const schema = part as JsonSchema;
    if (schema.properties === undefined) return inside(schema, key);
    const text = JSON.stringify(schema);
    let name = names.get(text);
    if (name === undefined) {
      name = `${key}-${names.size + 1}`;
      names.set(text, name);
      definitions[name] = inside(schema, key);
    }
    return { $ref: `#/definitions/${name}` };
  };
  const inside = (schema: JsonSchema, key: string): JsonSchema => {
    const { properties, additionalProperties: values, items, anyOf } = schema;
    const keys = Object.entries(properties ?? {}).map(([name, part]) => [name, refer(part, name)]);
    return {
      ...forEditors(schema),
      ...(properties === undefined ? {} : { properties: Object.fromEntries(keys) }),
      ...(typeof values === "object" ? { additionalProperties: refer(values, key) } : {}),
      ...(items === undefined ? {} : { items: refer(items, key) }),
      ...(anyOf === undefined ? {} : { anyOf: anyOf.map((form) => refer(form, key)) }),
    };
  };
  return { ...inside(root, ""), definitions };
}

/** Editors show only `description`, so the default is added to it. Links into docs/ would not work there. */
function forEditors(schema: JsonSchema): JsonSchema {
  const { description, defaultText: _, ...rest } = schema;
  if (description === undefined) return rest;
  const fallback = defaultOf(schema);
  const text = description.replace(/\[([^\]]+)\]\([^)]+\)/g, "$1");
  return { ...rest, description: fallback === undefined ? text : `${text} Default: ${fallback}.` };
}
