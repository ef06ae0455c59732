/**
 * An initial configuration from the keepalived.conf of one site. Each VRRP instance becomes a group, and remains
 * managed by Keepalived. Whatever the file does not contain, such as the second site, gets an address from the
 * documentation ranges.
 */
import { isIP, isIPv6 } from "node:net";
import { formatHostPort } from "../../io/net/host-port.js";
import { plainHost } from "../../schema/values.js";
import { toYaml, witnessName } from "../setup/guided-file.js";
import { leaveOut, type Statement, settingOf, statementsOf, take, takeItems } from "./keepalived-conf.js";
import { adviceOn, notesOn } from "./keepalived-notes.js";
import { targetOf } from "./keepalived-pool.js";

export interface ImportOptions {
  readonly cluster: string;
  readonly sites: readonly [string, string];
  /** Hosts: one at each site, and the tie-breaker. Absent: example addresses. */
  readonly witnesses?: readonly string[] | undefined;
}

export interface Imported {
  readonly configuration: string;
  readonly agents: readonly { readonly name: string; readonly text: string }[];
  readonly witnesses: readonly { readonly id: string; readonly host: string }[];
  /** What has to be added to keepalived.conf at every host. */
  readonly additions: string;
  /** What the operator has to fill in or know. */
  readonly notes: readonly string[];
}

interface Instance {
  readonly name: string;
  readonly group: string;
  readonly addresses: readonly { readonly address: string; readonly interface: string }[];
}

const EXAMPLES = {
  witnesses: ["192.0.2.5", "198.51.100.5", "203.0.113.5"],
  hosts: ["192.0.2.11", "198.51.100.11"],
};

/** Null: the file has no instance with an address. */
export function importKeepalived(
  conf: readonly Statement[],
  { cluster, sites, ...options }: ImportOptions,
): Imported | null {
  const notes: string[] = [];
  const instances = instancesOf(conf);
  if (instances.length === 0) return null;
  const hosts = options.witnesses ?? EXAMPLES.witnesses;
  const witnesses = hosts.map((host, at) => ({ id: witnessName(sites[at], sites), site: sites[at], host }));
  const pairOf = (site: string): string[] => [`${site}-1`, `${site}-2`];
  const groups = instances.map((instance) => {
    const checks = checksOf(instance, conf, notes);
    const at = sites.map((site, i) => {
      const targets = i === 0 && checks !== null ? checks : { service: { icmp: EXAMPLES.hosts[i] } };
      return [site, { agents: { any: pairOf(site) }, targets }];
    });
    const partners = partnersOf(instance, instances, conf);
    return [
      instance.group,
      {
        mode: "observe",
        with: partners.length === 0 ? undefined : partners,
        fence: "agent",
        sites: Object.fromEntries(at),
      },
    ];
  });
  const configuration = toYaml(
    "Imported from keepalived.conf; docs/guides/keepalived.md says what to fill in.",
    {
      cluster,
      version: 1,
      tls: {},
      witnesses: Object.fromEntries(
        witnesses.map(({ id, site, host }) => [
          id,
          { site, peer: formatHostPort({ host, port: 7400 }), admin: formatHostPort({ host, port: 7401 }) },
        ]),
      ),
      sites,
      groups: Object.fromEntries(groups),
    },
  );
  const agents = sites.flatMap((site) =>
    pairOf(site).map((agent) => ({
      name: agent,
      text: toYaml(`The agent on one host of the VRRP pair at site ${site}.`, {
        cluster,
        agent,
        site,
        tls: {},
        witnesses: Object.fromEntries(
          witnesses.map(({ id, host }) => [id, formatHostPort({ host, port: 7400 })]),
        ),
        groups: Object.fromEntries(
          instances.map(({ group, addresses }) => [group, { addresses, keepalived: leaseFile(group) }]),
        ),
      }),
    })),
  );
  if (options.witnesses === undefined)
    notes.push(
      `The witnesses have example addresses (${hosts.join(", ")}): write their addresses, or give --witnesses.`,
    );
  notes.push(
    `The checks of site ${sites[1]} have an example address (${EXAMPLES.hosts[1]}), and its agents have the interfaces of site ${sites[0]}: correct both.`,
  );
  return {
    configuration,
    agents,
    witnesses,
    additions: instances.map(additionOf).join("\n"),
    notes: [...notesOn(conf), ...notes],
  };
}

