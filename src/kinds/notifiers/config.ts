/** How a kind of notifier is read from the configuration. */
import type { z } from "zod";
import type { NotifyEvent } from "../../core/model/notify.js";
import type { Warn } from "../../schema/advice-codes.js";
import type { Path } from "../../schema/problem.js";
import { secretPlaces } from "../../schema/secret-place.js";
import { caFileKey } from "../config.js";

export interface NotifierConfig<C, Written = unknown> {
  /** The keys of a receiver that select this kind. Each chat or pager service has its own. */
  readonly schemas: Readonly<Record<string, z.ZodType<Written>>>;
  build(written: Written, key: string): C;
  /** The events that a receiver gets unless it lists its own. Absent or undefined: all. */
  defaultEvents?(key: string): readonly NotifyEvent[] | undefined;
  /** Warns of valid but unwise settings. `path`: the receiver's. */
  advise?(channel: C, path: Path, warn: Warn): void;
  /** The keys that follow from a `notify add`, or what is wrong with it. Never repeats a word: it may be a secret. */
  fromCommand?(typed: TypedReceiver): object | string;
}

export interface TypedReceiver {
  /** One of `schemas`. */
  readonly key: string;
  /** The arguments after it. */
  readonly words: readonly string[];
  /** The keys that flags have set. */
  readonly given: Readonly<Record<string, unknown>>;
  /** The keys for a secret in a file with this ending. */
  readonly secret: (ending: string) => object;
}

/** The keys for a secret and for whom to trust. */
export const access = {
  ...secretPlaces,
  caFile: caFileKey,
};
