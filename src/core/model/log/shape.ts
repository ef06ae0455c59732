/**
 * Small checks that plain data has the shape its type claims.
 *
 * Commands come out of the log as JSON that some release wrote; `apply` must be total on them, so what it reads is
 * checked first and refused by the name of the first wrong field. The field lists are tied to the types: a field that
 * is added to a type and not here does not compile.
 */
import { isCount } from "../../base/ids.js";

/**
 * Null when `value` has the shape; else one line that begins with `path` and names the wrong field. So the path of an
 * inner value is put together only when it is wrong.
 */
export type Validator = ((value: unknown, path: string) => string | null) & {
  /** What it accepts, such as "optional list of text". A plain check goes by its function's name. */
  readonly type?: string;
  /** The log version that added the field. Absent: it is as old as its parent. */
  readonly since?: number;
  /** Everything that it accepts below `path`. */
  readonly paths?: (path: string) => readonly LogPath[];
};

/**
 * A field, a member of a union or a value of a closed set. `[]` stands for the items of a list, `:kind` for a member,
 * and `=value` for a value, as in `configure.config.groups[].route[]:haproxy`.
 */
export interface LogPath {
  readonly path: string;
  /** Only for a field. */
  readonly type?: string;
  /** The log version that added it; 0 if it is as old as its parent. */
  readonly since: number;
}

/** A check for each field of `T`, apart from its kind. */
export type Fields<T> = { readonly [F in Exclude<keyof T, "kind">]-?: Validator };

function withPaths(type: string, check: Validator, paths: NonNullable<Validator["paths"]>): Validator {
  return Object.assign(check, { type, paths });
}

function typeOf(check: Validator): string {
  return check.type ?? check.name;
}

function pathsOf(check: Validator, path: string): readonly LogPath[] {
  return check.paths?.(path) ?? [];
}

/** Marks a field that log version `version` added. */
export function since(version: number, check: Validator): Validator {
  const copy = withPaths(
    typeOf(check),
    (value, path) => check(value, path),
    (path) => pathsOf(check, path),
  );
  return Object.assign(copy, { since: version });
}

/** A plain object, neither null nor a list. */
export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Any text. */
export const text: Validator = (value, path) => (typeof value === "string" ? null : `${path} is not text`);

/** A name that may be a key of a record and a part of a target key. */
export const name: Validator = (value, path) =>
  typeof value === "string" && value !== "" && value !== "__proto__" && !value.includes("/")
    ? null
    : `${path} is not a name`;

/** An integer from 0 to 2^53 - 1. */
export const count: Validator = (value, path) => (isCount(value) ? null : `${path} is not a count`);

/** An integer of either sign. */
export const integer: Validator = (value, path) =>
  Number.isSafeInteger(value) ? null : `${path} is not a whole number`;

/** An integer from 1. */
export const positive: Validator = (value, path) =>
  isCount(value) && value > 0 ? null : `${path} is not a count above 0`;

/** A finite number of either sign. */
export const finite: Validator = (value, path) => (Number.isFinite(value) ? null : `${path} is not a number`);

/** A finite number, zero or more: durations, probabilities. */
export const amount: Validator = (value, path) =>
  typeof value === "number" && Number.isFinite(value) && value >= 0 ? null : `${path} is not an amount`;

export const flag: Validator = (value, path) =>
  typeof value === "boolean" ? null : `${path} is not true or false`;

/** A JSON scalar. */
export const scalar: Validator = (value, path) =>
  value === null || ["string", "number", "boolean"].includes(typeof value) ? null : `${path} is not a scalar`;

/** One of the given values. `added`: the log versions of those that came later. */
export function oneOf<T extends string>(
  values: readonly T[],
  added: Partial<Record<T, number>> = {},
): Validator {
  return withPaths(
    "choice",
    (value, path) =>
      (values as readonly unknown[]).includes(value) ? null : `${path} is not one of ${values.join(", ")}`,
    (path) => values.map((value) => ({ path: `${path}=${value}`, since: added[value] ?? 0 })),
  );
}

