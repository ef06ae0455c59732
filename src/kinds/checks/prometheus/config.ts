/** The keys of a `prometheus` check. */
import { z } from "zod";
import { report } from "../../../schema/combine.js";
import { duration, leaf, Refused, TEXT, text } from "../../../schema/values.js";
import { buildMonitor, type CheckConfig, monitorShape } from "../config.js";
import type { PrometheusProbe } from "./spec.js";

const threshold = leaf(
  "a number such as 0.05",
  (value) =>
    typeof value === "number" && Number.isFinite(value)
      ? value
      : new Refused("is not a number", "Write it in the unit of the query: 0.05 for a ratio of 5 %."),
  { anyOf: [{ type: "number" }, TEXT] },
);

const schema = z
  .strictObject({
    ...monitorShape,
    query: text("a PromQL expression"),
    above: threshold.optional(),
    below: threshold.optional(),
    for: duration({ minMs: 0, maxMs: 3_600_000 }).optional(),
  })
  .superRefine((section, context) => {
    const { above, below } = section;
    const remedy = "Write the limit apart from the query: { query: error_rate, above: 0.05 }.";
    if (/([=!<>]=|[<>])\s*-?[\d.]+\s*$/.test(section.query)) {
      const refused = new Refused("ends with a comparison, which gives no data while it is false", remedy);
      report(context, section.query, refused, ["query"]);
    } else if (above === undefined && below === undefined) {
      report(context, section, new Refused("has neither above nor below", remedy, { code: "missing" }));
    } else if (above !== undefined && below !== undefined && below > above) {
      const swap = "The check fails above `above` and below `below`, so it could never pass: swap them.";
      report(context, below, new Refused("is greater than above", swap, { code: "contradiction" }), [
        "below",
      ]);
    }
  });

export const prometheus: CheckConfig<PrometheusProbe, typeof schema> = {
  schema,
  build(written) {
    const { query, above = null, below = null, for: forMs = 0 } = written;
    return { kind: "prometheus", ...buildMonitor(written), query, above, below, forMs };
  },
};
