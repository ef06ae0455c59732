/**
 * Building blocks for configuration sections: one or more, named things, short forms, exactly one of some
 * keys.
 */
import { z } from "zod";
import { isObject } from "../core/model/log/shape.js";
import { normalHostName } from "../io/net/host-port.js";
import { knownKeys } from "./finding.js";
import { type JsonSchema, jsonSchemaOf, withForm } from "./json-form.js";
import { repeated } from "./problem.js";
import { contradiction, id, Malformed, Refused } from "./values.js";
import { namedItem } from "./written-path.js";

/** A key whose value is read on its own, with `parseSection`; `schema` is what reads it, for the JSON Schema. */
export function section(schema: () => z.ZodType) {
  return withForm(z.unknown(), () => jsonSchemaOf(schema())).optional();
}

/** A list that may be empty, or one value for a list of one. */
export function listOf<T>(schema: z.ZodType<T, unknown>) {
  const list = z.preprocess(
    (value) => (value === undefined || value === null || Array.isArray(value) ? value : [value]),
    z.array(schema),
  );
  return withForm(list, () => {
    const items = jsonSchemaOf(schema);
    return { anyOf: [{ type: "array", items }, items] };
  });
}

/** One value or a list of at least one. */
export function oneOrMore<T>(schema: z.ZodType<T, unknown>) {
  return listOf(schema).superRefine((list, context) => {
    if (list.length === 0)
      report(context, new Refused("is an empty list", "Write at least one.", { code: "empty" }));
  });
}

/**
 * A mapping from names to values, which may be empty. It may be written as a list of named items (written-path.ts):
 * tools that sort keys leave the order of a list alone.
 */
export function byName<T>(schema: z.ZodType<T, unknown>, key: z.ZodType<string, unknown>) {
  const mapping = z.preprocess(asMapping, z.record(key as z.ZodType<string, string>, schema));
  return withForm(mapping, () => {
    const [name, value] = [jsonSchemaOf(key), jsonSchemaOf(schema)];
    const keyed: JsonSchema = { type: "object", propertyNames: name, additionalProperties: value };
    const nested = { ...keyed, minProperties: 1, maxProperties: 1 };
    const flat = {
      ...value,
      properties: { name: { ...name, description: "The name of this entry." }, ...value.properties },
      required: ["name", ...(value.required ?? [])],
    };
    const items = value.type === "object" ? { anyOf: [flat, nested] } : nested;
    return { anyOf: [keyed, { type: "array", items }] };
  });
}

function asMapping(value: unknown, context: z.core.$RefinementCtx): unknown {
  if (!Array.isArray(value) && !isObject(value)) return value;
  const entries = isObject(value)
    ? Object.entries(value)
    : value.flatMap((item, at): [string, unknown][] => {
        const named = namedItem(item);
        if (named !== null && named.name !== "__proto__") return [[named.name, named.value]];
        const remedy =
          "Write each item as `- name: a` with its other keys below, or write a mapping: `a: { … }`.";
        report(context, new Malformed("is not a mapping with a name", remedy, { about: "collection" }), [at]);
        return [];
      });
  // A domain name has many spellings, and the later one would replace the earlier silently.
  for (const [at] of repeated(entries.map(([name]) => normalHostName(name)))) {
    const refused = new Refused("appears twice", "Keep one of them.", { code: "duplicate", hide: true });
    report(context, refused, [entries[at]?.[0] ?? ""]);
  }
  return isObject(value) ? value : Object.fromEntries(entries);
}

/** The same with at least one entry. `what` is what one of them is called. */
export function named<T>(what: string, schema: z.ZodType<T, unknown>, key: z.ZodType<string, unknown> = id) {
  return byName(schema, key).superRefine((map, context) => {
    if (Object.keys(map).length > 0) return;
    report(context, new Refused("is empty", `Name at least one ${what}.`, { code: "empty" }));
  });
}

/** The short form when the value is a scalar or a list, else the long one. `example`: what the long one looks like. */
export function shortOr<Short, Long>(
  short: z.ZodType<Short, unknown>,
  long: z.ZodType<Long, unknown>,
  example?: string,
) {
  const schema = z.unknown().transform((value, context): Short | Long => {
    const isLong = isObject(value);
    const result = isLong
      ? long.safeParse(value, { error: knownKeys })
      : short.safeParse(value, { error: knownKeys });
    if (result.success) return result.data;
    for (const issue of result.error.issues) {
      const { params } = issue as { params?: Refused };
      const more =
        isLong || example === undefined || params === undefined
          ? {}
          : { params: { ...params, remedy: `${params.remedy} Or: ${example}.` } };
      context.issues.push({ ...issue, ...more, input: value } as z.core.$ZodRawIssue);
    }
    return z.NEVER;
  });
  return withForm(schema, () => ({ anyOf: [jsonSchemaOf(long), jsonSchemaOf(short)] }));
}

/** Validates a mapping even if one of its values was rejected, so that all mistakes show at once. */
export const always = {
  when: ({ value }: { value: unknown }) => typeof value === "object" && value !== null,
};

/** Exactly one of the keys must be present in the mapping. */
export function exactlyOne(keys: readonly string[]) {
  return (value: object, context: z.core.$RefinementCtx): void => {
    const found = keys.filter((key) => (value as Record<string, unknown>)[key] !== undefined);
    if (found.length === 1) return;
    const list = keys.join(", ");
    const refused =
      found.length === 0
        ? new Refused(`has none of ${list}`, "Write exactly one of them.", { code: "missing" })
        : contradiction(`has ${found.join(" and ")}`, `Write exactly one of ${list}.`);
    report(context, refused);
  };
}

/** Refuses the value, or what lies at `path` inside it. */
export function report(
  context: z.core.$RefinementCtx,
  refused: Refused,
  path: readonly (string | number)[] = [],
): void {
  context.addIssue({ code: "custom", message: refused.message, params: refused, path: [...path] });
}
