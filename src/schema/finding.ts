/**
 * Turns zod's issues into findings: one sentence on what is wrong and one on what to do, for each kind of issue.
 *
 * `parseSection` is the only caller of zod's parse. The configuration is parsed section by section (schema.ts), so that
 * a mistake in one group does not hide what is wrong with another.
 */
import type { z } from "zod";
import { shortened } from "../core/base/shortened.js";
import { lookup } from "../core/model/group.js";
import { PROBLEMS_MAX, SIMILAR_PROBLEMS_MAX } from "../io/limits/files.js";
import { isSecretName } from "../io/secrets/detect.js";
import { jsonSchemaOf, placesOfKeys } from "./json-form.js";
import { oddCharacterIn } from "./plain-text.js";
import {
  type Finding,
  findingAt,
  formatPath,
  keyRemedy,
  moreProblems,
  type Path,
  type ProblemCode,
  showValue,
} from "./problem.js";
import { acceptingSuspicious, Malformed, type Refused } from "./values.js";
import { writtenPlace } from "./written-path.js";

/** The section's value, or null; what is wrong with it goes to `findings`. `path` is the section's location. */
export function parseSection<T>(
  schema: z.ZodType<T, unknown>,
  value: unknown,
  path: Path,
  findings: Finding[],
): T | null {
  const result = schema.safeParse(value, { error: knownKeys });
  if (result.success) return result.data;
  const found = result.error.issues.flatMap((issue) => toFindings(issue, value, path));
  if (found.every(({ wasAccepted }) => wasAccepted === true)) {
    for (const one of found) findings.push(one);
    return acceptingSuspicious(() => parseSection(schema, value, path, findings));
  }
  // "has none of http, tcp, exec" says nothing new beside "`htpp` is not a known key".
  const misspelt = new Set(
    found
      .filter((one) => UNKNOWN_KEY_CODES.includes(one.code))
      .map((one) => formatPath(one.path.slice(0, -1))),
  );
  for (const one of found)
    if (one.code !== "missing" || !misspelt.has(formatPath(one.path))) findings.push(one);
  return null;
}

/** The same findings, but a key at the wrong level says where it belongs. `root`: the file's schema. */
export function withPlacesOfKeys(findings: readonly Finding[], root: z.ZodType): Finding[] {
  let places: ReadonlyMap<string, readonly string[]> | undefined;
  return findings.map((finding) => {
    if (finding.mayBeMisplaced !== true) return finding;
    places ??= placesOfKeys(jsonSchemaOf(root));
    const found = places.get(String(finding.path.at(-1)));
    if (found === undefined) return finding;
    const closest = shortened(closestPlaces(found, finding.path), 3);
    return { ...finding, remedy: `Move it to where it belongs: ${closest}. ${finding.remedy}` };
  });
}

/** The places that share the longest beginning with the path at which the key was written. */
function closestPlaces(places: readonly string[], path: Path): readonly string[] {
  const written = path.filter((part) => typeof part === "string");
  const shared = places.map((place) => {
    const parts = place.replaceAll("[]", "").split(".");
    const differs = parts.findIndex(
      (part, at) => at >= written.length - 1 || (part !== "NAME" && part !== written[at]),
    );
    return differs < 0 ? parts.length : differs;
  });
  const most = Math.max(...shared);
  return places.filter((_, at) => shared[at] === most);
}

const UNKNOWN_KEY_CODES: readonly ProblemCode[] = ["unknown_key", "literal_secret"];

/** For an unknown key, zod's message slot carries the known ones: only the schema object itself knows them. */
export const knownKeys: z.core.$ZodErrorMap = (issue) => {
  if (issue.code !== "unrecognized_keys") return undefined;
  const shape = (issue.inst?._zod.def as { shape?: Record<string, unknown> } | undefined)?.shape;
  return Object.keys(shape ?? {}).join(" ");
};

