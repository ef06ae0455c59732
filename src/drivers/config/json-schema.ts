/** The JSON Schemas that `pointsman config schema` prints, for completion and checks in editors. */
import { agentFileSchema } from "./agent-file.js";
import { type JsonSchema, jsonSchemaOf } from "./json-form.js";
import { rootSchema } from "./schema.js";

const DRAFT = "http://json-schema.org/draft-07/schema#";

/** Of the cluster's configuration. Only `config check` knows the rules between its keys. */
export function configJsonSchema(): JsonSchema {
  return described("Pointsman configuration", jsonSchemaOf(rootSchema), ["witnesses", "sites", "groups"]);
}

/** Of an agent's file. */
export function agentJsonSchema(): JsonSchema {
  return described("Pointsman agent", jsonSchemaOf(agentFileSchema), ["groups"]);
}

/** `sections`: those that must be there; the top level leaves it to their own schemas to say so. */
function described(title: string, schema: JsonSchema, sections: readonly string[]): JsonSchema {
  return { $schema: DRAFT, title, ...schema, required: [...(schema.required ?? []), ...sections] };
}
