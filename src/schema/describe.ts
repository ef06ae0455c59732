/**
 * Documents a key where its schema is declared. The JSON Schema and the pages in docs/reference are generated from
 * this; parsing ignores it.
 */
import type { z } from "zod";
import { PROFILES, type Profile } from "./defaults.js";
import { withAnnotations } from "./json-form.js";
import { formatDuration } from "./values.js";

/** The default if a key is omitted: a value that could be written in its place, or else an explanation. */
type ShownDefault = { readonly default: string | number | boolean } | { readonly defaultText: string };

/**
 * A copy of `schema` with a description: full sentences in Markdown, with links relative to docs/.
 * `shown` only documents the default. The builder applies it, so both should use the same constant.
 */
export function describe<S extends z.ZodType>(schema: S, description: string, shown?: ShownDefault): S {
  return withAnnotations(schema, { description, ...shown });
}

/** The same for a key that may be omitted. */
export function optional<S extends z.ZodType>(schema: S, description: string, shown?: ShownDefault) {
  return describe(schema.optional(), description, shown);
}

/** A default duration. */
export function durationDefault(ms: number): ShownDefault {
  return { default: formatDuration(ms) };
}

/** A default that `timings.profile` sets. `format`: how to write the value, if it is not a duration in ms. */
export function profileDefault(
  pick: (profile: Profile) => number,
  format: (value: number) => string | number = formatDuration,
): ShownDefault {
  const [wan, fast] = [format(pick(PROFILES.wan)), format(pick(PROFILES.fast))];
  return wan === fast ? { default: wan } : { defaultText: `\`${wan}\` (profile wan), \`${fast}\` (fast)` };
}
