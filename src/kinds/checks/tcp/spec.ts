/** How a `tcp` check is stored. */
import { count, optional, since, text } from "../../../core/model/log/shape.js";
import { addressText } from "../../spec.js";
import { type CheckSpec, type ProbeTls, probeTls } from "../spec.js";

export interface TcpProbe {
  readonly kind: "tcp";
  readonly host: string;
  readonly port: number;
  /** Written once the connection is up, with its line end. */
  readonly send?: string;
  /** The answer has to contain it. Absent: no answer is waited for. */
  readonly expect?: string;
  /** Absent: plain TCP. */
  readonly tls?: ProbeTls;
}

export const tcp: CheckSpec<TcpProbe> = {
  since: 0,
  fields: {
    host: text,
    port: count,
    send: since(5, optional(text)),
    expect: since(5, optional(text)),
    tls: since(5, optional(probeTls)),
  },
  describe: (check) => `tcp ${addressText(check)}`,
  host: ({ host }) => host.toLowerCase(),
  mayOverlap: true,
  startsProcess: false,
};
