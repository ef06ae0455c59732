/**
 * `agent.yaml`: who an agent is, which witnesses it talks to, and what belongs to each ticket on its host.
 *
 * Unlike the configuration of the cluster this file is the host's own: addresses, interfaces, ports, routes and hooks.
 * The agent hears from the witnesses what the leases and their timings are. Errors have the same form as those of the
 * configuration: file, line, column, path, value, remedy, all at once.
 */
import { isIPv4, isIPv6 } from "node:net";
import { z } from "zod";
import { type SiteId, siteId, witnessId } from "../core/base/ids.js";
import type { TlsConfig } from "../core/model/access.js";
import { isObject } from "../core/model/log/shape.js";
import type { PeerAddress } from "../core/witness/contract.js";
import { usualTls } from "../io/tls/credentials.js";
import type { BalancerConfig } from "../kinds/balancers/drivers.js";
import { always, exactlyOne, named, oneOrMore, section } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional } from "../schema/describe.js";
import { parseSection, withPlacesOfKeys } from "../schema/finding.js";
import { type ConfigProblem, type ConfigUse, type Finding, inOrder, isError } from "../schema/problem.js";
import {
  command,
  duration,
  filePath,
  hostPort,
  id,
  leaf,
  Malformed,
  matching,
  Refused,
  Suspicious,
  scalarText,
  siteName,
  TEXT,
  text,
  timeLimit,
  witnessName,
  word,
} from "../schema/values.js";
import { buildDatabase, checkDatabases, databaseSchema } from "./agent-database.js";
import { checkAgentGroups, checkGroupCount, isWritable, mergeRanges, withoutZones } from "./agent-groups.js";
import { AGENT_PORT, checkListen } from "./agent-listen.js";
import { buildService, inLongForm, listedServiceSchema, watchOfService } from "./agent-services.js";
import { WITNESSES, withWitnesses } from "./agent-witnesses.js";
import { balancersSchema, buildBalancers } from "./balancer-file.js";
import { readDocument } from "./document.js";
import {
  type GroupResources,
  type HostConfig,
  type PortFence,
  type ProcessWatch,
  type RouteAnnouncement,
  WATCH_KINDS,
} from "./host-config.js";
import { overlaps, readRange } from "./ports.js";
import { readConfigText } from "./read-file.js";
import { agentTlsSchema } from "./schema.js";
import { buildHook } from "./step-schema.js";

/** An agent's file, as the program uses it. */
export interface AgentConfig extends HostConfig {
  /** Set by the witness in whose process the agent runs; no key of the file. */
  readonly inWitness?: true;
  /** The path of the file, set by the process that runs the agent; no key of the file. */
  readonly file?: string;
  readonly site: SiteId;
  /** Problems that `agent check` rejects but startup tolerates. Absent: none. */
  readonly warnings?: readonly ConfigProblem[];
  /** Where it keeps the highest epochs that it saw. */
  readonly dataDir: string;
  readonly witnesses: readonly PeerAddress[];
  /** Where it listens for other agents, as host:port. Absent: nowhere. */
  readonly listen?: string;
  /** Absent: none. */
  readonly balancers?: readonly BalancerConfig[];
  /** Absent: the file does not say (agent/tls-default.ts). */
  readonly tls?: Omit<TlsConfig, "metrics">;
}

export type AgentConfigResult =
  | { readonly kind: "accepted"; readonly config: AgentConfig }
  /** In the order of the file. */
  | { readonly kind: "refused"; readonly errors: readonly ConfigProblem[] };

/**
 * `192.0.2.10/24`. Even a single address needs its prefix length (32 or 128): it is easy to mean
 * another.
 */
const addressWithPrefix = leaf("an address with its prefix, such as 192.0.2.10/24", (value) => {
  const remedy = 'Write the address as `ip addr` shows it: 192.0.2.10/24, or "2001:db8::10/64".';
  const match = typeof value === "string" ? /^([0-9a-fA-F.:]+)\/(\d{1,3})$/.exec(value) : null;
  const [address, prefix] = [match?.[1] ?? "", Number(match?.[2])];
  const bits = isIPv4(address) ? 32 : isIPv6(address) ? 128 : 0;
  if (match === null || bits === 0) return new Malformed("is not an address with a prefix", remedy);
  return prefix >= 1 && prefix <= bits
    ? { address: address.toLowerCase(), prefix }
    : new Refused("has a prefix out of bounds", `Write /1 to /${bits}.`, { code: "out_of_range" });
});

