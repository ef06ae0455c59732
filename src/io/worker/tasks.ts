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

/** The values of one time series. NaN, which 0/0 gives, does not count as a value. */
export interface Series {
  readonly count: number;
  readonly least: number;
  readonly most: number;
}

/** The result of a Prometheus query. `atSeconds`: the time of its first value, by the server's clock. */
export type Queried =
  | { readonly is: "values" | "ranges"; readonly series: readonly Series[]; readonly atSeconds: number }
  | { readonly is: "an error"; readonly text: string }
  | { readonly is: "no answer" };

export const tasks = {
  /** Whether the pattern (JavaScript's form, `u` flag) is found in the text. */
  matches: (pattern: string, text: string): boolean => new RegExp(pattern, "u").test(text),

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
    const { status, error, isPartial, data } = answer ?? {};
    if (typeof error === "string") return { is: "an error", text: error };
    if (isPartial === true) return { is: "an error", text: "the server has only a part of the data" };
    const { resultType, result } = (data ?? {}) as Record<string, unknown>;
    if (status !== "success" || !Array.isArray(result)) return { is: "no answer" };
    const lists: unknown[] =
      resultType === "scalar" ? [[result]] : result.map((one) => one?.values ?? [one?.value]);
    const samples = lists.filter(Array.isArray).map((list) => list.filter(Array.isArray));
    const series = samples.flatMap((list) => {
      const values = list
        .flatMap(([, value]) =>
          typeof value === "string" ? Number.parseFloat(value.replace("Inf", "Infinity")) : [],
        )
        .filter((value) => !Number.isNaN(value));
      return values.length === 0
        ? []
        : { count: values.length, least: Math.min(...values), most: Math.max(...values) };
    });
    const at: unknown = samples[0]?.[0]?.[0];
    return {
      is: resultType === "matrix" ? "ranges" : "values",
      series,
      atSeconds: typeof at === "number" ? at : 0,
    };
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