function toFindings(issue: z.core.$ZodIssue, section: unknown, base: Path): Finding[] {
  const inner = issue.path.map((part) => (typeof part === "symbol" ? String(part) : part));
  const path = [...base, ...inner];
  const value = writtenPlace(section, inner).value;
  const isAlone =
    typeof inner.at(-1) === "number" && value === writtenPlace(section, inner.slice(0, -1)).value;
  if (issue.code === "unrecognized_keys") {
    const known = issue.message.split(" ");
    const { keys } = issue;
    if (keys.length <= PROBLEMS_MAX) return keys.map((key) => unknownKey(path, key, known));
    // Another program's file may have tens of thousands.
    const next = [...path, keys[SIMILAR_PROBLEMS_MAX] ?? ""];
    return [
      ...keys.slice(0, SIMILAR_PROBLEMS_MAX).map((key) => unknownKey(path, key, known)),
      { ...moreProblems(keys.length - SIMILAR_PROBLEMS_MAX), path: next },
    ];
  }
  if (issue.code === "invalid_key") {
    return issue.issues.flatMap((one) => {
      const { code, message, remedy } = (one as { params?: Refused }).params ?? UNEXPLAINED;
      const key = inner.at(-1);
      const cause = causeOf(key, false) ?? { message: message ?? one.message, remedy };
      const value = showValue(path, key);
      return [{ code, path, ...cause, message: `the key ${cause.message}`, value, about: "key" }];
    });
  }
  if (issue.code === "custom") {
    const { code, remedy, hide, about } = (issue.params as Refused | undefined) ?? UNEXPLAINED;
    const finding = {
      code,
      path,
      message: issue.message,
      remedy,
      about,
      value: hide ? null : showValue(path, value),
    };
    if (issue.params?.["wasAccepted"] === true) return [{ ...finding, wasAccepted: true }];
    const cause = issue.params instanceof Malformed ? causeOf(value, isAlone) : null;
    return [cause === null ? finding : { ...finding, ...cause, about: undefined }];
  }
  if (issue.code === "invalid_type") {
    const list = issue.expected === "array" || issue.expected === "tuple";
    const remedy = list
      ? "Write a list: [a, b], or lines that begin with a hyphen."
      : `Write a mapping${formOf(path)}.`;
    if (value === undefined) return [findingAt("missing", path, "is missing", remedy)];
    if (value === null) return [findingAt("empty", path, "is empty", remedy)];
    const message = list ? "is not a list" : "is not a mapping";
    // A file that is one word is likely a key that was given by mistake.
    if (path.length === 0)
      return [
        { ...findingAt("invalid", path, message, `Is this the right file? ${remedy}`), about: "collection" },
      ];
    const cause = causeOf(value, false) ?? ({ message, remedy, about: "collection" } as const);
    return [{ code: "invalid", path, ...cause, value: showValue(path, value) }];
  }
  return [findingAt("invalid", path, issue.message, UNEXPLAINED.remedy, showValue(path, value))];
}

/** What the mapping looks like, where people are likely to leave it out. */
function formOf(path: Path): string {
  const form = lookup(FORMS, String(path.at(-1)));
  return form === undefined ? ": lines of `key: value`" : `, such as \`${path.at(-1)}: ${form}\``;
}

const HOOK = "{ exec: [/usr/local/bin/a-program], timeout: 30s }";
const FORMS: Readonly<Record<string, string>> = {
  budget: "{ switches: 5, within: 1h }",
  drain: HOOK,
  promote: HOOK,
  retry: "{ limit: 5 }",
  timings: "{ profile: wan }",
  verify: "{ timeout: 30s }",
};

/**
 * Why a text was refused, where the cause is the same for every kind of value and says more than "is not a …".
 * `isAlone`: it stands for a list of one.
 */
function causeOf(value: unknown, isAlone: boolean): Pick<Finding, "message" | "remedy"> | null {
  if (typeof value !== "string") return null;
  if (/^<https?:|^\[https?:.*\]\(/.test(value))
    return {
      message: "is formatted as a link, as if copied from a chat",
      remedy: "Write the URL alone, without brackets.",
    };
  if (/[\uff01-\uff5e]/.test(value))
    return { message: "has full-width characters", remedy: "Type them in ASCII." };
  const odd = oddCharacterIn(value);
  if (odd !== null) return { message: `has ${odd}`, remedy: "Retype the value." };
  if (/[\u2010-\u2015\u2212]/.test(value))
    return { message: "has a typographic dash", remedy: "Type a hyphen (-)." };
  if (isAlone && /^[^,]+,[^,]/.test(value))
    return { message: "is several values in one", remedy: "Put them in brackets, as a list: [a, b]." };
  return null;
}

const UNEXPLAINED = {
  code: "invalid",
  message: undefined,
  about: undefined,
  remedy: "See docs/reference/configuration.md.",
  hide: true,
} as const;

function unknownKey(path: Path, key: string, known: readonly string[]): Finding {
  if (isSecretName(key) && known.includes("secretFile") && !/file|env|path/i.test(key)) {
    const remedy =
      "The configuration is replicated and shown, so it must not hold secrets. Name a file (secretFile: /etc/pointsman/tsig.key) " +
      "or an environment variable (secretEnv: POINTSMAN_TSIG_KEY), and replace the secret that was written here: it may have been seen.";
    return findingAt("literal_secret", [...path, key], "is a secret in the configuration", remedy);
  }
  // In braces, `key:value` without a space is one key.
  const [before = "", after] = key.split(":", 2);
  if (after !== undefined && known.includes(before)) {
    const message = "has no space after its colon";
    return findingAt("unknown_key", [...path, key], message, "Put a space after the colon.");
  }
  const remedy = /^[•–—*] /.test(key)
    ? { remedy: "Begin an item of a list with a hyphen (-)." }
    : keyRemedy(key, known);
  return { code: "unknown_key", path: [...path, key], message: "is not a known key", ...remedy, value: null };
}