/** The name of a network interface (Linux: 15 bytes, no slash, no blank). */
const interfaceName = leaf(
  "a network interface such as eth0",
  (value) => {
    const name = scalarText(value);
    const isName =
      typeof value === "string" && /^[^\s/:\0]{1,15}$/.test(name) && name !== "." && name !== "..";
    // `ip link` shows a VLAN as eth1.100@eth1.
    const own = /^([\w.-]{1,15})@[\w.-]+$/.exec(name)?.[1];
    if (own === undefined)
      return isName
        ? name
        : new Malformed("is not the name of an interface", "Write it as `ip link` shows it, such as eth0.");
    const explanation = ["has the parent interface after its @", `Write ${own}.`] as const;
    return isName ? new Suspicious(name, ...explanation) : new Refused(...explanation);
  },
  TEXT,
);

const portRange = leaf("a port such as 443 or 8000-8099", (value) => {
  const match = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(scalarText(value));
  const from = Number(match?.[1]);
  const to = match?.[2] === undefined ? from : Number(match[2]);
  return match !== null && from >= 1 && to <= 65_535 && from <= to
    ? { from, to }
    : new Malformed("is not a port", "Write 443, or a range such as 8000-8099, within 1 to 65535.");
});

const anyPorts = leaf(
  "a port such as 9100, 161/udp or 8000-8099",
  (value) =>
    readRange(scalarText(value)) ??
    new Malformed("is not a port", "Write 9100, 161/udp, or a range such as 8000-8099, within 1 to 65535."),
);

const onePort = leaf("a port such as 443 or 443/udp", (value) => {
  const range = readRange(scalarText(value));
  return range !== null && range.from === range.to
    ? range
    : new Malformed("is not a port", "Write 443 or 443/udp. A range belongs under `tcp` or `udp`.");
});

const source = leaf("an address, a network such as 10.0.0.0/8, or `witnesses`", (value) => {
  if (value === WITNESSES) return WITNESSES;
  const remedy = 'Write an address or a network: 10.1.0.5, 10.0.0.0/8, "2001:db8::/32".';
  const [address, prefix, ...more] = typeof value === "string" ? value.split("/") : [];
  const bits = isIPv4(address ?? "") ? 32 : isIPv6(address ?? "") ? 128 : 0;
  const fits = prefix === undefined || (/^\d{1,3}$/.test(prefix) && Number(prefix) <= bits);
  return typeof value === "string" && bits > 0 && fits && more.length === 0
    ? value.toLowerCase()
    : new Malformed("is not an address or network", remedy);
});

const protocolName = matching(
  "the name of a protocol in bird.conf",
  /^[A-Za-z_][A-Za-z0-9_]{0,63}$/,
  new Malformed(
    "is not the name of a protocol",
    "Write it as bird.conf has it: letters, digits and underscores.",
  ),
);

const nextHop = leaf("an address, or self", (value) =>
  typeof value === "string" && (value === "self" || isIPv4(value) || isIPv6(value))
    ? value
    : new Malformed("is not a next hop", "Write self, or an address of this host."),
);

const hook = z.strictObject({
  exec: describe(command, "The hook's command, run by the agent on this host."),
  rehearse: optional(
    command,
    "A [dry run](guides/hooks.md#hooks-of-an-agent) of `exec` that you provide: it should change nothing, and fail if `exec` would fail.",
  ),
  timeout: optional(timeLimit, "The time limit for the command.", durationDefault(DEFAULTS.hookTimeoutMs)),
});

const routeSchema = z
  .strictObject({
    bird: optional(
      z.strictObject({
        socket: optional(filePath, "BIRD's control socket.", { default: DEFAULTS.agent.birdSocket }),
        protocol: describe(protocolName, "The protocol in BIRD that the agent enables."),
      }),
      "Announces the route through BIRD. Write either `bird` or `exabgp`.",
    ),
    exabgp: optional(
      z.strictObject({
        socket: describe(filePath, "The socket given to the helper that ExaBGP runs."),
        prefix: describe(addressWithPrefix, "The prefix to announce."),
        nextHop: optional(nextHop, "The next hop of the announced route.", {
          default: DEFAULTS.agent.nextHop,
        }),
      }),
      "Announces the route through ExaBGP.",
    ),
  })
  .superRefine(exactlyOne(["bird", "exabgp"]), always);

