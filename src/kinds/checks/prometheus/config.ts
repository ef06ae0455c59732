/** The keys of a `prometheus` check. */
import { z } from "zod";
import { report } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { contradiction, duration, leaf, Malformed, Refused, TEXT, text } from "../../../schema/values.js";
import { adviseMonitor, buildMonitor, type CheckConfig, checkLogin, monitorShape } from "../config.js";
import type { PrometheusProbe } from "./spec.js";

const threshold = leaf(
  "a number such as 0.05",
  (value) =>
    typeof value === "number" && Number.isFinite(value)
      ? value
      : new Malformed("is not a number", "Write it in the unit of the query: 0.05 for a ratio of 5 %."),
  { anyOf: [{ type: "number" }, TEXT] },
);

const schema = describe(
  z
    .strictObject({
      ...monitorShape,
      query: describe(text("a PromQL expression"), "A PromQL query that returns one or more numbers."),
      above: optional(
        threshold,
        "The check fails if any of the numbers is above this limit. Either `above` or `below` is required.",
      ),
      below: optional(threshold, "The check fails if any of the numbers is below this limit."),
      for: optional(
        duration({ minMs: 0, maxMs: 3_600_000 }),
        "The check fails only if a number has been beyond the limit for this long. The failover time that `config check` prints does not include this wait.",
      ),
    })
    .superRefine(checkLogin)
    .superRefine((section, context) => {
      const { above, below } = section;
      const remedy = "Write the limit separately from the query: { query: error_rate, above: 0.05 }.";
      if (/([=!<>]=|[<>])\s*-?[\d.]+\s*$/.test(section.query)) {
        const refused = new Refused(
          "ends with a comparison, which returns no data while it is false",
          remedy,
        );
        report(context, refused, ["query"]);
      } else if (above === undefined && below === undefined) {
        report(context, new Refused("has neither above nor below", remedy, { code: "missing" }));
      } else if (above !== undefined && below !== undefined && below > above) {
        const swap = "The check fails above `above` and below `below`, so it could never pass: swap them.";
        report(context, contradiction("is greater than above", swap), ["below"]);
      }
    }),
  "Down while a [query's value](guides/checks.md#prometheus-and-alertmanager) is beyond a limit. Any server with Prometheus's HTTP API works.",
);

export const prometheus: CheckConfig<PrometheusProbe, typeof schema> = {
  schema,
  advise: adviseMonitor,
  build(written) {
    const { query, above = null, below = null, for: forMs = 0 } = written;
    return { kind: "prometheus", ...buildMonitor(written), query, above, below, forMs };
  },
};
