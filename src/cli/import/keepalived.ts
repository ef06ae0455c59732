/**
 * An initial configuration from the keepalived.conf of one site. Each VRRP instance becomes a group, and remains
 * managed by Keepalived. Whatever the file does not contain, such as the second site, gets an address from the
 * documentation ranges.
 */
import { isIP, isIPv6 } from "node:net";
import { formatHostPort } from "../../io/net/host-port.js";
import { toYaml } from "../setup/first-files.js";
import { argumentOf, itemsOf, type Statement, statementsOf } from "./keepalived-conf.js";

export interface ImportOptions {
  readonly cluster: string;
  readonly sites: readonly [string, string];
  /** Hosts: one at each site, and the tie-breaker. Absent: example addresses. */
  readonly witnesses?: readonly string[] | undefined;
}

export interface Imported {
  readonly configuration: string;
  readonly agents: readonly { readonly name: string; readonly text: string }[];
  /** What has to be added to keepalived.conf at every host. */
  readonly additions: string;
  /** What the operator has to fill in or know. */
  readonly notes: readonly string[];
}

interface Instance {
  readonly name: string;
  readonly group: string;
  readonly addresses: readonly { readonly address: string; readonly interface: string }[];
  readonly block: readonly Statement[];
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
  const notes = conf
    .flatMap((statement) => [statement, ...statement.block])
    .filter(({ words }) => /^(include\w?$|@|~)/.test(words[0] ?? ""))
    .map(
      ({ words, line }) =>
        `Line ${line} was not read (${words.slice(0, 2).join(" ")}): includes and conditions are not followed.`,
    );
  const instances = instancesOf(conf, notes);
  if (instances.length === 0) return null;
  const hosts = options.witnesses ?? EXAMPLES.witnesses;
  const third = ["c", "third", "tie"].find((name) => !sites.includes(name));
  const witnesses = hosts.map((host, at) => ({ id: `w-${sites[at] ?? third}`, site: sites[at], host }));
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
        mode: "approve",
        with: partners.length === 0 ? undefined : partners,
        fence: "agent",
        sites: Object.fromEntries(at),
      },
    ];
  });
  const configuration = toYaml("Imported from keepalived.conf; docs/keepalived.md says what to fill in.", {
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
  });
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
    "Each group is in mode `approve`, so nothing moves until a person agrees. Remove that line when a drill has worked.",
  );
  return { configuration, agents, additions: instances.map(additionOf).join("\n"), notes };
}

function instancesOf(conf: readonly Statement[], notes: string[]): Instance[] {
  const instances: Instance[] = [];
  for (const { words, block, line } of statementsOf(conf, "vrrp_instance")) {
    const name = words[1] ?? "";
    const device = argumentOf(block, "interface");
    const addresses = itemsOf(block, "virtual_ipaddress", "virtual_ipaddress_excluded").flatMap((item) => {
      const [written = "", ...rest] = item.words;
      const [host = "", prefix = isIPv6(host) ? "128" : "32"] = written.split("/");
      const on = rest.includes("dev") ? rest[rest.indexOf("dev") + 1] : device;
      if (isIP(host) !== 0 && on !== undefined) return [{ address: `${host}/${prefix}`, interface: on }];
      notes.push(`Line ${item.line} was not read: it is not an address with an interface.`);
      return [];
    });
    if (addresses.length === 0) {
      notes.push(`Instance ${name} (line ${line}) has no address, and is left out.`);
      continue;
    }
    if (statementsOf(block, "use_vmac", "use_ipvlan").length > 0)
      notes.push(
        `Instance ${name} has its addresses on an interface that Keepalived creates: keep the parent interface in the agents' files.`,
      );
    const plain = name
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, "-")
      .replace(/^-|-$/g, "")
      .slice(0, 40)
      .replace(/^(?![a-z])/, "vrrp");
    const group = instances.some((one) => one.group === plain) ? `${plain}-${instances.length + 1}` : plain;
    instances.push({ name, group, addresses, block });
  }
  return instances;
}

/** The groups of the same `vrrp_sync_group`, named only by its first one. */
function partnersOf(
  { name }: Instance,
  instances: readonly Instance[],
  conf: readonly Statement[],
): string[] {
  return statementsOf(conf, "vrrp_sync_group").flatMap(({ block }) => {
    const names = itemsOf(block, "group").flatMap(({ words }) => words);
    const [first, ...others] = instances.filter((one) => names.includes(one.name));
    return first?.name === name ? others.map(({ group }) => group) : [];
  });
}

/** The checks of the real servers behind the instance's addresses; null: there are none. */
function checksOf(
  { name, group, addresses }: Instance,
  conf: readonly Statement[],
  notes: string[],
): object | null {
  const own = statementsOf(conf, "virtual_server").filter(({ words }) =>
    addresses.some(({ address }) => address.split("/")[0] === words[1]),
  );
  const checks = own
    .filter(({ block }) => (argumentOf(block, "protocol") ?? "TCP").toUpperCase() === "TCP")
    .flatMap(({ block }) =>
      statementsOf(block, "real_server").flatMap((server) => checkOf(server, block, notes)),
    );
  if (checks.length === 0) {
    notes.push(
      `Instance ${name} has no check that witnesses could run, so group ${group} checks an example address (${EXAMPLES.hosts[0]}).`,
    );
    return null;
  }
  if (checks.length > 1)
    notes.push(
      `Group ${group} fails over when its first server does, and only watches the others: it is better to check an address that any server of the site answers.`,
    );
  return Object.fromEntries(
    checks.map((check, at) => [`server-${at + 1}`, at === 0 ? check : { ...check, required: false }]),
  );
}

/** `virtual`: the block of the virtual server around it. */
function checkOf(
  { words: [, server = "", serverPort], block }: Statement,
  virtual: readonly Statement[],
  notes: string[],
): object[] {
  const [check] = statementsOf(block, "HTTP_GET", "SSL_GET", "TCP_CHECK");
  const [url] = statementsOf(check?.block ?? [], "url");
  const details = [...(url?.block ?? []), ...(check?.block ?? [])];
  const others = block.filter((one) => one !== check && /_(CHECK|GET)$/.test(one.words[0] ?? ""));
  for (const { words, line } of [
    ...others,
    ...statementsOf(details, "digest", "regex", "url").filter((one) => one !== url),
  ])
    notes.push(
      `Line ${line} (${words[0]}) is not imported, so the check of ${server} is less strict than Keepalived's.`,
    );
  const host = argumentOf(details, "connect_ip") ?? server;
  const port = Number(argumentOf(details, "connect_port") ?? serverPort);
  if (isIP(host) === 0 || !(port > 0)) return [];
  const address = formatHostPort({ host, port });
  const scheme = check?.words[0] === "HTTP_GET" ? "http" : check?.words[0] === "SSL_GET" ? "https" : null;
  if (scheme === null) return [{ tcp: address }];
  const name = argumentOf([...details, ...block, ...virtual], "virtualhost");
  const http = {
    url: `${scheme}://${address}${argumentOf(details, "path") ?? "/"}`,
    headers: name === undefined ? undefined : { Host: name },
    expectStatus: statementsOf(details, "status_code")[0]?.words.slice(1),
    // Keepalived checks no certificate.
    tls: scheme === "https" ? { verify: false } : undefined,
  };
  return [{ http }];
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
