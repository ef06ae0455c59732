/**
 * The checks of `pointsman agent check`: can this host hold the file's resources, and do the witnesses accept the
 * agent?
 *
 * Every check runs even if an earlier one failed, and nothing is changed: trials run in a transaction that undoes
 * itself. A running agent is not disturbed.
 */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { dirname, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openDatabases } from "../../agent/databases.js";
import { describeWatch, findProcess } from "../../agent/host/find-process.js";
import { unitFaults } from "../../agent/host/systemd/database-units.js";
import { serviceWarnings } from "../../agent/host/systemd/service-warnings.js";
import { servicesOf } from "../../agent/host/systemd/services.js";
import { withoutLeft } from "../../agent/leave/record.js";
import { ListeningCheck } from "../../agent/listening/check.js";
import { UnfencedCheck } from "../../agent/listening/unfenced.js";
import { loadMembers } from "../../agent/members-file.js";
import { withTlsDefault } from "../../agent/tls-default.js";
import { type AgentConfig, loadAgentConfig } from "../../config/agent-file.js";
import type { GroupPorts } from "../../config/endpoints.js";
import type { GroupResources, HostConfig, ProcessWatch } from "../../config/host-config.js";
import { shortStopFault } from "../../core/model/agents/lease.js";
import { isCaution } from "../../core/model/status/readiness.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import type { HostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { clientOnlyWarning, expiryWarning, isLoopback } from "../../io/tls/warnings.js";
import { type BalancerConfig, openBalancer } from "../../kinds/balancers/drivers.js";
import { isWarning } from "../../kinds/balancers/findings.js";
import { diskWarnings } from "../../kinds/databases/disks.js";
import { passwordCautions } from "../../kinds/databases/password.js";
import { parseAddress } from "../../protocol/transport/address.js";
import {
  type AgentTransportOptions,
  openAgentTransport,
  type WitnessContact,
} from "../../protocol/transport/agent-transport.js";
import { linkToAgent } from "../../protocol/transport/direct-path.js";
import { directListenProblem } from "../../protocol/transport/errors.js";
import { RateLimitedLog } from "../../protocol/transport/log.js";
import type { GroupStop } from "../../protocol/transport/wire/agent-stream.js";
import { messageOf } from "../../runtime/failure.js";
import { openAgentTls } from "../../runtime/tls.js";
import type { ConfigProblem } from "../../schema/problem.js";
import { pathExists } from "../path-exists.js";
import { checkHost } from "./agent-host.js";
import { checkConfined } from "./confined.js";
import { type HostFinding, warning } from "./finding.js";
import { agentPorts } from "./firewall/ports.js";
import { firewallWarnings } from "./firewall/warnings.js";

/** The whole result; also its JSON form. */
export interface AgentCheck {
  readonly ok: boolean;
  readonly file: string;
  readonly errors: readonly ConfigProblem[];
  /** Null when the file has errors. */
  readonly agent: string | null;
  readonly site: string | null;
  readonly host: readonly HostFinding[];
  readonly witnesses: readonly Pick<WitnessContact, "witness" | "isUp" | "rttMs" | "trouble">[];
  readonly groups: readonly { readonly group: string; readonly holds: readonly string[] }[];
}

/** Maximum wait for the answer of a witness, or of whatever has the agent's port. Unit: ms. */
const ANSWER_MS = 3_000;

const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

/** Runs all checks. Findings never cause a rejection. `isFirst`: the other sites have yet to be set up. */
export function checkAgent(file: string, isFirst = false): Promise<AgentCheck> {
  return checkConfined(file, isFirst, () => checkAgentHere(file, isFirst));
}

