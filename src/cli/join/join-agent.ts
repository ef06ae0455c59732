/** Makes this host an agent. The cluster starts to depend on it only after the host has passed its checks. */
import { mkdir } from "node:fs/promises";
import { BlockList, isIP, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Document, isMap, parseDocument } from "yaml";
import { foreignFaults } from "../../agent/host/checks.js";
import { canReset } from "../../agent/host/gate-features.js";
import { type AgentConfig, parseAgentConfig } from "../../config/agent-file.js";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { WITNESSES } from "../../config/agent-witnesses.js";
import { ownAddresses } from "../../config/host-config.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { formatProblem } from "../../schema/problem.js";
import { type Cli, printable } from "../../text/terminal.js";
import { checkAgent } from "../check/agent.js";
import { checkHost } from "../check/agent-host.js";
import { renderAgentCheck } from "../render/agent-check.js";
import { addressesOf, hostOf, ownHosts, unreachableWitnesses } from "./addresses.js";
import { notReady, occupied } from "./codes.js";
import { type Joiner, type JoinOptions, textOf } from "./joiner.js";
import type { AgentOffer, Guarded } from "./messages.js";

export async function joinAgent(
  joiner: Joiner,
  offer: AgentOffer,
  options: JoinOptions,
  cli: Cli,
): Promise<readonly string[]> {
  const { machine } = joiner;
  const { agent: file, tls } = machine.paths;
  const checked = await ownHosts(offer.groups.flatMap(({ hosts }) => hosts).filter((one) => isIP(one) !== 0));
  const host = options.host ?? checked[0] ?? joiner.route.localAddress;
  const { text, config } = await agentFile(joiner, offer, { ...options, host }, cli);
  const directory = config.tls?.directory ?? tls;
  await joiner.checkCertificates(directory, offer);
  // The data directory is checked, and with --out it is in this folder.
  if (!machine.isStandard) await mkdir(machine.paths.etc, { recursive: true }).catch(() => {});
  const faults = (await checkHost(config)).filter(({ problem, isNeeded }) => problem !== null && isNeeded);
  const problems = [
    ...faults.map(({ what, problem }) => `${what}: ${problem}`),
    ...(await unreachableWitnesses(offer)),
  ];
  if (problems.length > 0) throw notReady(...printable(problems));

  joiner.facts = { host, disk: null };
  await joiner.certify(directory, offer);
  if (text !== null) await machine.install(file, text, "everyone");
  await joiner.ask("admit");
  let check = await checkAgent(file);
  // The other witnesses apply the configuration a moment later.
  for (let tries = 0; !check.ok && tries < 2; tries++) check = await sleep(1000).then(() => checkAgent(file));
  if (!check.ok) throw notReady(renderAgentCheck(check, cli.paint), "Failover waits until this agent runs.");
  // A live service has its address already, and must keep it while the group is only observed.
  const held = (
    await Promise.all(
      config.groups
        .map(ownAddresses)
        .filter(({ length }) => length > 0)
        .map(foreignFaults),
    )
  ).flat();
  for (const [{ address }] of held)
    cli.note(
      `This host has ${address} already. Once the group is enabled, and not before, hand it over to the agent (docs/start/first-cluster.md).`,
    );
  for (const { what, problem } of check.host)
    if (problem !== null && !held.some(([, { message }]) => message === problem))
      cli.note(printable(`warning: ${what}: ${problem}`));
  // At the site that serves, shutting the gate before the agent has a lease would be an outage.
  await machine.systemctl("enable", ...(offer.isStandby ? ["--now"] : []), "pointsman-fence");
  const unit = machine.agentUnit();
  // Only if it is running.
  await machine.systemctl("try-reload-or-restart", unit.name);
  if (!machine.hasSystemd)
    cli.note(
      `Now run this, in another terminal or as a service:\n  ${machine.agentUnit(offer.isRunning ? "agent reload" : "agent").command}`,
    );
  return joiner.finish(unit, async () => null, cli);
}