function instancesOf(conf: readonly Statement[]): Instance[] {
  const instances: Instance[] = [];
  for (const instance of statementsOf(conf, "vrrp_instance")) {
    const name = take(instance) ?? "";
    const device = settingOf([instance], "interface");
    const seen = new Set<string>();
    const addresses = takeItems(instance.block, "virtual_ipaddress", "virtual_ipaddress_excluded").flatMap(
      (item) => {
        const [host = "", prefix = isIPv6(host) ? "128" : "32"] = (item.words[0] ?? "").split("/");
        const dev = item.words.indexOf("dev");
        const on = dev > 0 ? item.words[dev + 1] : take(device);
        if (isIP(host) === 0 || on === undefined)
          return leaveOut(
            item,
            adviceOn(item) ?? "Write an IP address with its interface (`dev`), and import again.",
          );
        if (seen.has(host))
          return leaveOut(
            item,
            "The group already has this address: check its interface in the agents' files.",
          );
        seen.add(host);
        take(item, 1);
        if (dev > 0) item.taken.add(dev).add(dev + 1);
        return [{ address: `${host}/${prefix}`, interface: on }];
      },
    );
    if (addresses.length === 0) {
      instance.note =
        "has no usable address, so it gets no group. Add one by hand if it should move between sites.";
      continue;
    }
    const plain = name
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, "-")
      .slice(0, 40)
      .replace(/^-|-$/g, "")
      .replace(/^(?![a-z])/, "vrrp");
    let group = plain;
    for (let n = instances.length + 1; instances.some((one) => one.group === group); n++)
      group = `${plain}-${n}`;
    instances.push({ name, group, addresses });
  }
  return instances;
}

/** The groups of the same `vrrp_sync_group`, named only by its first one. */
function partnersOf(
  instance: Instance,
  instances: readonly Instance[],
  conf: readonly Statement[],
): string[] {
  return statementsOf(conf, "vrrp_sync_group").flatMap((sync) => {
    const items = takeItems(sync.block, "group").filter(({ words }) => !/^[@~]/.test(words[0] ?? ""));
    for (const { words, taken } of items)
      if (words.includes(instance.name)) taken.add(words.indexOf(instance.name));
    const [first, ...others] = instances.filter(({ name }) =>
      items.some(({ words }) => words.includes(name)),
    );
    if (first !== instance) return [];
    take(sync);
    return others.map(({ group }) => group);
  });
}

/** One target for each virtual server at the instance's addresses; null: there is none. */
function checksOf(
  { name, group, addresses }: Instance,
  conf: readonly Statement[],
  notes: string[],
): object | null {
  const canonical = (host = ""): string => (isIPv6(host) ? plainHost(`[${host}]`) : host);
  const own = new Set(addresses.map(({ address }) => canonical(address.split("/")[0])));
  const lists = statementsOf(conf, "virtual_server_group");
  const targets = statementsOf(conf, "virtual_server").flatMap((virtual) => {
    const [, host, portOrGroup] = virtual.words;
    const list = lists.find(({ words }) => host === "group" && words[1] === portOrGroup);
    const items = list?.block.filter(({ words }) => own.has(canonical(words[0]))) ?? [];
    if (items.length === 0 && !own.has(canonical(host))) return [];
    take(virtual, 3);
    for (const statement of [list, ...items]) take(statement);
    const port = list === undefined ? portOrGroup : items[0]?.words[1];
    if (statementsOf(virtual.block, "real_server").some(({ words }) => !Number(words[2])))
      for (const item of items.filter(({ words }) => words[1] !== port))
        item.note = `real servers without a port are checked only at port ${port}, or at their \`connect_port\`. Add a target for this port.`;
    return targetOf(virtual, port);
  });
  if (targets.length > 0) return Object.fromEntries(targets.map((target, at) => [`pool-${at + 1}`, target]));
  notes.push(
    `Instance ${name} has no check that witnesses could run, so group ${group} checks an example address (${EXAMPLES.hosts[0]}).`,
  );
  return null;
}

function leaseFile(group: string): string {
  return `/run/pointsman-agent/${group}.lease`;
}

function additionOf({ name, group }: Instance): string {
  return [
    `# Before vrrp_instance ${name}:`,
    `vrrp_script pointsman_${group} {`,
    `    script "/bin/sh ${leaseFile(group)}"`,
    "    interval 1",
    "    init_fail",
    "}",
    `# Inside vrrp_instance ${name}:`,
    `#   track_script { pointsman_${group} }`,
    "",
  ].join("\n");
}
