/**
 * From the schemas that read a file to the JSON Schema that describes it.
 *
 * Mappings, lists and optional keys are taken from zod's own structure. Single values and short forms are read by
 * functions, which zod cannot look into: values.ts and combine.ts say with `withForm` what each accepts.
 * A new key that is made of these parts is in the JSON Schema without further work.
 */
import { z } from "zod";

/** A JSON Schema of draft 7, which editors know best. */
export type JsonSchema = z.core.JSONSchema.JSONSchema;

const forms = new WeakMap<z.core.$ZodType, () => JsonSchema>();

/** Notes what `schema` accepts, and returns it. */
export function withForm<S extends z.ZodType>(schema: S, form: () => JsonSchema): S {
  // A refinement makes a copy of a schema, but not of the first stage of its pipe.
  forms.set(firstStage(schema), form);
  return schema;
}

const annotations = new WeakMap<z.core.$ZodType, JsonSchema>();

/** A copy of `schema` whose JSON Schema also has these keywords. The original may be shared by other keys. */
export function withAnnotations<S extends z.ZodType>(schema: S, keywords: JsonSchema): S {
  const copy = schema.clone();
  annotations.set(copy, keywords);
  return copy;
}

/** Looks a schema up, then the schemas that it was derived from by copying, refining or transforming. */
function lookUp<T>(map: WeakMap<z.core.$ZodType, T>, schema: z.core.$ZodType): T | undefined {
  const origin = schema._zod.parent ?? (schema instanceof z.core.$ZodPipe ? schema._zod.def.in : undefined);
  return map.get(schema) ?? (origin === undefined ? undefined : lookUp(map, origin));
}

/** A key's default in Markdown, if it has one. `defaultText` is our own keyword, set by describe.ts. */
export function defaultOf(schema: JsonSchema): string | undefined {
  return schema.default === undefined
    ? (schema["defaultText"] as string | undefined)
    : `\`${schema.default}\``;
}

function firstStage(schema: z.core.$ZodType): z.core.$ZodType {
  return schema instanceof z.core.$ZodPipe ? firstStage(schema._zod.def.in) : schema;
}

/** What the schema accepts as input. Rules between keys are left out. */
export function jsonSchemaOf(schema: z.core.$ZodType): JsonSchema {
  return { ...formOf(firstStage(schema)), ...lookUp(annotations, schema) };
}

function formOf(schema: z.core.$ZodType): JsonSchema {
  const form = lookUp(forms, schema);
  if (form !== undefined) return form();
  if (schema instanceof z.ZodOptional) return jsonSchemaOf(schema.unwrap());
  if (schema instanceof z.ZodDefault)
    return { ...jsonSchemaOf(schema.unwrap()), default: schema.def.defaultValue };
  if (schema instanceof z.ZodArray) return { type: "array", items: jsonSchemaOf(schema.element) };
  if (schema instanceof z.ZodRecord)
    return { type: "object", additionalProperties: jsonSchemaOf(schema.valueType) };
  if (schema instanceof z.ZodUnion) return { anyOf: schema.options.map(jsonSchemaOf) };
  if (schema instanceof z.ZodObject) {
    const keys = Object.entries<z.ZodType>(schema.shape);
    const required = keys.filter(([, value]) => !value.safeParse(undefined).success).map(([key]) => key);
    return {
      type: "object",
      properties: Object.fromEntries(keys.map(([key, value]) => [key, jsonSchemaOf(value)])),
      ...(required.length === 0 ? {} : { required }),
      additionalProperties: false,
    };
  }
  const { $schema, ...plain } = z.toJSONSchema(schema, {
    io: "input",
    target: "draft-7",
    unrepresentable: "any",
  });
  return plain;
}

/** Every key that the schema knows, with the paths at which it may appear: `holdDown` at `groups.NAME.holdDown`. */
export function placesOfKeys(root: JsonSchema): ReadonlyMap<string, readonly string[]> {
  const places = new Map<string, string[]>();
  const walk = (schema: unknown, path: string): void => {
    if (typeof schema !== "object" || schema === null) return;
    const { properties = {}, additionalProperties, items, anyOf = [] } = schema as JsonSchema;
    for (const [key, inner] of Object.entries(properties)) {
      const place = path === "" ? key : `${path}.${key}`;
      places.set(key, [...(places.get(key) ?? []), place]);
      walk(inner, place);
    }
    walk(additionalProperties, `${path}.NAME`);
    walk(items, `${path}[]`);
    // The first form is the usual one; the others have the same keys.
    walk(anyOf[0], path);
  };
  walk(root, "");
  return places;
}
