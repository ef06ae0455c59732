/** How a `dns` check is stored. */
import { count, list, oneOf, text } from "../../../core/model/log/shape.js";
import { addressText } from "../../spec.js";
import type { CheckSpec } from "../spec.js";

export const QUESTION_TYPES = ["A", "AAAA", "CNAME", "TXT", "NS", "SOA"] as const;

/** A question to the name server at `host`. */
export interface DnsProbe {
  readonly kind: "dns";
  readonly host: string;
  readonly port: number;
  readonly name: string;
  readonly type: (typeof QUESTION_TYPES)[number];
  /** The answer has to hold each of these values. Empty: any record of the type will do. */
  readonly expect: readonly string[];
}

export const dns: CheckSpec<DnsProbe> = {
  since: 5,
  fields: { host: text, port: count, name: text, type: oneOf(QUESTION_TYPES), expect: list(text) },
  describe: (check) => `dns ${addressText(check)}`,
  host: ({ host }) => host.toLowerCase(),
  usesUdp: true,
  mayOverlap: true,
  startsProcess: false,
};