/** Completes the host's file, whose own settings stay. `text` is null if nothing is missing. */
async function agentFile(
  { machine }: Joiner,
  offer: AgentOffer,
  options: JoinOptions & { readonly host: string },
  cli: Cli,
): Promise<{ readonly text: string | null; readonly config: AgentConfig }> {
  const { agent: file, tls, etc } = machine.paths;
  const { cluster, name, site, tlsMode } = offer;
  const before = await textOf(file);
  const yaml = parseDocument(
    before ??
      "# docs/reference/agent-file.md explains the keys. After a change: systemctl reload pointsman-agent\n",
  );
  if (yaml.errors.length > 0 || !(yaml.contents === null || isMap(yaml.contents)))
    throw notReady(`${file} has errors: \`pointsman agent check\` shows them`);
  const written = JSON.stringify(yaml);
  const usual = {
    cluster,
    ...(!yaml.has("site") && { site, agent: name }),
    listen: formatHostPort({ host: options.host, port: AGENT_PORT }),
    tls: { mode: tlsMode, ...(!machine.isStandard && { directory: tls }) },
    ...(!machine.isStandard && { data: join(etc, "agent-data") }),
  };
  for (const [key, value] of Object.entries(usual)) if (!yaml.has(key)) yaml.set(key, value);
  const owner = `agent ${yaml.get("agent") ?? yaml.get("site")} at site ${yaml.get("site")} of cluster ${yaml.get("cluster")}`;
  if (owner !== `agent ${name} at site ${site} of cluster ${cluster}`) throw occupied(file, owner);
  // Witnesses may have been replaced since the file was written.
  const former = parseAgentConfig(String(yaml), file);
  const sources = await sourcesOf(offer.witnesses.flatMap(({ peers }) => peers));
  if (former.kind === "accepted") allowWitnesses(yaml, former.config, sources);
  yaml.set(
    "witnesses",
    Object.fromEntries(offer.witnesses.map(({ id, peers }) => [id, peers.length === 1 ? peers[0] : peers])),
  );
  for (const one of offer.groups) {
    if (yaml.hasIn(["groups", one.group]))
      cli.note(`${one.group} keeps the addresses and ports that ${file} gives it.`);
    else yaml.setIn(["groups", one.group], await resourcesOf(one, { site, sources, file }, options, cli));
  }
  const text = yaml.toString({ lineWidth: 0 });
  const read = parseAgentConfig(text, file);
  if (read.kind === "refused") throw notReady(...read.errors.map(formatProblem));
  return { text: JSON.stringify(yaml) === written ? null : text, config: read.config };
}

/** What `ports.allow` needs for these witnesses. The word does not cover those that have host names. */
async function sourcesOf(peers: readonly string[]): Promise<string[]> {
  const names = peers.map((peer) => hostOf(peer)).filter((host) => isIP(host) === 0);
  return [WITNESSES, ...new Set((await Promise.all(names.map(addressesOf))).flat())];
}

/** A witness that is left out of `ports.allow` sees the standby as dead. */
function allowWitnesses(yaml: Document, { groups }: AgentConfig, sources: readonly string[]): void {
  for (const { group, ports } of groups) {
    const path = ["groups", group, "ports"];
    if (ports !== null && isMap(yaml.getIn(path)))
      yaml.setIn([...path, "allow"], [...new Set([...sources, ...ports.allow])]);
  }
}

async function resourcesOf(
  { group, address, tcp, udp, hosts }: Guarded,
  {
    site,
    sources,
    file,
  }: { readonly site: string; readonly sources: readonly string[]; readonly file: string },
  options: JoinOptions,
  cli: Cli,
): Promise<object> {
  if (address === null && tcp.length === 0)
    throw notReady(
      `the configuration does not say what this host holds for ${group}: write groups.${group} into ${file} (docs/guides/agents.md); the other keys are added for you`,
    );
  // A fence on the wrong host would protect nothing, and look fine.
  if (hosts.length > 0 && (await ownHosts(hosts)).length === 0 && !options.despiteChecks)
    throw notReady(
      `the checks of ${group} at site ${site} go to ${hosts[0]}, which is not this host: run the line there. If this host serves behind NAT or a balancer, add --despite-checks`,
    );
  return {
    ...(address !== null && { addresses: placeOf(address, options.interface) }),
    ...(tcp.length > 0 && {
      ports: { tcp, ...(udp.length > 0 && { udp }), allow: [...sources], refuse: await refusalHere(cli) },
    }),
  };
}

/** A client that is refused tries again at once, whereas one whose packets are dropped waits for its timeout. */
async function refusalHere(cli: Cli): Promise<"reset" | "drop"> {
  if (await canReset()) return "reset";
  cli.note(
    "warning: this host cannot reject connections, which needs nftables and Linux 5.9, so clients will hang while it is a standby",
  );
  return "drop";
}

/** The interface whose network has the address, which also supplies a missing prefix. */
function placeOf(written: string, named: string | undefined): object {
  const [address = "", prefix] = written.split("/");
  const family = isIPv6(address) ? "ipv6" : "ipv4";
  const near = Object.entries(networkInterfaces()).flatMap(([label, all = []]) =>
    all.flatMap((own) => {
      const [device] = label.split(":");
      if (own.cidr === null || own.family.toLowerCase() !== family || (named ?? device) !== device) return [];
      const bits = Number(own.cidr.split("/")[1]);
      const network = new BlockList();
      network.addSubnet(own.address, bits, family);
      return network.check(address, family) ? { device, bits } : [];
    }),
  );
  const devices = new Set(near.map(({ device }) => device));
  if (named === undefined && devices.size !== 1)
    throw notReady(
      `${devices.size === 0 ? "no" : "more than one"} interface of this host is in the network of ${address}: give --interface`,
    );
  const bits = prefix ?? Math.min(family === "ipv6" ? 128 : 32, ...near.map((one) => one.bits));
  return { address: `${address}/${bits}`, interface: named ?? near[0]?.device };
}