/** The same, with the capabilities of this process. */
export async function checkAgentHere(file: string, isFirst: boolean): Promise<AgentCheck> {
  const loaded = await loadAgentConfig(file);
  if (loaded.kind === "refused") {
    const nothing = { agent: null, site: null, host: [], witnesses: [], groups: [] };
    return { ok: false, file, errors: loaded.errors, ...nothing };
  }
  const config = withoutLeft(loaded.config);
  const tls = await openAgentTls(await withTlsDefault(config), SILENT);
  const stops: GroupStop[] = [];
  const checked: GroupPorts[] = [];
  const listening = new ListeningCheck(config);
  const [found, witnesses, listen] = await Promise.all([
    checkHost(config),
    askWitnesses(config, tls, {
      onStops: (more) => stops.push(...more),
      onPorts: (ports) => checked.push(...ports),
    }),
    checkListen(config, tls, SILENT),
  ]);
  listening.onPorts(checked);
  const peers = config.witnesses.flatMap((one) => one.addresses);
  const balancers = (config.balancers ?? []).map((one) => checkBalancer(one, config.dataDir));
  const watches = config.groups.flatMap(({ watches = [], services = [] }) =>
    watches.filter(({ name }) => !services.some(({ unit }) => unit === name)).map(checkWatch),
  );
  const units = checkServices(config, witnesses.some(({ isUp }) => isUp) ? stops : null);
  const host = [
    ...found,
    ...(await Promise.all([...balancers, ...watches, ...units, checkDatabases(config, isFirst)])).flat(),
    ...(await checkListening(listening)),
    ...(await checkListening(new UnfencedCheck({ ...config, file }))),
    ...checkCertificate(tls),
    ...listen,
    ...(await firewallWarnings(() => agentPorts(config, checked), peers)),
  ];
  const isFit = host.every(({ problem, isNeeded }) => problem === null || !isNeeded);
  return {
    // An agent that a majority cannot hear counts as lost.
    ok: isFit && 2 * witnesses.filter(({ isUp }) => isUp).length > witnesses.length,
    file,
    errors: [],
    agent: config.agent,
    site: config.site,
    host,
    witnesses,
    groups: config.groups.map((group) => ({ group: group.group, holds: holdings(group) })),
  };
}

async function checkBalancer(config: BalancerConfig, dataDir: string): Promise<HostFinding[]> {
  const what = `${config.kind} for group ${config.group}`;
  const balancer = openBalancer(config);
  try {
    // The agent creates its data directory when it first starts.
    if (relative(dataDir, dirname(config.file)) !== "" || (await pathExists(dataDir)))
      await balancer.tryWrite();
    const findings = await balancer.inspect(null);
    if (findings.length === 0) return [{ what, problem: null, isNeeded: true }];
    return findings.map((one) => ({ what, problem: one.message, isNeeded: !isWarning(one) }));
  } catch (thrown) {
    return [{ what, problem: messageOf(thrown), isNeeded: true }];
  }
}

/** An agent that starts with a watch that fails takes its site down at once. */
async function checkWatch(watch: ProcessWatch): Promise<HostFinding> {
  const what = `watch ${describeWatch(watch)}`;
  const found = await findProcess(watch);
  if (found.kind === "running" && found.pid === null)
    return {
      what,
      problem: "it has no main process, so a crash may go unnoticed: name the unit that runs the service",
      isNeeded: false,
    };
  const isExpected = !("why" in found) || (found.kind === "absent" && watch.isOnlyAtPrimary);
  return { what, problem: isExpected ? null : found.why, isNeeded: true };
}

/** Only warnings: a standby that may work is better than none. */
function checkListening(listening: ListeningCheck | UnfencedCheck): Promise<HostFinding[]> {
  return listening.faults().then(
    (faults) => faults.map(({ group, message }) => warning(`servers of ${group}`, message)),
    (thrown: unknown) => [warning("servers", messageOf(thrown))],
  );
}

function checkCertificate({ files: { current, problem } }: TlsEndpoint): HostFinding[] {
  const what = "certificate";
  if (problem !== null) return [{ what, problem, isNeeded: true }];
  if (current === null) return [];
  const expiry = expiryWarning([current.identity]);
  return [{ what, problem: expiry && `${expiry.message}. ${expiry.remedy}`, isNeeded: false }];
}

