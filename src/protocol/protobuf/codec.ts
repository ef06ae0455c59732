/**
 * Maps our types to protobuf messages, with one table for both directions.
 *
 * `message` builds a codec from a table with a row for every property of a type, so an incomplete table does not
 * compile. The other functions here build the rows. They write and read proto-loader's plain objects (messages.ts).
 * proto-loader does not validate values: it turns a string in a number field into 0, and silently drops a misspelt
 * field.
 *
 * Input is untrusted. Decoding validates every value and throws a `FieldError` that names the field; no input makes it
 * throw anything else. Encoding asserts, because an unsendable value is a bug in this program. Invariant: `decode`
 * accepts whatever `encode` produces.
 */
import { assert } from "../../core/base/assert.js";
import { epoch, isCount, logIndex, term } from "../../core/base/ids.js";

/** Encodes and decodes a T as a field. */
export interface Codec<T> {
  readonly encode: (value: T) => unknown;
  /** Accepts any input. A field that was not sent is undefined or null. */
  readonly decode: (wire: unknown) => T;
  /** The name in the proto file, if it differs from the property's. Proto names never change. */
  readonly field?: string;
  /** The value of a field that is not sent. A property with this value is omitted. */
  readonly zero?: T;
}

/** A `Codec` for a message rather than a scalar. */
export interface MessageCodec<T> extends Codec<T> {
  readonly encode: (value: T) => WireObject;
}

/** A message as returned by proto-loader, not yet validated. */
export type WireObject = Readonly<Record<string, unknown>>;

/** An invalid field. The message starts with the field's path, using the names in the proto file. */
export class FieldError extends Error {
  override readonly name = "FieldError";
  readonly #problem: string;
  #path = "";

  /** `problem` follows the name of the field: "is 7: give at most 5". */
  constructor(problem: string) {
    super(problem);
    this.#problem = problem;
  }

  /** Prepends the enclosing field name or list index to the error's path. */
  within(place: string | number): this {
    const name =
      typeof place === "number" ? `[${place}]` : place.replace(/[A-Z]/g, (big) => `_${big.toLowerCase()}`);
    this.#path =
      this.#path === "" || this.#path.startsWith("[") ? name + this.#path : `${name}.${this.#path}`;
    this.message = `${this.#path} ${this.#problem}`;
    return this;
  }
}

/** The value as a message. */
export function wireObject(wire: unknown): WireObject {
  if (wire === undefined || wire === null) throw new FieldError("is missing");
  if (typeof wire !== "object" || Array.isArray(wire))
    throw new FieldError(`is ${show(wire)}, not a message`);
  return wire as WireObject;
}

/** Any string, unchanged. */
export const string: Codec<string> = {
  zero: "",
  encode: (value) => value,
  decode: (wire) => {
    const value = wire ?? "";
    if (typeof value !== "string") throw new FieldError(`is ${show(wire)}, not text`);
    return value;
  },
};

export const flag: Codec<boolean> = {
  zero: false,
  encode: (value) => value,
  decode: (wire) => {
    const value = wire ?? false;
    if (typeof value !== "boolean") throw new FieldError(`is ${show(wire)}, not true or false`);
    return value;
  },
};

/** At most `max` bytes, copied out of the enclosing message. */
export function bytes(max: number = Number.MAX_SAFE_INTEGER): Codec<Uint8Array> {
  return {
    encode: (value) => value,
    decode: (wire) => {
      const value = wire ?? new Uint8Array(0);
      if (!(value instanceof Uint8Array)) throw new FieldError(`is ${show(wire)}, not bytes`);
      if (value.length > max) throw new FieldError(`has ${value.length} bytes, at most ${max} are allowed`);
      return new Uint8Array(value);
    },
  };
}

/** A number from `min` to `max`. Encoding clamps a value that rounding has pushed out of range. */
export function real(min = -Number.MAX_VALUE, max = Number.MAX_VALUE): Codec<number> {
  return {
    encode: (value) => {
      if (value >= min && value <= max) return value;
      assert(!Number.isNaN(value), "NaN cannot be sent");
      return value < min ? min : max;
    },
    decode: (wire) => {
      const value = wire ?? 0;
      if (typeof value !== "number" || !(value >= min && value <= max))
        throw new FieldError(`is ${show(wire)}, not a number from ${min} to ${max}`);
      return value;
    },
  };
}

