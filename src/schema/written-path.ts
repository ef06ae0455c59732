/**
 * Maps a configuration path to the place where it was written.
 *
 * They differ where a file may say one thing in several ways: one value for a list of one, a list of named items for a
 * mapping, a domain name with capitals or a final dot.
 */
import { lookup } from "../core/model/group.js";
import { isObject } from "../core/model/log/shape.js";
import { normalHostName } from "../io/net/host-port.js";
import type { Path } from "./problem.js";

/** What a mapping or a list has there itself: a key may be called `constructor`. */
function partOf(value: unknown, part: string | number): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  return lookup(value as Readonly<Record<string, unknown>>, String(part));
}

/**
 * An item of a list that represents an entry of a mapping: `- name: a` with the other keys beside it, or `- a:` with
 * them below it (`isNested`). Null: it is neither.
 */
export function namedItem(
  item: unknown,
): { readonly name: string; readonly value: unknown; readonly isNested: boolean } | null {
  if (!isObject(item)) return null;
  const { name, ...rest } = item;
  if (typeof name === "string") return { name, value: rest, isNested: false };
  const [only, ...others] = Object.entries(item);
  return only === undefined || others.length > 0 ? null : { name: only[0], value: only[1], isNested: true };
}

/** The steps to each name of a mapping or list, found once: a document may have thousands of findings. */
const stepsByName = new WeakMap<object, ReadonlyMap<string, Path>>();

function stepsTo(value: object, name: string): Path | undefined {
  const known =
    stepsByName.get(value) ??
    new Map<string, Path>(
      Array.isArray(value)
        ? value.flatMap((item, at): [string, Path][] => {
            const named = namedItem(item);
            return named === null
              ? []
              : [[normalHostName(named.name), named.isNested ? [at, named.name] : [at]]];
          })
        : Object.keys(value).flatMap((key) => (/[^\w-]/.test(key) ? [[normalHostName(key), [key]]] : [])),
    );
  stepsByName.set(value, known);
  return known.get(normalHostName(name));
}

/** Where a path leads in a document. */
export interface WrittenPlace {
  /** The keys and positions in the text, as far as it has them. */
  readonly steps: Path;
  /** The path for messages: without positions in lists that are written as their one value. */
  readonly shown: Path;
  /** Undefined: nothing is there. */
  readonly value: unknown;
}

/** Follows `path` through the plain value of a document. */
export function writtenPlace(root: unknown, path: Path): WrittenPlace {
  const steps: (string | number)[] = [];
  let value = root;
  const shown = path.filter((part) => {
    if (typeof part === "number" && value !== undefined && !Array.isArray(value)) return false;
    const isThere = (typeof part === "number" || isObject(value)) && partOf(value, part) !== undefined;
    const next = isThere
      ? [part]
      : typeof value === "object" && value !== null
        ? stepsTo(value, String(part))
        : undefined;
    steps.push(...(next ?? []));
    value = next?.reduce(partOf, value);
    return true;
  });
  return { steps, shown, value };
}
