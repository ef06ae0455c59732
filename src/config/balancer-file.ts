/** The section `balancers` of an agent's file. */
import { isIP } from "node:net";
import { join } from "node:path";
import { z } from "zod";
import { formatHostPort, readHostPort } from "../io/net/host-port.js";
import type { BalancerConfig, Server } from "../kinds/balancers/contract.js";
import { always, exactlyOne, named, oneOrMore, report } from "../schema/combine.js";
import { repeated } from "../schema/problem.js";
import { filePath, integer, leaf, Refused, siteName, TEXT } from "../schema/values.js";

/** An IP address with its port. A name could resolve to the other site, and would make each reload depend on DNS. */
function readAddress(text: string): Pick<Server, "host" | "port"> | null {
  const address = readHostPort(text);
  return typeof address === "string" || isIP(address.host) === 0 || address.host.includes("%")
    ? null
    : address;
}

/** By site: addresses, each with parameters that match `parameter`. */
function serversSchema(parameter: RegExp, example: string) {
  const server = leaf(
    "a server such as 10.1.0.11:443",
    (value) => {
      const [first = "", ...parameters] = typeof value === "string" ? value.trim().split(/\s+/) : [];
      const address = readAddress(first);
      if (address === null) return new Refused("is not an IP address with a port", "Write 10.1.0.11:443.");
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
        address,
        new Refused(`has ${address} twice`, "A server belongs to one site.", {
          code: "duplicate",
          hide: true,
        }),
      );
  });
}

const service = leaf(
  "an address such as 10.0.0.50:443",
  (value) => {
    const address = typeof value === "string" ? readAddress(value) : null;
    return address === null
      ? new Refused("is not an IP address with a port", "Write it as `ipvsadm -Ln` shows it: 10.0.0.50:443.")
      : formatHostPort(address);
  },
  TEXT,
);

const nginx = z.strictObject({
  file: filePath,
  config: filePath.optional(),
  pidFile: filePath.optional(),
  servers: serversSchema(
    /^(backup|weight=[1-9]\d{0,4}|(max_fails|max_conns)=\d{1,6}|fail_timeout=\d{1,6}[smh]?)$/,
    "backup, weight=2, max_fails=3, max_conns=100 or fail_timeout=10s",
  ),
});

const ipvs = z
  .strictObject({
    tcp: service.optional(),
    udp: service.optional(),
    fwmark: integer(1, 2 ** 32 - 1).optional(),
    servers: serversSchema(/^weight=[1-9]\d{0,3}$/, "weight=2"),
  })
  .superRefine(exactlyOne(["tcp", "udp", "fwmark"]), always);

export const balancersSchema = named(
  "group",
  z
    .strictObject({ nginx: nginx.optional(), ipvs: ipvs.optional() })
    .superRefine(exactlyOne(["nginx", "ipvs"]), always),
).superRefine((groups, context) => {
  const owned = buildBalancers(groups, "").map((one) =>
    one.kind === "nginx" ? one.file : one.service.join(" "),
  );
  for (const [, what] of repeated(owned))
    report(
      context,
      what,
      new Refused(`has ${what} in two groups`, "Give each group its own.", { code: "duplicate", hide: true }),
    );
});

interface BalancerSection {
  readonly nginx?: z.output<typeof nginx> | undefined;
  readonly ipvs?: z.output<typeof ipvs> | undefined;
}

export function buildBalancers(
  groups: Readonly<Record<string, BalancerSection>>,
  dataDir: string,
): BalancerConfig[] {
  return Object.entries(groups).flatMap(([group, section]): BalancerConfig[] => {
    const bySite = Object.entries((section.nginx ?? section.ipvs)?.servers ?? {});
    const servers = bySite.flatMap(([site, list]) => list.map((server) => ({ ...server, site })));
    if (section.nginx !== undefined) {
      const { file, config = null, pidFile = "/run/nginx.pid" } = section.nginx;
      return [{ kind: "nginx", group, servers, file, config, pidFile }];
    }
    if (section.ipvs === undefined) return [];
    const { tcp, udp, fwmark } = section.ipvs;
    const flag = tcp !== undefined ? "-t" : udp !== undefined ? "-u" : "-f";
    return [
      {
        kind: "ipvs",
        group,
        servers,
        service: [flag, tcp ?? udp ?? `${fwmark}`],
        file: join(dataDir, `ipvs-${group}`),
      },
    ];
  });
}