/** An integer from 0 to `max`; `brand` gives it its type. */
export function counted<T extends number>(
  brand: (value: number) => T,
  max: number = Number.MAX_SAFE_INTEGER,
): Codec<T> {
  return {
    zero: brand(0),
    encode: (value) => {
      assert(isCount(value), () => `not a count that can be sent: ${value}`);
      return value;
    },
    decode: (wire) => {
      // An int64 may come as text. The pattern keeps "1e3", " 7" and "0x7" out of Number().
      const value = typeof wire === "string" && /^\d{1,16}$/.test(wire) ? Number(wire) : (wire ?? 0);
      if (!isCount(value) || value > max)
        throw new FieldError(`is ${show(wire)}, not an integer from 0 to ${max}`);
      return brand(value);
    },
  };
}

export const count: Codec<number> = counted((value) => value);
export const termCount = counted(term);
export const indexCount = counted(logIndex);
export const epochCount = counted(epoch);

/** Milliseconds, rounded to an integer. */
export const millis: Codec<number> = {
  encode: (value) => count.encode(Math.round(value)),
  decode: count.decode,
};

/** A string with a branded type. */
export function branded<T extends string>(brand: (value: string) => T, codec: Codec<string>): Codec<T> {
  return { encode: codec.encode, decode: (wire) => brand(codec.decode(wire)) };
}

/** A closed set of strings, each with its name on the wire. */
export function choice<T extends string>(names: Readonly<Record<T, string>>): Codec<T> {
  const toWire = new Map(Object.entries(names) as [T, string][]);
  const fromWire = new Map([...toWire].map(([word, name]) => [name, word]));
  return {
    encode: (value) => {
      const name = toWire.get(value);
      assert(name !== undefined, () => `${value} cannot be sent, only ${[...toWire.keys()].join(", ")}`);
      return name;
    },
    decode: (wire) => {
      const word = typeof wire === "string" ? fromWire.get(wire) : undefined;
      if (word === undefined) throw new FieldError(`is ${show(wire)}, which this version does not know`);
      return word;
    },
  };
}

/** "rolled_back" is ROLLED_BACK in a proto enum, and with the prefix PLAN_STATUS, PLAN_STATUS_ROLLED_BACK. */
export function enumName(word: string, prefix?: string): string {
  const name = word.toUpperCase().replaceAll("-", "_");
  return prefix === undefined ? name : `${prefix}_${name}`;
}

/** Strings as a proto enum, decoded strictly. Responses to clients use protocol/admin/open-sets.ts instead. */
export function oneOf<const T extends string>(words: readonly T[], prefix?: string): Codec<T> {
  return choice(Object.fromEntries(words.map((word) => [word, enumName(word, prefix)])) as Record<T, string>);
}

/** Encodes null by omitting the field. */
export function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    encode: (value) => (value === null ? undefined : codec.encode(value)),
    decode: (wire) => (wire === undefined || wire === null ? null : codec.decode(wire)),
  };
}

/** Encodes a missing property by omitting the field. */
export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (wire) => (wire === undefined || wire === null ? undefined : codec.decode(wire)),
  };
}

/** Encodes a missing property as `zero`. */
export function zeroIfMissing<T>(zero: T, codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: (value) => codec.encode(value ?? zero),
    decode: (wire) => {
      const value = codec.decode(wire);
      return value === zero ? undefined : value;
    },
  };
}

/** A list of at most `max` items. */
export function list<T>(codec: Codec<T>, max: number = Number.MAX_SAFE_INTEGER): Codec<readonly T[]> {
  return {
    encode: (value) => value.map((item) => codec.encode(item)),
    decode: (wire) => {
      const items = wire ?? [];
      if (!Array.isArray(items)) throw new FieldError(`is ${show(wire)}, not a list`);
      if (items.length > max) throw new FieldError(`has ${items.length} items, at most ${max} are allowed`);
      return items.map((item: unknown, at) => decodeAt(at, codec, item));
    },
  };
}

