/** `database` in an agent's file, and how it must fit the rest of that file. */
import { BlockList, isIP, isIPv6 } from "node:net";
import { z } from "zod";
import { type HostPort, splitHostPort } from "../io/net/host-port.js";
import { keysOfKinds, writtenKind } from "../kinds/config.js";
import { DATABASE_CONFIGS } from "../kinds/databases/configs.js";
import type { DatabaseConfig } from "../kinds/databases/drivers.js";
import { always, exactlyOne } from "../schema/combine.js";
import type { Find } from "../schema/draft.js";
import { type Finding, findingAt } from "../schema/problem.js";
import type { GroupResources, PortFence } from "./host-config.js";

export const databaseSchema = z
  .strictObject(keysOfKinds(DATABASE_CONFIGS))
  .superRefine(exactlyOne(Object.keys(DATABASE_CONFIGS)), always);

export function buildDatabase(section: z.output<typeof databaseSchema>): DatabaseConfig {
  const kind = writtenKind(DATABASE_CONFIGS, section);
  const config: { build(written: unknown): DatabaseConfig } = DATABASE_CONFIGS[kind];
  return config.build(section[kind]);
}

export function checkDatabases(site: string, groups: readonly GroupResources[]): Finding[] {
  const findings: Finding[] = [];
  const owners = new Map<string, string>();
  for (const { group, database, addresses: moving, routes, keepalived } of groups) {
    if (database === undefined) continue;
    const { kind, data, unit, hosts } = database;
    const add: Find = (code, keys, message, remedy, value) => {
      findings.push(findingAt(code, ["groups", group, "database", kind, ...keys], message, remedy, value));
    };
    // The schema has checked them.
    const servers = Object.entries<string | readonly string[]>(hosts).flatMap(([name, texts]) =>
      [texts].flat().map((text) => [name, splitHostPort(text) as HostPort] as const),
    );
    const [own, ...peers] = servers.filter(([name]) => name === site).map(([, address]) => address);
    if (own === undefined)
      add("missing", ["hosts"], `lacks this agent's site, ${site}`, "List the database of every site.");
    const isOnLink = routes.length === 0 && moving.some((one) => one.interface !== "lo");
    if (peers.length > 0 && isOnLink && keepalived === undefined) {
      const remedy = "Add `keepalived`, so that only one of them has it, or remove `addresses`.";
      add(
        "contradiction",
        ["hosts", site],
        "has several hosts, which would all take the group's address",
        remedy,
      );
    }
    const service = unit && shortName(unit);
    for (const [key, value] of Object.entries({ data, unit: service, hosts: hosts[site]?.toString() })) {
      if (!value) continue;
      const owner = owners.get(value);
      owners.set(value, group);
      if (owner === undefined) continue;
      add(
        "duplicate",
        [key],
        `already belongs to group ${owner}`,
        "A database can follow only one group.",
        value,
      );
      break;
    }
    for (const { group: other, watches = [], services = [], addresses, ports } of groups) {
      if (watches.some((one) => one.kind === "unit" && shortName(one.name) === service)) {
        const key = services.some((one) => shortName(one.unit) === service) ? "services" : "watch";
        const remedy = "Remove it there: the agent already starts, stops and watches its database.";
        add("duplicate", ["unit"], `is also under \`${key}\` of group ${other}`, remedy, unit);
      }
      for (const [name, { host }] of servers) {
        if (addresses.some(({ address }) => isWithin(host, address)))
          add("invalid", ["hosts", name], `moves with group ${other}`, "Write the host's own address.", host);
        else if (
          (name !== site || peers.length > 0) &&
          own !== undefined &&
          isShutOut(host, own.port, ports)
        ) {
          const remedy = `Add it to \`ports.allow\` of group ${other}, or the fence cuts off replication.`;
          add(
            "invalid",
            ["hosts", name],
            `is not allowed through the fence on port ${own.port}`,
            remedy,
            host,
          );
        }
      }
    }
  }
  return findings;
}

function shortName(unit: string): string {
  return unit.replace(/\.service$/, "");
}

/** A host name may resolve to any allowed address. Loopback is never fenced. */
function isShutOut(host: string, port: number, fence: PortFence | null): boolean {
  if (!fence?.ports.some(({ protocol, from, to }) => protocol === "tcp" && from <= port && port <= to))
    return false;
  if (isIP(host) === 0) return fence.allow.length === 0;
  return ![...fence.allow, "127.0.0.0/8", "::1"].some((network) => isWithin(host, network));
}

function isWithin(host: string, network: string): boolean {
  const [address = "", prefix] = network.replace(/%[^/]*/, "").split("/");
  const [family, bits] = isIPv6(address) ? (["ipv6", 128] as const) : (["ipv4", 32] as const);
  const list = new BlockList();
  list.addSubnet(address, Number(prefix ?? bits), family);
  return list.check(host, family);
}
