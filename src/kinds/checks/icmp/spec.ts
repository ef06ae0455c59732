/** How an `icmp` check is stored. */
import { text } from "../../../core/model/log/shape.js";
import type { CheckSpec } from "../spec.js";

export interface IcmpProbe {
  readonly kind: "icmp";
  readonly host: string;
}

export const icmp: CheckSpec<IcmpProbe> = {
  since: 5,
  fields: { host: text },
  describe: ({ host }) => `icmp ${host}`,
  host: ({ host }) => host.toLowerCase(),
  mayOverlap: true,
  startsProcess: true,
};
