/** The keys of an `alertmanager` check. */
import { z } from "zod";
import { describe, optional } from "../../../schema/describe.js";
import { Malformed, matching, TEXT, text } from "../../../schema/values.js";
import { adviseMonitor, buildMonitor, type CheckConfig, checkLogin, monitorShape } from "../config.js";
import type { AlertmanagerProbe } from "./spec.js";

const labelName = matching(
  "the name of a label",
  /^[A-Za-z_]\w*$/,
  new Malformed("is not the name of a label", "Use letters, digits and underscores."),
  TEXT,
);

const schema = describe(
  z
    .strictObject({
      ...monitorShape,
      alert: describe(
        text("the name of an alert"),
        "The alert's name. A misspelt name never fires, so the check always passes.",
      ),
      labels: optional(
        z.record(labelName as z.ZodType<string, string>, text("the label's value")),
        "Only alerts with all these labels count.",
      ),
    })
    .superRefine(checkLogin),
  "Down while an [alert](guides/checks.md#prometheus-and-alertmanager) fires.",
);

export const alertmanager: CheckConfig<AlertmanagerProbe, typeof schema> = {
  schema,
  advise: adviseMonitor,
  build(written) {
    const { alert, labels = {} } = written;
    return { kind: "alertmanager", ...buildMonitor(written), alert, labels: Object.entries(labels) };
  },
};