/** Of a process, a unit or a container. */
const watchedName = leaf(
  "a name such as nginx",
  (value) => {
    const name = scalarText(value);
    return /^[^/\p{Cc}]{1,255}$/u.test(name)
      ? name
      : new Malformed(
          "is not a name",
          "Write it without a directory, as `ps -e`, `systemctl` or `docker ps` shows it.",
        );
  },
  TEXT,
);

const watchSchema = z
  .strictObject({
    pidFile: optional(filePath, "Running while a process with the PID on this file's first line exists."),
    process: optional(
      watchedName,
      "Running while any process has this name, as `ps -e` shows it. Workers that outlive their master count too.",
    ),
    unit: optional(
      watchedName,
      "Running while `systemctl` reports this unit as active, and the unit's main process, if it has one, exists; also while systemd restarts it after a clean exit.",
    ),
    container: optional(
      watchedName,
      "Running while `docker`, or else `podman`, reports this container as running, and its main process exists.",
    ),
    confirm: optional(
      duration({ minMs: 0, maxMs: 3_600_000 }),
      "How long the process may be absent, as during a restart.",
      durationDefault(DEFAULTS.agent.watchConfirmMs),
    ),
    runsAt: optional(
      word(["all", "primary"]),
      "If a hook starts the process, use `primary`. A missing process is then ignored until this host has served for `confirm` or 3 s, whichever is longer.",
      { default: "all" },
    ),
  })
  .superRefine(exactlyOne(WATCH_KINDS), always);

const groupSchema = z.strictObject({
  addresses: optional(
    oneOrMore(
      z.strictObject({
        address: describe(addressWithPrefix, "The address as `ip addr` shows it; IPv6 in quotes."),
        interface: describe(interfaceName, "The interface that gets the address."),
      }),
    ),
    "The addresses that this host has while the site is primary.",
  ),
  keepalived: optional(
    filePath,
    "The lease file for [Keepalived](guides/keepalived.md), which then adds the addresses in place of the agent. Keepalived keeps them only while this file says that the host holds the lease.",
  ),
  ports: optional(
    z.strictObject({
      tcp: optional(oneOrMore(portRange), "The TCP ports."),
      udp: optional(oneOrMore(portRange), "The UDP ports."),
      assumed: optional(
        oneOrMore(onePort),
        "Further ports, which `join` has fenced [by default](reference/agent.md#which-ports-are-fenced). A group that is added later can take them over.",
      ),
      open: optional(
        oneOrMore(anyPorts),
        "Ports that this group leaves open at a standby, on purpose. Any other port of a fenced unit makes the group not ready.",
      ),
      allow: optional(
        oneOrMore(source),
        "Sources that may always connect, such as the other site's replication. `witnesses` stands for the IP addresses in the witnesses' `peer`.",
      ),
      refuse: optional(
        word(["drop", "reset"]),
        "When the lease expires, connections hang (`drop`) or are reset.",
        { default: DEFAULTS.agent.refuse },
      ),
    }),
    "Ports on the host's own addresses that answer only while the site is primary.",
  ),
  routes: optional(oneOrMore(routeSchema), "Host routes that are announced while the site is primary."),
  database: optional(
    databaseSchema,
    "The [database](guides/databases.md) on this host, which is writable only while the site is primary. The group needs `data` in the witnesses' configuration.",
  ),
  services: optional(
    oneOrMore(listedServiceSchema),
    "[Units of systemd](guides/services.md) that run only while the site is primary. They start in this order, and stop in reverse. A name alone stands for `{ unit: NAME }`.",
  ),
  intended: optional(
    oneOrMore(text("a difference as `status` quotes it")),
    "Differences between the sites that you intend, as `status` quotes them: unlogged tables that a move may empty, a login that this host's database refuses, or a port at which it would not listen. Each is then a caution, and the group can be [ready](reference/readiness.md). The word `wildcard` accepts a database that [listens at every address](reference/databases.md#a-wildcard-from-040-or-050).",
  ),
  watch: optional(
    oneOrMore(watchSchema),
    "[Processes](guides/agents.md#watch-a-process) that must be running; otherwise the site counts as down. Each entry has exactly one of `pidFile`, `process`, `unit` and `container`.",
  ),
  drain: optional(
    hook,
    "A hook that runs on the old site's host during a switch. `fence.agent.drain` in the witnesses' configuration must give it a time limit.",
  ),
  promote: optional(
    hook,
    "A hook that runs on the new site's host during a switch. `fence.agent.promote` in the witnesses' configuration must give it a time limit.",
  ),
  demote: optional(
    hook,
    "A hook that runs on this host after the site has stopped serving. No switch waits for it.",
  ),
});

