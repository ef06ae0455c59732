/** The keys that say where a secret is stored. */

import type { SecretRef } from "../kinds/spec.js";
import { optional } from "./describe.js";
import { envName, filePath } from "./values.js";

/** For a mapping whose `superRefine` asks for exactly one of them. */
export const SECRET_PLACES = ["secretFile", "secretEnv"] as const;
export const secretPlaces = {
  secretFile: optional(
    filePath,
    "The [file with the secret](operate/changes.md#secrets), on every witness, with mode 0600. Write either this or `secretEnv`.",
  ),
  secretEnv: optional(envName, "The environment variable with the secret, on every witness."),
};

interface SecretPlace {
  readonly secretFile?: string | undefined;
  readonly secretEnv?: string | undefined;
}

/** For a mapping that has exactly one of the keys. */
export function buildSecret({ secretFile, secretEnv = "" }: SecretPlace): SecretRef {
  return secretFile === undefined ? { kind: "env", name: secretEnv } : { kind: "file", path: secretFile };
}

/** Null if it has neither. */
export function buildOptionalSecret(section: SecretPlace): SecretRef | null {
  return section.secretFile === undefined && section.secretEnv === undefined ? null : buildSecret(section);
}
