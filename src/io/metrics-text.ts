/**
 * Prometheus' text format (prometheus.io, "Exposition formats", version 0.0.4), from figures that are read on each
 * scrape.
 *
 * A witness already has all the data that it exports: nothing is counted twice for the sake of metrics, so there is no
 * registry to keep in step with the truth. Labels come from the configuration and from closed lists, never from what
 * others send.
 */
import type { Histogram } from "../core/base/histogram.js";
import { mapEach, type Work } from "../core/base/work.js";

export type Labels = Readonly<Record<string, string>>;

/** One number; `labels` distinguish it from the others of its family. */
export interface Sample {
  readonly labels?: Labels;
  readonly value: number;
}

/** The samples exported under one name. By convention the name ends with the unit, and a counter's with `_total`. */
export type Family =
  | {
      readonly name: string;
      readonly help: string;
      readonly type: "counter" | "gauge";
      readonly samples: Iterable<Sample>;
    }
  | {
      readonly name: string;
      readonly help: string;
      readonly type: "histogram";
      readonly histogram: Histogram;
    };

/** Counts by labels. */
export class Tally {
  readonly #counts = new Map<string, { readonly labels: Labels; value: number }>();

  add(labels: Labels): void {
    const key = Object.values(labels).join("\n");
    const known = this.#counts.get(key);
    if (known === undefined) this.#counts.set(key, { labels, value: 1 });
    else known.value += 1;
  }

  get samples(): readonly Sample[] {
    return [...this.#counts.values()];
  }
}

/** One sample per state, with 1 for the current one, so that an alert can select it by name. */
export function oneOf(
  states: readonly string[],
  current: string,
  label: string,
  labels: Labels = {},
): Sample[] {
  return states.map((state) => ({ labels: { ...labels, [label]: state }, value: state === current ? 1 : 0 }));
}

/** The samples of many items, each made only when it is written. */
export function samplesOf<T>(items: readonly T[], of: (item: T) => readonly Sample[]): Iterable<Sample> {
  return {
    *[Symbol.iterator]() {
      for (const item of items) yield* of(item);
    },
  };
}

/** The whole answer to a scrape. Families without a sample are left out. */
export function* metricsText(families: readonly Family[]): Work<string> {
  let text = "";
  for (const family of families) {
    const { name, type, help } = family;
    const lines =
      type === "histogram"
        ? histogramLines(name, family.histogram)
        : yield* mapEach(family.samples, ({ labels, value }) => `${name}${labelText(labels)} ${value}`);
    const escaped = help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
    if (lines.length > 0) text += `# HELP ${name} ${escaped}\n# TYPE ${name} ${type}\n${lines.join("\n")}\n`;
  }
  return text;
}

function histogramLines(name: string, { bounds, counts, count, sum }: Histogram): string[] {
  let below = 0;
  const buckets = bounds.map((bound, i) => {
    below += counts[i] ?? 0;
    return `${name}_bucket{le="${bound}"} ${below}`;
  });
  return [...buckets, `${name}_bucket{le="+Inf"} ${count}`, `${name}_sum ${sum}`, `${name}_count ${count}`];
}

function labelText(labels: Labels = {}): string {
  const pairs = Object.entries(labels).map(([key, value]) => {
    const text = value.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll('"', '\\"');
    return `${key}="${text}"`;
  });
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}