/** The top level; each group is validated separately. */
export const agentFileSchema = z.strictObject({
  cluster: describe(id, "The cluster's name, as in the witnesses' configuration."),
  agent: optional(
    id,
    "The agent's name, as listed under the site's `agents` in the witnesses' configuration.",
    { defaultText: "the site's name" },
  ),
  site: describe(siteName, "The site where this host is."),
  data: optional(
    filePath,
    "Where the agent stores the highest epochs (switch numbers) that it has seen. The parent directory must exist.",
    { default: DEFAULTS.agent.dataDir },
  ),
  witnesses: describe(
    named("witness", oneOrMore(hostPort()), witnessName),
    "Each witness's name, mapped to its `peer` addresses. With TLS, the agent also learns of later changes.",
  ),
  listen: optional(
    hostPort(AGENT_PORT),
    "This host's own address, at which the agents of the other sites reach it. Without it, the failsafe needs a running witness to relay their messages.",
  ),
  watchdog: optional(
    filePath,
    "A [device](guides/services.md#watchdog) that resets the host if the agent hangs.",
  ),
  tls: optional(
    agentTlsSchema,
    "The agent's [certificates](operate/certificates.md). `off` is for a cluster without TLS, and works like `mode: prefer`, so that the cluster can get it later.",
    { defaultText: "`{}`, or `off` if every address is loopback" },
  ),
  groups: describe(
    section(() => named("group", groupSchema)),
    "The resources that this host holds for each group while its site is primary. Required, unless there are `balancers`.",
  ),
  balancers: optional(
    balancersSchema,
    "For each group, the [balancer](guides/balancers.md) on this host that sends clients to its primary. Each has exactly one kind.",
  ),
});
const groupsSchema = named("group", z.unknown());

type GroupSection = z.output<typeof groupSchema>;

/** Reads and validates the file. Never rejects. */
export async function loadAgentConfig(path: string, use: ConfigUse = "check"): Promise<AgentConfigResult> {
  const text = await readConfigText(path);
  return typeof text === "string" ? parseAgentConfig(text, path, use) : { kind: "refused", errors: [text] };
}

/** Validates the text of a file; `file` is only a name for messages. Never throws. */
export function parseAgentConfig(text: string, file: string, use: ConfigUse = "check"): AgentConfigResult {
  const document = readDocument(text, file, (value) => readAgentConfig(value, []));
  if ("problems" in document) return { kind: "refused", errors: inOrder(document.problems) };
  const findings = [...document.warnings];
  const config = readAgentConfig(document.value, findings);
  const problems = inOrder(withPlacesOfKeys(findings, agentFileSchema).map(document.locate));
  if (config === null || findings.some((finding) => isError(finding, use)))
    return { kind: "refused", errors: problems };
  return { kind: "accepted", config: problems.length === 0 ? config : { ...config, warnings: problems } };
}