/** Connects to every witness, and waits until each has answered or refused. */
async function askWitnesses(
  config: AgentConfig,
  tls: TlsEndpoint,
  receiver: Pick<AgentTransportOptions, "onStops" | "onPorts">,
): Promise<AgentCheck["witnesses"]> {
  const { cluster, agent, site, witnesses } = config;
  // No report is sent, so an agent that is running is not disturbed.
  const transport = openAgentTransport({
    cluster,
    agent,
    site,
    incarnation: 0,
    witnesses,
    members: await loadMembers(config),
    onReply: () => undefined,
    ...receiver,
    tls,
    log: SILENT,
  });
  try {
    const endMs = performance.now() + ANSWER_MS;
    const isAnswered = ({ isUp, trouble }: WitnessContact): boolean =>
      isUp || /^\S+: [a-z_]+: /.test(trouble ?? "");
    while (performance.now() < endMs && !transport.contacts().every(isAnswered)) await sleep(20);
    return transport
      .contacts()
      .map(({ witness, isUp, rttMs, trouble }) => ({ witness, isUp, rttMs, trouble }));
  } finally {
    transport.close();
  }
}

function holdings({
  addresses,
  keepalived,
  ports,
  routes,
  services = [],
  database,
  hooks,
}: GroupResources): string[] {
  const ranges = (ports?.ports ?? []).map(
    ({ protocol, from, to }) => `${protocol} ${from === to ? from : `${from}-${to}`}`,
  );
  return [
    ...addresses.map(
      (one) =>
        `address ${one.address}/${one.prefix} on ${one.interface}${keepalived === undefined ? "" : ", by Keepalived"}`,
    ),
    ...(ranges.length === 0 ? [] : [`ports ${ranges.join(", ")}`]),
    ...routes.map((route) =>
      route.kind === "bird"
        ? `route by BIRD's protocol ${route.protocol}`
        : `route ${route.prefix} by ExaBGP`,
    ),
    ...(database === undefined ? [] : [`${database.kind} in ${database.data}`]),
    ...services.map(({ unit }) => `unit ${unit}`),
    ...Object.entries(hooks).flatMap(([name, hook]) =>
      hook === null ? [] : [`hook ${name}: ${hook.command.join(" ")}`],
    ),
  ];
}

/** `pointsman agent check` for `database`: the server's settings, and what it needs of systemd. */
async function checkDatabases(config: AgentConfig, isFirst: boolean): Promise<HostFinding[]> {
  const databases = await openDatabases(config);
  const findings: HostFinding[] = [];
  for (const resources of config.groups) {
    const database = databases.get(resources.group);
    if (database === undefined) continue;
    const what = `database of ${resources.group}`;
    const units = await unitFaults(resources, database).catch((thrown: unknown) => [
      { code: "hands_tool_failed", message: messageOf(thrown) },
    ]);
    const faults = [
      ...(await database.check(null, isFirst)),
      ...(await passwordCautions(resources.database)),
      ...(await diskWarnings(await database.directories())),
    ];
    // Only a running agent learns the group's `loss`.
    const more = (await database.check(true, isFirst)).filter(
      (one) => !faults.some(({ message }) => message === one.message),
    );
    const exposures = (await database.exposures?.()) ?? [];
    const found = [
      ...exposures.map(({ fault, isOpenToAll }) => ({ what, problem: fault.message, isNeeded: isOpenToAll })),
      ...faults.map(({ message, blocks }) => ({ what, problem: message, isNeeded: blocks })),
      ...more.map(({ message }) => warning(`${what}, if it has \`loss: none\``, message)),
      ...units.map((fault) => ({ what, problem: fault.message, isNeeded: !isCaution(fault) })),
    ];
    await database.close();
    const limit = database.whyAsynchronous === null ? "" : ", unless the group has `loss: none`";
    findings.push(...(found.length > 0 ? found : [{ what: what + limit, problem: null, isNeeded: true }]));
  }
  return findings;
}

