/** How a `prometheus` check is stored. */
import { amount, finite, orNull, text } from "../../../core/model/log/shape.js";
import { type CheckSpec, hostOfUrl, type Monitor, monitorFields, secretOfMonitor } from "../spec.js";

/** Fails while a value of the query is above `above` or below `below`; null: no such limit. */
export interface PrometheusProbe extends Monitor {
  readonly kind: "prometheus";
  readonly query: string;
  readonly above: number | null;
  readonly below: number | null;
  /** How long a series must have been beyond the limit; 0: its current value is enough. */
  readonly forMs: number;
}

export const prometheus: CheckSpec<PrometheusProbe> = {
  since: 5,
  fields: { ...monitorFields, query: text, above: orNull(finite), below: orNull(finite), forMs: amount },
  describe: ({ url }) => `prometheus ${url}`,
  monitor: hostOfUrl,
  secret: secretOfMonitor,
  mayOverlap: false,
  startsProcess: false,
};
