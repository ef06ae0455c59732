/** How a kind of balancer is read from an agent's file, and the parts that the kinds share. */

import { isIP } from "node:net";
import type { z } from "zod";
import {
  formatHostPort,
  type HostPortOptions,
  normalHostName,
  splitHostPort,
} from "../../io/net/host-port.js";
import { named, oneOrMore, report } from "../../schema/combine.js";
import { repeated } from "../../schema/problem.js";
import { leaf, Malformed, Refused, siteName, TEXT } from "../../schema/values.js";
import type { Server } from "./contract.js";

export interface BalancerKindConfig<B, Schema extends z.ZodType = z.ZodType> {
  readonly schema: Schema;
  /** `dataDir`: the agent's data directory. */
  build(written: z.output<Schema>, group: string, dataDir: string): B;
  /** What the balancer changes, which no second group may change. */
  resource(balancer: B): string;
}

/** An IP address with its port. A name could resolve to the other site, and would make each reload depend on DNS. */
export function readAddress(text: string, ports: HostPortOptions): Pick<Server, "host" | "port"> | null {
  const address = splitHostPort(text, ports);
  if (typeof address === "string") return null;
  const host = normalHostName(address.host);
  return isIP(host) === 0 || host.includes("%") ? null : { host, port: address.port };
}

/** By site: addresses, each with parameters that match `parameter`. */
export function serversSchema(parameter: RegExp, example: string, ports: HostPortOptions = {}) {
  const server = leaf(
    "a server such as 10.1.0.11:443",
    (value) => {
      const [first = "", ...parameters] = typeof value === "string" ? value.trim().split(/\s+/) : [];
      const address = readAddress(first, ports);
      if (address === null) return new Malformed("is not an IP address with a port", "Write 10.1.0.11:443.");
      return parameters.every((word) => parameter.test(word))
        ? { ...address, parameters }
        : new Refused("has a parameter that is not accepted", `After the address you may write ${example}.`);
    },
    TEXT,
  );
  return named("site", oneOrMore(server), siteName).superRefine((sites, context) => {
    for (const [, address] of repeated(Object.values(sites).flat().map(formatHostPort)))
      report(
        context,
        new Refused(`has ${address} twice`, "A server belongs to one site.", {
          code: "duplicate",
          hide: true,
        }),
      );
  });
}

export function buildServers(bySite: Readonly<Record<string, readonly Omit<Server, "site">[]>>): Server[] {
  return Object.entries(bySite).flatMap(([site, list]) => list.map((server) => ({ ...server, site })));
}