/**
 * `pointsman agent check` for `services`: are the units tied to the lease, and does a failover wait long enough?
 * `stops`: what the witnesses said; null: none answered.
 */
export function checkServices(
  config: HostConfig,
  stops: readonly GroupStop[] | null,
): Promise<HostFinding[]>[] {
  return [...servicesOf(config)].map(async ([group, services]) => {
    const faults = await services.faults().catch((thrown: unknown) => [{ message: messageOf(thrown) }]);
    const problems = faults.length === 0 ? [null] : faults.map(({ message }) => message);
    const what = `services of ${group}`;
    const warnings = await services
      .bindings()
      .then(serviceWarnings)
      .catch((thrown: unknown) => (faults.length > 0 ? [] : [messageOf(thrown)]));
    const units = [
      ...problems.map((problem) => ({ what, problem, isNeeded: true })),
      ...warnings.map((problem) => warning(what, problem)),
    ];
    if (stops === null) return units;
    const stopMs = stops.find((one) => one.group === group)?.stopMs ?? 0;
    const problem = shortStopFault(services.needMs, stopMs)?.message ?? null;
    const length = problem === null ? ` (${(stopMs - services.needMs) / 1000} s)` : "";
    return [...units, { what: `grace period of ${group}${length}`, problem, isNeeded: true }];
  });
}

/**
 * `agent check` for the `listen` port: whether the agent can have it, and whether other agents would trust it.
 * Only warnings: without the port, the failsafe still works through the witnesses.
 */
export async function checkListen(
  config: AgentConfig,
  tls: TlsEndpoint,
  log: StructuredLog,
): Promise<HostFinding[]> {
  const { listen } = config;
  if (listen === undefined) return [];
  const what = `listen ${listen}`;
  const untrusted = tls.files.current && clientOnlyWarning(tls.files.current);
  if (untrusted !== null) return [warning(what, untrusted)];
  const address = parseAddress(listen, "listen");
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen({ ...address, exclusive: true }), "listening");
    const bound = (server.address() as AddressInfo).address;
    server.close();
    return [warning(what, loopbackProblem(bound, config))];
  } catch (thrown) {
    const isTaken = (thrown as NodeJS.ErrnoException).code === "EADDRINUSE";
    const isRunning = isTaken && (await answersAsAgent(config, address, tls, log));
    return [warning(what, isRunning ? null : directListenProblem(listen, thrown))];
  }
}

/** Debian's /etc/hosts gives a host's own name the address 127.0.1.1. */
function loopbackProblem(bound: string, { witnesses }: AgentConfig): string | null {
  const hosts = witnesses.flatMap(({ addresses }) =>
    addresses.map((one) => parseAddress(one, "witnesses").host),
  );
  if (!isLoopback(bound) || hosts.every(isLoopback)) return null;
  return `on this host that is ${bound}, which other hosts cannot reach: write the host's own IP address`;
}

/** Whether this very agent has the port. No message is sent, so it is not disturbed. */
async function answersAsAgent(
  { cluster, agent, site }: AgentConfig,
  address: HostPort,
  tls: TlsEndpoint,
  log: StructuredLog,
): Promise<boolean> {
  const nowMs = (): number => performance.now();
  const context = {
    self: { cluster, agent, site, incarnation: 0 },
    nowMs,
    log,
    quiet: new RateLimitedLog(log, nowMs),
    lookup: new CachedLookup(PEER_NAMES).lookup,
    onReconnected: () => undefined,
  };
  const link = linkToAgent(context, agent, address, tls, () => undefined);
  for (const endMs = nowMs() + ANSWER_MS; nowMs() < endMs && !link.contact(nowMs()).isUp; await sleep(20))
    link.sweep(nowMs());
  link.close("the check is over");
  return link.contact(nowMs()).isUp;
}
