/**
 * What all configs share. A kind's config.ts has its schema, defaults, errors and warnings. Only programs that read
 * files load it, which keeps zod out of running witnesses.
 */

import type { z } from "zod";
import { assert } from "../core/base/assert.js";
import { optional } from "../schema/describe.js";
import { filePath } from "../schema/values.js";

/** The long form of a section that also has a short one. `Key` is a key that only the long form has. */
export type Long<Schema extends z.ZodType, Key extends string> = Extract<
  z.output<Schema>,
  { [K in Key]?: unknown }
>;

/** An optional key for each kind in a registry. */
export function keysOfKinds<Kind extends string>(
  configs: Readonly<Record<Kind, { readonly schema: z.ZodType }>>,
): Record<Kind, z.ZodOptional> {
  const keys = {} as Record<Kind, z.ZodOptional>;
  for (const kind of Object.keys(configs) as Kind[]) keys[kind] = configs[kind].schema.optional();
  return keys;
}

/** The kind that a section has a key for. Its schema must have demanded exactly one. */
export function writtenKind<Kind extends string>(
  configs: Readonly<Record<Kind, unknown>>,
  section: { readonly [K in NoInfer<Kind>]?: unknown },
): Kind {
  const kind = (Object.keys(configs) as Kind[]).find((one) => section[one] !== undefined);
  assert(kind !== undefined, "the schema accepted a section without a kind");
  return kind;
}

/** The `caFile` of a kind that connects with TLS. */
export const caFileKey = optional(filePath, "The CA certificates to trust (PEM), at every witness.", {
  defaultText: "the system's",
});
