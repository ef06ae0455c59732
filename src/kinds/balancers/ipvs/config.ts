/** The keys of an `ipvs` balancer. */

import { join } from "node:path";
import { z } from "zod";
import { formatHostPort } from "../../../io/net/host-port.js";
import { always, exactlyOne, report } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { integer, leaf, Malformed, Refused, TEXT } from "../../../schema/values.js";
import { type BalancerKindConfig, buildServers, readAddress, serversSchema } from "../config.js";
import type { IpvsConfig } from "./driver.js";

const service = leaf(
  "an address such as 10.0.0.50:443",
  (value) => {
    const address = typeof value === "string" ? readAddress(value, { lowestPort: 0 }) : null;
    return address === null
      ? new Malformed(
          "is not an IP address with a port",
          "Write it as `ipvsadm -Ln` shows it: 10.0.0.50:443.",
        )
      : formatHostPort(address);
  },
  TEXT,
);

const schema = describe(
  z
    .strictObject({
      tcp: optional(
        service,
        "The virtual service, if it uses TCP. Write exactly one of `tcp`, `udp` and `fwmark`.",
      ),
      udp: optional(service, "The virtual service, if it uses UDP."),
      fwmark: optional(integer(1, 2 ** 32 - 1), "The virtual service's firewall mark."),
      servers: describe(
        serversSchema(/^weight=[1-9]\d{0,3}$/, "weight=2", { defaultPort: 0, lowestPort: 0 }),
        "For each site, its servers: IP address and port, then optionally `weight=N`. With `fwmark` or a virtual service on port 0, the port may be 0 or left out.",
      ),
    })
    .superRefine(exactlyOne(["tcp", "udp", "fwmark"]), always)
    .superRefine(({ tcp, udp, servers }, context) => {
      if ((tcp ?? udp ?? ":0").endsWith(":0")) return;
      for (const { site, host } of buildServers(servers).filter(({ port }) => port === 0)) {
        const remedy = "Write it as `ipvsadm -Ln` shows it: 10.1.0.11:443.";
        report(context, new Refused(`has ${host} without a port`, remedy, { hide: true }), ["servers", site]);
      }
    }),
  "Switches [IPVS](guides/balancers.md#ipvs) by changing weights.",
);

export const ipvs: BalancerKindConfig<IpvsConfig, typeof schema> = {
  schema,
  build: ({ tcp, udp, fwmark, servers }, group, dataDir) => ({
    kind: "ipvs",
    group,
    servers: buildServers(servers),
    service: [tcp !== undefined ? "-t" : udp !== undefined ? "-u" : "-f", tcp ?? udp ?? `${fwmark}`],
    file: join(dataDir, `ipvs-${group}`),
  }),
  resource: ({ service }) => service.join(" "),
};
