/**
 * Small checks that plain data has the shape its type claims.
 *
 * Commands come out of the log as JSON that some release wrote; `apply` must be total on them, so what it reads is
 * checked first and refused by the name of the first wrong field. The field lists are tied to the types: a field that
 * is added to a type and not here does not compile.
 */
import { isCount } from "../base/ids.js";

/**
 * Null when `value` has the shape; else one line that begins with `path` and names the wrong field. So the path of an
 * inner value is put together only when it is wrong.
 */
export type Check = ((value: unknown, path: string) => string | null) & {
  /** What it accepts, such as "optional list of text". A plain check goes by its function's name. */
  readonly type?: string;
  /**
   * The fields below `path` and the words of closed sets that it knows, as log-version.ts writes them. A field is
   * followed by a space and its type.
   */
  readonly words?: (path: string) => readonly string[];
};

function withWords(type: string, check: Check, words: NonNullable<Check["words"]>): Check {
  return Object.assign(check, { type, words });
}

function typeOf(check: Check): string {
  return check.type ?? check.name;
}

function wordsOf(check: Check, path: string): readonly string[] {
  return check.words?.(path) ?? [];
}

/** A plain object, neither null nor a list. */
export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Any text. */
export const text: Check = (value, path) => (typeof value === "string" ? null : `${path} is not text`);

/** A name that may be a key of a record and a part of a target key. */
export const name: Check = (value, path) =>
  typeof value === "string" && value !== "" && value !== "__proto__" && !value.includes("/")
    ? null
    : `${path} is not a name`;

/** An integer from 0 to 2^53 - 1. */
export const count: Check = (value, path) => (isCount(value) ? null : `${path} is not a count`);

/** An integer of either sign. */
export const integer: Check = (value, path) =>
  Number.isSafeInteger(value) ? null : `${path} is not a whole number`;

/** An integer from 1. */
export const positive: Check = (value, path) =>
  isCount(value) && value > 0 ? null : `${path} is not a count above 0`;

/** A finite number of either sign. */
export const finite: Check = (value, path) => (Number.isFinite(value) ? null : `${path} is not a number`);

/** A finite number, zero or more: durations, probabilities. */
export const amount: Check = (value, path) =>
  typeof value === "number" && Number.isFinite(value) && value >= 0 ? null : `${path} is not an amount`;

export const flag: Check = (value, path) =>
  typeof value === "boolean" ? null : `${path} is not true or false`;

/** A JSON scalar. */
export const scalar: Check = (value, path) =>
  value === null || ["string", "number", "boolean"].includes(typeof value) ? null : `${path} is not a scalar`;

/** One of the given words. */
export function oneOf<T extends string>(...words: readonly T[]): Check {
  return withWords(
    "choice",
    (value, path) =>
      (words as readonly unknown[]).includes(value) ? null : `${path} is not one of ${words.join(", ")}`,
    (path) => words.map((word) => `${path}=${word}`),
  );
}

export function orNull(check: Check): Check {
  return withWords(
    `nullable ${typeOf(check)}`,
    (value, path) => (value === null ? null : check(value, path)),
    (path) => wordsOf(check, path),
  );
}

/** The field may be absent. */
export function optional(check: Check): Check {
  return withWords(
    `optional ${typeOf(check)}`,
    (value, path) => (value === undefined ? null : check(value, path)),
    (path) => wordsOf(check, path),
  );
}

export function list(of: Check): Check {
  return withWords(
    `list of ${typeOf(of)}`,
    (value, path) => {
      if (!Array.isArray(value)) return `${path} is not a list`;
      for (let i = 0; i < value.length; i++) {
        const flaw = of(value[i], "");
        if (flaw !== null) return `${path}[${i}]${flaw}`;
      }
      return null;
    },
    (path) => wordsOf(of, `${path}[]`),
  );
}

/** A list of exactly two values. */
export function pair(of: Check): Check {
  const all = list(of);
  return withWords(
    `pair of ${typeOf(of)}`,
    (value, path) =>
      Array.isArray(value) && value.length === 2 ? all(value, path) : `${path} is not a pair`,
    (path) => wordsOf(all, path),
  );
}

/** A list with one check for each place of `T`, and nothing behind them. */
export function tuple<T extends readonly unknown[]>(places: { readonly [K in keyof T]-?: Check }): Check {
  return (value, path) => {
    if (!Array.isArray(value) || value.length > places.length)
      return `${path} is not a list of at most ${places.length}`;
    for (const [i, check] of places.entries()) {
      const flaw = check(value[i], `${path}[${i}]`);
      if (flaw !== null) return flaw;
    }
    return null;
  };
}

/** An object with all fields of `T`; further fields are let pass. */
export function shape<T>(fields: { readonly [K in keyof T]-?: Check }): Check {
  const entries = Object.entries<Check>(fields).map(([key, check]) => ({ key, check }));
  return withWords(
    "object",
    (value, path) => {
      if (!isObject(value)) return `${path} is not an object`;
      for (const { key, check } of entries) {
        const flaw = check(value[key], "");
        if (flaw !== null) return `${path}.${key}${flaw}`;
      }
      return null;
    },
    (path) =>
      entries.flatMap(({ key, check }) => [
        `${path}.${key} ${typeOf(check)}`,
        ...wordsOf(check, `${path}.${key}`),
      ]),
  );
}

/** A closed union over `kind`; each branch checks its other fields. */
export function union<U extends { readonly kind: string }>(
  branches: {
    readonly [K in U["kind"]]: { readonly [F in Exclude<keyof Extract<U, { kind: K }>, "kind">]-?: Check };
  },
): Check {
  const checks = new Map(
    Object.entries<Readonly<Record<string, Check>>>(branches).map(([kind, fields]) => [
      kind,
      shape<Record<string, unknown>>(fields),
    ]),
  );
  return withWords(
    "union",
    (value, path) => {
      if (!isObject(value)) return `${path} is not an object`;
      const check = typeof value["kind"] === "string" ? checks.get(value["kind"]) : undefined;
      return check === undefined
        ? `${path}.kind is none of ${[...checks.keys()].join(", ")}`
        : check(value, path);
    },
    (path) =>
      [...checks].flatMap(([kind, check]) => [`${path}:${kind}`, ...wordsOf(check, `${path}:${kind}`)]),
  );
}
