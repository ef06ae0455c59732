/**
 * Keeps a copy of a large immutable value in another thread, by small changes. A part that is the same object as before
 * is not sent, and stays the same object in the copy. Pure.
 */
import { memoize } from "../../core/base/memoize.js";
import { lookup } from "../../core/model/group.js";
import { isObject } from "../../core/model/log/shape.js";

/** Maximum number of members in one change. */
export const MEMBERS_MAX = 16;

/** The members that are too large to send whole, and the same for their members. `*` stands for every member. */
export interface Split {
  readonly [key: string]: Split;
}

type Key = string | number;
type Container = Record<Key, unknown>;

/** The keys of an object, in order; or the length of a list, which has lost its first `dropped` items. */
type Shape = { readonly keys: readonly string[] } | { readonly dropped: number; readonly length: number };

/** Gives the object or list at `path` a new shape, or new members. */
export type Change = { readonly path: readonly Key[] } & (
  | Shape
  | { readonly members: readonly (readonly [Key, unknown])[] }
);

const keysOf = memoize((record: object) => Object.keys(record));

/** The changes that turn a copy of `before` into one of `after`. `before` is undefined for a new copy. */
export function* changesOf(
  before: unknown,
  after: object,
  split: Split,
  path: readonly Key[] = [],
): Generator<Change, void, void> {
  const keys = Array.isArray(after) ? null : keysOf(after);
  const { length } = keys ?? listOf(after);
  const dropped = Math.max(0, listOf(before).indexOf(listOf(after)[0]));
  if (keys === null) yield { path, dropped, length };
  else if (!isObject(before) || !areSame(keysOf(before), keys)) yield { path, keys };
  const [items, record] = [listOf(before), isObject(before) ? before : {}];
  let members: [Key, unknown][] = [];
  // Loop by index: an iterator would create garbage in Raft's thread for every unchanged member.
  for (let at = 0; at < length; at++) {
    const key = keys?.[at] ?? at;
    const value = (after as Container)[key];
    const old = typeof key === "number" ? items[dropped + key] : lookup(record, key);
    if (value === old) continue;
    const inner = lookup(split, String(key)) ?? split["*"];
    if (inner !== undefined && typeof value === "object" && value !== null) {
      yield* changesOf(old, value, inner, [...path, key]);
    } else if (members.push([key, value]) === MEMBERS_MAX) {
      yield { path, members };
      members = [];
    }
  }
  if (members.length > 0) yield { path, members };
}

export class Copy<T> {
  readonly #holder: Container = {};
  /** Containers created since the last `finish`. They are not shared yet, so they may be changed in place. */
  readonly #unshared = new Set<unknown>();

  apply(change: Change): void {
    const path = ["root", ...change.path];
    let parent = this.#holder;
    for (const [depth, key] of path.entries()) {
      const old = parent[key];
      if (depth === path.length - 1 && !("members" in change)) parent[key] = reshaped(old, change);
      else if (!this.#unshared.has(old)) parent[key] = Array.isArray(old) ? [...old] : { ...(old as object) };
      parent = parent[key] as Container;
      this.#unshared.add(parent);
    }
    if ("members" in change) for (const [key, value] of change.members) parent[key] = value;
  }

  /** The value after the changes so far. Later changes leave it alone. */
  finish(): T {
    this.#unshared.clear();
    return this.#holder["root"] as T;
  }
}

/** A new container with those members of `old` that the shape keeps. */
function reshaped(old: unknown, shape: Shape): Container {
  if ("keys" in shape)
    return Object.fromEntries(shape.keys.map((key) => [key, isObject(old) ? lookup(old, key) : undefined]));
  const items = listOf(old).slice(shape.dropped, shape.dropped + shape.length);
  while (items.length < shape.length) items.push(undefined);
  return items as unknown as Container;
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Whether both lists have the same items, by identity. */
export function areSame(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((value, at) => value === other[at]);
}