export function orNull(check: Validator): Validator {
  return withPaths(
    `nullable ${typeOf(check)}`,
    (value, path) => (value === null ? null : check(value, path)),
    (path) => pathsOf(check, path),
  );
}

/** The field may be absent. */
export function optional(check: Validator): Validator {
  return withPaths(
    `optional ${typeOf(check)}`,
    (value, path) => (value === undefined ? null : check(value, path)),
    (path) => pathsOf(check, path),
  );
}

export function list(of: Validator): Validator {
  return withPaths(
    `list of ${typeOf(of)}`,
    (value, path) => {
      if (!Array.isArray(value)) return `${path} is not a list`;
      for (let i = 0; i < value.length; i++) {
        const error = of(value[i], "");
        if (error !== null) return `${path}[${i}]${error}`;
      }
      return null;
    },
    (path) => pathsOf(of, `${path}[]`),
  );
}

/** A list of exactly two values. */
export function pair(of: Validator): Validator {
  const all = list(of);
  return withPaths(
    `pair of ${typeOf(of)}`,
    (value, path) =>
      Array.isArray(value) && value.length === 2 ? all(value, path) : `${path} is not a pair`,
    (path) => pathsOf(all, path),
  );
}

/** A list with one check for each position of `T`, and nothing after them. */
export function tuple<T extends readonly unknown[]>(
  places: { readonly [K in keyof T]-?: Validator },
): Validator {
  return (value, path) => {
    if (!Array.isArray(value) || value.length > places.length)
      return `${path} is not a list of at most ${places.length}`;
    for (const [i, check] of places.entries()) {
      const error = check(value[i], `${path}[${i}]`);
      if (error !== null) return error;
    }
    return null;
  };
}

/** An object with all fields of `T`; further fields are allowed. */
export function shape<T>(fields: { readonly [K in keyof T]-?: Validator }): Validator {
  const entries = Object.entries<Validator>(fields).map(([key, check]) => ({ key, check }));
  return withPaths(
    "object",
    (value, path) => {
      if (!isObject(value)) return `${path} is not an object`;
      for (const { key, check } of entries) {
        const error = check(value[key], "");
        if (error !== null) return `${path}.${key}${error}`;
      }
      return null;
    },
    (path) =>
      entries.flatMap(({ key, check }) => [
        { path: `${path}.${key}`, type: typeOf(check), since: check.since ?? 0 },
        ...pathsOf(check, `${path}.${key}`),
      ]),
  );
}

/** The fields of each member of a union, by kind. */
export type UnionFields<U extends { readonly kind: string }> = {
  readonly [K in U["kind"]]: Fields<Extract<U, { kind: K }>>;
};

/** A closed union over `kind`. `added`: the log versions of the members that came later. */
export function union<U extends { readonly kind: string }>(
  members: UnionFields<U>,
  added: { readonly [K in U["kind"]]?: number } = {},
): Validator {
  const specs = Object.entries<Readonly<Record<string, Validator>>>(members).map(([kind, fields]) => [
    kind,
    { fields, since: added[kind as U["kind"]] ?? 0 },
  ]);
  return unionOfSpecs(Object.fromEntries(specs));
}

/** The same for a registry of kinds. */
export function unionOfSpecs(
  specs: Readonly<
    Record<string, { readonly since: number; readonly fields: Readonly<Record<string, Validator>> }>
  >,
): Validator {
  const checks = new Map(
    Object.entries(specs).map(([kind, spec]) => [
      kind,
      since(spec.since, shape<Record<string, unknown>>(spec.fields)),
    ]),
  );
  return withPaths(
    "union",
    (value, path) => {
      if (!isObject(value)) return `${path} is not an object`;
      const check = typeof value["kind"] === "string" ? checks.get(value["kind"]) : undefined;
      return check === undefined
        ? `${path}.kind is none of ${[...checks.keys()].join(", ")}`
        : check(value, path);
    },
    (path) =>
      [...checks].flatMap(([kind, check]) => [
        { path: `${path}:${kind}`, since: check.since ?? 0 },
        ...pathsOf(check, `${path}:${kind}`),
      ]),
  );
}
