/**
 * Tasks on untrusted content whose sender controls their time or memory use: plain functions of text and bytes.
 *
 * This file is the whole program of the thread that runs them (thread.ts), so it imports nothing.
 */

/**
 * The value at a path in a JSON document. For lists and objects only the kind, since they may nest arbitrarily deep.
 */
export type Found =
  | { readonly is: "a value"; readonly value: string | number | boolean | null }
  | { readonly is: "nothing" | "a list" | "an object" | "no JSON" };

/** The result of a Prometheus query. `values`: one for each series; NaN, which 0/0 gives, is left out. */
export type Queried =
  | { readonly is: "a scalar" | "a vector"; readonly values: readonly number[] }
  | { readonly is: "ranges" }
  | { readonly is: "partial"; readonly text: string }
  | { readonly is: "an error"; readonly text: string }
  | { readonly is: "no answer" };

export const tasks = {
  /** Whether the pattern (JavaScript's form, `u` flag) is found in the text. */
  matches: (pattern: string, text: string): boolean => new RegExp(pattern, "u").test(text),

  /** The same after the last character of every match was changed, as on the page of a service that has failed. */
  matchesSpoiled(pattern: string, text: string): boolean {
    const spoiled = text.replace(new RegExp(pattern, "gu"), (match) => `${match.slice(0, -1)}\0`);
    return new RegExp(pattern, "u").test(spoiled);
  },

  contains: (part: string, text: string): boolean => text.includes(part),

  /** The value at a path (names and indexes) in a JSON text. Only own members count. */
  valueAt(text: string, steps: readonly (string | number)[]): Found {
    let at: unknown;
    try {
      at = JSON.parse(text);
    } catch {
      return { is: "no JSON" };
    }
    for (const step of steps) {
      if (Array.isArray(at) && typeof step === "number") at = at[step];
      else if (!Array.isArray(at) && at !== null && typeof at === "object" && Object.hasOwn(at, step)) {
        at = (at as Record<string, unknown>)[String(step)];
      } else return { is: "nothing" };
    }
    if (at === undefined) return { is: "nothing" };
    if (typeof at === "object" && at !== null) return { is: Array.isArray(at) ? "a list" : "an object" };
    return { is: "a value", value: at as string | number | boolean | null };
  },

  /** Reads the answer to a query (https://prometheus.io/docs/prometheus/latest/querying/api/). */
  queried(text: string): Queried {
    let answer: Record<string, unknown> | null;
    try {
      answer = JSON.parse(text);
    } catch {
      return { is: "no answer" };
    }
    const { status, error, isPartial, warnings, data } = answer ?? {};
    if (typeof error === "string") return { is: "an error", text: error };
    if (isPartial === true) return { is: "partial", text: "isPartial" };
    // A store that is down gives only a warning, in its own words. Remarks on the query itself are marked.
    const warning = (Array.isArray(warnings) ? warnings : []).find(
      (one) => typeof one === "string" && !/^PromQL (info|warning)|^\d+ more .*annotations omitted/.test(one),
    );
    if (warning !== undefined) return { is: "partial", text: warning };
    const { resultType, result } = (data ?? {}) as Record<string, unknown>;
    if (status !== "success" || !Array.isArray(result)) return { is: "no answer" };
    if (resultType === "matrix") return { is: "ranges" };
    const samples: unknown[] = resultType === "scalar" ? [result] : result.map((one) => one?.value);
    const values = samples
      .filter(Array.isArray)
      .flatMap(([, value]) =>
        typeof value === "string" ? Number.parseFloat(value.replace("Inf", "Infinity")) : [],
      )
      .filter((value) => !Number.isNaN(value));
    return { is: resultType === "scalar" ? "a scalar" : "a vector", values };
  },

  /**
   * Filters the list under `list` in a JSON object to the items whose `name` is in `names` (lower case, without a
   * trailing dot). Returns it as JSON, together with the scalar values of the object and of its nested objects. Null:
   * the input is not such an object.
   */
  itemsNamed(json: Uint8Array, list: string, names: readonly string[]): string | null {
    let whole: Record<string, unknown> | null;
    try {
      whole = JSON.parse(new TextDecoder().decode(json));
    } catch {
      return null;
    }
    const items = whole?.[list];
    if (!Array.isArray(items)) return null;
    const wanted = new Set(names);
    const isWanted = (name: unknown): boolean =>
      typeof name === "string" && wanted.has(name.toLowerCase().replace(/\.$/, ""));
    const plain = (object: object, others: (value: object) => unknown): object =>
      Object.fromEntries(
        Object.entries(object).map(([key, value]) => [
          key,
          typeof value === "object" ? others(value) : value,
        ]),
      );
    const inside = (value: object | null): unknown =>
      value === null || Array.isArray(value) ? undefined : plain(value, () => undefined);
    return JSON.stringify({
      ...plain(whole ?? {}, inside),
      [list]: items.filter((item) => isWanted(item?.name)),
    });
  },
};

export type Tasks = typeof tasks;