/** A list that decodes to undefined when empty. */
export function missingIfEmpty<T>(codec: Codec<readonly T[]>): Codec<readonly T[] | undefined> {
  return {
    encode: (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (wire) => {
      const value = wire === undefined ? undefined : codec.decode(wire);
      return value?.length === 0 ? undefined : value;
    },
  };
}

/** A record as a list of messages that carry their key in the field `key`; the order is kept. */
export function keyed<T>(key: string, codec: MessageCodec<T>): Codec<Readonly<Record<string, T>>> {
  const entries = list<readonly [string, T]>({
    encode: ([name, value]) => ({ [key]: name, ...codec.encode(value) }),
    decode: (wire) => [decodeAt(key, string, wireObject(wire)[key]), codec.decode(wire)],
  });
  return {
    encode: (value) => entries.encode(Object.entries(value)),
    // Makes a name such as "__proto__" a property, not a prototype.
    decode: (wire) => Object.fromEntries(entries.decode(wire)),
  };
}

/** Adds validation of the decoded value: `validate` returns what is wrong with it, or null. */
export function checked<T, C extends Codec<T>>(
  codec: C & Codec<T>,
  validate: (value: T) => string | null,
): C {
  return {
    ...codec,
    decode: (wire) => {
      const value = codec.decode(wire);
      const found = validate(value);
      if (found !== null) throw new FieldError(found);
      return value;
    },
  } as C;
}

/** A row whose fields are inlined in the enclosing message instead of nested. */
export interface Inline<T> {
  readonly inline: MessageCodec<T>;
}

export function inline<T>(codec: MessageCodec<T>): Inline<T> {
  return { inline: codec };
}

/** One row for every property. */
export type Table<T> = { readonly [Name in keyof T & string]-?: Codec<T[Name]> | Inline<T[Name]> };

/** A message, with one row per property. */
export function message<T extends object>(table: Table<T>): MessageCodec<T> {
  const rows = Object.entries(table as Readonly<Record<string, Codec<unknown> | Inline<unknown>>>);
  const fields = rows.flatMap(([name, row]) =>
    "inline" in row ? [] : [{ name, field: row.field ?? name, codec: row }],
  );
  const inlined = rows.flatMap(([name, row]) => ("inline" in row ? [{ name, codec: row.inline }] : []));
  return {
    encode: (value) => {
      const from = value as WireObject;
      const wire: Record<string, unknown> = {};
      for (const { name, field, codec } of fields) {
        const property = from[name];
        if (property !== codec.zero) wire[field] = codec.encode(property);
      }
      for (const { name, codec } of inlined) Object.assign(wire, codec.encode(from[name]));
      return wire;
    },
    decode: (wire) => {
      const from = wireObject(wire);
      const value: Record<string, unknown> = {};
      for (const { name, field, codec } of fields) {
        const property = decodeAt(field, codec, from[field]);
        if (property !== undefined) value[name] = property;
      }
      for (const { name, codec } of inlined) value[name] = codec.decode(from);
      // Every row of the table was filled in, and the table has a row for every property.
      return value as T;
    },
  };
}

/** An object with a single property, whose value is the whole message. */
export function only<Name extends string, T>(
  name: Name,
  codec: MessageCodec<T>,
): MessageCodec<{ readonly [Key in Name]: T }> {
  return {
    encode: (value) => codec.encode(value[name]),
    decode: (wire) => ({ [name]: codec.decode(wire) }) as { readonly [Key in Name]: T },
  };
}

/** The members of a union, by kind. */
export type Cases<T extends { readonly kind: string }> = {
  readonly [Kind in T["kind"]]: MessageCodec<Omit<Extract<T, { readonly kind: Kind }>, "kind">>;
};

/**
 * A union as the `oneof` of that name. The kind "agent_report" maps to the field `agentReport`, unless `fields`
 * overrides it.
 */
export function union<T extends { readonly kind: string }>(
  oneof: string,
  cases: Cases<T>,
  fields: { readonly [Kind in T["kind"]]?: string } = {},
): MessageCodec<T> {
  const byKind = new Map<string, { kind: string; field: string; codec: Codec<unknown> }>();
  for (const [kind, codec] of Object.entries(cases)) {
    const camel = kind.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
    const field = fields[kind as T["kind"]] ?? camel;
    byKind.set(kind, { kind, field, codec: codec as Codec<unknown> });
  }
  const byField = new Map([...byKind.values()].map((one) => [one.field, one]));
  return {
    encode: (value) => {
      const found = byKind.get(value.kind);
      assert(found !== undefined, () => `a ${oneof} is never ${value.kind}`);
      return { [found.field]: found.codec.encode(value) };
    },
    decode: (wire) => {
      const from = wireObject(wire);
      const found = byField.get(from[oneof] as string);
      if (found === undefined) throw new FieldError(`holds no ${oneof} that this version knows`);
      const { kind, field, codec } = found;
      return { kind, ...(decodeAt(field, codec, from[field]) as object) } as T;
    },
  };
}

/** Decodes a value, and adds its field name or list index to any `FieldError`. */
export function decodeAt<T>(place: string | number, codec: Codec<T>, wire: unknown): T {
  try {
    return codec.decode(wire);
  } catch (error) {
    throw error instanceof FieldError ? error.within(place) : error;
  }
}

/** Formats a value for an error message: short, and free of terminal control characters. */
export function show(value: unknown): string {
  if (value === undefined || value === null) return "missing";
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "a message";
  if (typeof value !== "string") return String(value);
  const short = value.length > 40 ? `${value.slice(0, 40)}…` : value;
  return JSON.stringify(short).replace(
    /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu,
    (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
