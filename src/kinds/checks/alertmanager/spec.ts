/** How an `alertmanager` check is stored. */
import { list, pair, text } from "../../../core/model/log/shape.js";
import { type CheckSpec, hostOfUrl, type Monitor, monitorFields, secretOfMonitor } from "../spec.js";

/** Fails while an alert of that name, with all of these labels, fires and is not silenced. */
export interface AlertmanagerProbe extends Monitor {
  readonly kind: "alertmanager";
  readonly alert: string;
  readonly labels: readonly (readonly [string, string])[];
}

export const alertmanager: CheckSpec<AlertmanagerProbe> = {
  since: 5,
  fields: { ...monitorFields, alert: text, labels: list(pair(text)) },
  describe: ({ url }) => `alertmanager ${url}`,
  monitor: hostOfUrl,
  secret: secretOfMonitor,
  mayOverlap: false,
  startsProcess: false,
};
