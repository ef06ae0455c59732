/** Makes this host an agent. The cluster starts to depend on it only after the host has passed its checks. */
import { mkdir } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Document, isMap, parseDocument } from "yaml";
import { describeForeign } from "../../agent/host/addresses/address-faults.js";
import { examineForeign } from "../../agent/host/addresses/foreign-addresses.js";
import { markJoining } from "../../agent/joining.js";
import { forgetLeft } from "../../agent/leave/record.js";
import { type AgentConfig, parseAgentConfig } from "../../config/agent-file.js";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { WITNESSES } from "../../config/agent-witnesses.js";
import { ownAddresses } from "../../config/host-config.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { formatProblem } from "../../schema/problem.js";
import { type Cli, printable } from "../../text/terminal.js";
import { type AgentCheck, checkAgent } from "../check/agent.js";
import { checkHost } from "../check/agent-host.js";
import { issuerFor, renewCertificates } from "../database/certificate.js";
import { renderAgentCheck } from "../render/agent-check.js";
import { setUpUnits } from "../setup/agent-units.js";
import { refuseHostWithCa } from "../setup/ca-place.js";
import { Prompter } from "../setup/prompt.js";
import { hostOf, ownHosts, unreachableWitnesses } from "./addresses.js";
import { entryFor } from "./agent-entry.js";
import { notReady, occupied } from "./codes.js";
import { PortFencer } from "./fence-ports.js";
import { type Joiner, type JoinOptions, textOf } from "./joiner.js";
import type { AgentOffer } from "./messages.js";

export async function joinAgent(
  joiner: Joiner,
  offer: AgentOffer,
  options: JoinOptions,
  cli: Cli,
): Promise<readonly string[]> {
  const { machine } = joiner;
  const { agent: file, tls } = machine.paths;
  if (!offer.isRunning) await refuseHostWithCa(machine);
  const checked = await ownHosts(offer.groups.flatMap(({ hosts }) => hosts).filter((one) => isIP(one) !== 0));
  const host = options.host ?? checked[0] ?? joiner.route.localAddress;
  joiner.facts = { host, disk: null };
  const prompter = new Prompter();
  const { text, config } = await agentFile(joiner, offer, { ...options, host }, prompter, cli).finally(() =>
    prompter.close(),
  );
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

  if (offer.isRunning && !offer.keepsCertificate)
    await renewCertificates(config, offer, (database) => joiner.certifyDatabase(offer, database), cli);
  await joiner.certify(directory, offer);
  if (offer.isObserved) forgetLeft(config, offer.groups[0]?.group ?? "");
  const [first] = offer.groups;
  const isHeldAtBoot =
    machine.hasSystemd &&
    first?.managed?.units !== undefined &&
    !(await markJoining(config, first.group, offer.isObserved === true).catch(() => false));
  // Before the file, so that an interruption never leaves an agent with units that the lease would not stop.
  if (machine.hasSystemd) await setUpUnits(config, () => undefined);
  if (text !== null) await machine.install(file, text, "everyone");
  await joiner.ask("admit");
  const look = (): Promise<AgentCheck> => checkAgent(file, offer.isFirst);
  let check = await look();
  // The other witnesses apply the configuration a moment later.
  for (let tries = 0; !check.ok && tries < 2; tries++) check = await sleep(1000).then(look);
  const andUnits = isHeldAtBoot ? ", and its units do not start at boot" : "";
  if (!check.ok)
    throw notReady(renderAgentCheck(check, cli.paint), `Failover waits until this agent runs${andUnits}.`);
  // A live service has its address already, and must keep it while the group is only observed.
  const virtual = config.groups.flatMap(({ addresses }) => addresses);
  const found = await examineForeign(config.groups.flatMap(ownAddresses), virtual);
  const expected = found.filter(({ obstacle }) => obstacle === null);
  for (const { one } of expected)
    cli.note(
      `This host has ${one.address} already. Once the group is enabled and this site is primary, the agent takes it over without a gap. Then, and not before, remove it from the network configuration.`,
    );
  for (const { what, problem } of check.host)
    if (problem !== null && !expected.some((one) => describeForeign(one) === problem))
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
  joiner: Joiner,
  offer: AgentOffer,
  options: JoinOptions & { readonly host: string },
  prompter: Prompter,
  cli: Cli,
): Promise<{ readonly text: string | null; readonly config: AgentConfig }> {
  const { machine } = joiner;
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
  requireOwn(yaml, file, offer);
  // Witnesses may have been replaced since the file was written.
  const former = parseAgentConfig(String(yaml), file);
  const sources = await sourcesOf(offer.witnesses.flatMap(({ peers }) => peers));
  if (former.kind === "accepted") allowWitnesses(yaml, former.config, sources);
  yaml.set(
    "witnesses",
    Object.fromEntries(offer.witnesses.map(({ id, peers }) => [id, peers.length === 1 ? peers[0] : peers])),
  );
  const { despiteChecks } = options;
  const fencer = new PortFencer({ yaml, file, offer, sources, despiteChecks, prompter, cli });
  const isNew = !yaml.hasIn(["groups", offer.groups[0]?.group]);
  for (const one of offer.groups) {
    const path = ["groups", one.group];
    const issuer = issuerFor(one.group, offer, (database) => joiner.certifyDatabase(offer, database));
    if (!yaml.hasIn(path))
      yaml.setIn(
        path,
        yaml.createNode(await entryFor(one, { site, fencer, machine, prompter, options, cli, issuer })),
      );
    // The first group is the one that the invitation is about.
    else if (one === offer.groups[0])
      cli.note(`${one.group} keeps the addresses and ports that ${file} gives it.`);
  }
  await fencer.settle(isNew);
  const text = yaml.toString({ lineWidth: 0 });
  const read = parseAgentConfig(text, file);
  if (read.kind === "refused") throw notReady(...read.errors.map(formatProblem));
  return { text: JSON.stringify(yaml) === written ? null : text, config: read.config };
}

function requireOwn(
  yaml: Document,
  file: string,
  { cluster, name, site, groups, isObserved }: AgentOffer,
): void {
  const agent = `${yaml.get("agent") ?? yaml.get("site")}`;
  const place = `site ${yaml.get("site")} of cluster ${yaml.get("cluster")}`;
  const isHere = place === `site ${site} of cluster ${cluster}`;
  if (isHere && agent === name) return;
  // The host's certificate and epochs have that name too, and it may fence other groups.
  const rename = `If so, run \`pointsman leave ${groups[0]?.group}\`, and add the service again with ${agent} in --agents`;
  throw occupied(file, `agent ${agent} at ${place}`, isHere && isObserved ? rename : undefined);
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