/** Null when there are errors at a start. */
function readAgentConfig(file: unknown, findings: Finding[]): AgentConfig | null {
  const root = parseSection(agentFileSchema, file, [], findings);
  if (!isObject(file)) return null;
  const groups: GroupResources[] = [];
  const isBalancerOnly = file["groups"] === undefined && file["balancers"] !== undefined;
  const sections = isBalancerOnly ? {} : parseSection(groupsSchema, file["groups"], ["groups"], findings);
  for (const [name, value] of Object.entries(sections ?? {})) {
    const written = parseSection(groupSchema, value, ["groups", name], findings);
    if (written !== null) groups.push(buildGroup(name, written));
  }
  for (const finding of checkAgentGroups(groups)) findings.push(finding);
  findings.push(...checkGroupCount("groups", groups.length));
  findings.push(...checkGroupCount("balancers", Object.keys(root?.balancers ?? {}).length));
  if (root !== null) findings.push(...checkDatabases(root.site, groups));
  if (root?.listen !== undefined) findings.push(...checkListen(root.listen, groups));
  if (root === null || findings.some((finding) => isError(finding, "start"))) return null;
  const witnesses = Object.entries(root.witnesses).map(([name, addresses]) => ({
    witness: witnessId(name),
    addresses,
  }));
  return {
    cluster: root.cluster,
    agent: root.agent ?? root.site,
    site: siteId(root.site),
    dataDir: root.data ?? DEFAULTS.agent.dataDir,
    witnesses,
    ...(root.listen === undefined ? {} : { listen: root.listen }),
    ...(root.tls === undefined ? {} : { tls: root.tls === "off" ? usualTls("prefer") : root.tls }),
    ...(root.balancers === undefined
      ? {}
      : { balancers: buildBalancers(root.balancers, root.data ?? DEFAULTS.agent.dataDir) }),
    watchdog: root.watchdog ?? null,
    groups: withWitnesses(groups.filter(isWritable).map(withoutZones), witnesses),
  };
}

function buildGroup(group: string, section: GroupSection): GroupResources {
  const { addresses, keepalived, ports, routes, watch = [], drain, promote, demote } = section;
  const services = (section.services ?? []).map(inLongForm);
  const watches = [...watch.flatMap(buildWatch), ...services.map(watchOfService)];
  return {
    group,
    addresses: (addresses ?? []).map((one) => ({ ...one.address, interface: one.interface })),
    ...(keepalived === undefined ? {} : { keepalived }),
    ports: ports === undefined ? null : buildPorts(ports),
    routes: (routes ?? []).map(buildRoute),
    hooks: {
      drain: drain ? buildHook(drain) : null,
      promote: promote ? buildHook(promote) : null,
      demote: demote ? buildHook(demote) : null,
    },
    ...(watches.length === 0 ? {} : { watches }),
    ...(services.length === 0 ? {} : { services: services.map(buildService) }),
    ...(section.database && { database: buildDatabase(section.database) }),
    ...(section.intended && { intended: section.intended }),
  };
}

/** The schema guarantees exactly one kind. */
function buildWatch(section: z.output<typeof watchSchema>): ProcessWatch[] {
  const rule = {
    confirmMs: section.confirm ?? DEFAULTS.agent.watchConfirmMs,
    isOnlyAtPrimary: section.runsAt === "primary",
  };
  return WATCH_KINDS.flatMap((kind) => {
    const name = section[kind];
    return name === undefined ? [] : [{ kind, name, ...rule }];
  });
}

function buildPorts(section: NonNullable<GroupSection["ports"]>): PortFence {
  const { tcp, udp, open, allow = [], refuse } = section;
  const named = [
    ...mergeRanges(tcp ?? []).map((range) => ({ protocol: "tcp" as const, ...range })),
    ...mergeRanges(udp ?? []).map((range) => ({ protocol: "udp" as const, ...range })),
  ];
  const assumed = (section.assumed ?? []).filter(
    (one, at, all) => !overlaps([...named, ...all.slice(0, at)], one),
  );
  return {
    ports: [...named, ...assumed],
    ...(assumed.length > 0 && { assumed }),
    ...(open && { open }),
    allow: allow.filter((one) => one !== WITNESSES),
    ...(allow.includes(WITNESSES) && { witnesses: [] }),
    refuse: refuse ?? DEFAULTS.agent.refuse,
  };
}

function buildRoute({ bird, exabgp }: z.output<typeof routeSchema>): RouteAnnouncement {
  // The schema guarantees exactly one of them.
  if (exabgp === undefined)
    return {
      kind: "bird",
      socket: bird?.socket ?? DEFAULTS.agent.birdSocket,
      protocol: bird?.protocol ?? "",
    };
  const { socket, prefix } = exabgp;
  return {
    kind: "exabgp",
    socket,
    prefix: `${prefix.address}/${prefix.prefix}`,
    nextHop: exabgp.nextHop ?? DEFAULTS.agent.nextHop,
  };
}
