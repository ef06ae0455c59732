/** The keys of an `alertmanager` check. */
import { z } from "zod";
import { leaf, Refused, TEXT, text } from "../../../schema/values.js";
import { buildMonitor, type CheckConfig, monitorShape } from "../config.js";
import type { AlertmanagerProbe } from "./spec.js";

const labelName = leaf(
  "the name of a label",
  (value) =>
    typeof value === "string" && /^[A-Za-z_]\w*$/.test(value)
      ? value
      : new Refused("is not the name of a label", "Use letters, digits and underscores."),
  TEXT,
);

const schema = z.strictObject({
  ...monitorShape,
  alert: text("the name of an alert"),
  labels: z.record(labelName as z.ZodType<string, string>, text("the label's value")).optional(),
});

export const alertmanager: CheckConfig<AlertmanagerProbe, typeof schema> = {
  schema,
  build(written) {
    const { alert, labels = {} } = written;
    return { kind: "alertmanager", ...buildMonitor(written), alert, labels: Object.entries(labels) };
  },
};
