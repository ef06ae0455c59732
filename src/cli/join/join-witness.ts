/** Makes this machine a witness. Whatever can be checked is checked before the invitation is used. */
import { isIP } from "node:net";
import { join } from "node:path";
import { parseDocument } from "yaml";
import { AdminClient } from "../../client/admin-client.js";
import { parseConfig } from "../../config/config.js";
import { type LocalConfig, parseLocalConfig } from "../../config/local-file.js";
import type { StatusReport } from "../../core/model/admin.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import { decodeIdentity } from "../../format/identity.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { isLoopback } from "../../io/tls/warnings.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { formatProblem } from "../../schema/problem.js";
import type { Cli } from "../../text/terminal.js";
import { listeningOf } from "../../witness/config/own-settings.js";
import { noteBlockedPorts } from "../check/firewall/witness.js";
import { CliError, EXIT } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";
import type { Machine } from "../setup/machine.js";
import { entryOf, hostOf, listenFault, movedTo, ownHosts, unreachableWitnesses } from "./addresses.js";
import { notReady, occupied } from "./codes.js";
import { type Joiner, type JoinOptions, textOf } from "./joiner.js";
import type { WitnessOffer } from "./messages.js";
import { installSecrets } from "./secrets.js";

export async function joinWitness(
  joiner: Joiner,
  offer: WitnessOffer,
  options: JoinOptions,
  cli: Cli,
): Promise<readonly string[]> {
  const { machine } = joiner;
  const { paths } = machine;
  const own = new AdminClient({ address: `unix:${paths.socket}`, timeoutMs: 5000 });
  const status = (): Promise<StatusReport> => own.status({ filter: NO_GROUPS });
  const running = await status().catch(() => null);
  const isRunning = running !== null;
  if (isRunning && (running.witness !== offer.name || running.cluster !== offer.cluster))
    throw new CliError(
      EXIT.refused,
      "member_exists",
      `this machine runs witness ${running.witness} of cluster ${running.cluster}: run the line on the new machine`,
    );
  const disk = await diskOf(machine, offer);
  const host = options.host ?? (await usualHost(joiner, offer));
  const self = movedTo(offer.model, host);
  const { config } = configFile(offer, self);
  const local = await localFile(joiner, offer, self, cli);
  const directory = local.config.tls?.directory ?? config.tls?.directory ?? paths.tls;
  const isOurs = await joiner.checkCertificates(directory, offer);
  // Two clusters may have the same names.
  if (disk !== null && !isOurs && !offer.disks.includes(disk))
    throw occupied(paths.data, `another cluster named ${offer.cluster}`);
  const before = await textOf(paths.config);
  if (before !== null && parseDocument(before).get("cluster") !== offer.cluster)
    throw occupied(paths.config, "another cluster");
  const listening = listeningOf(self, local.config.listen);
  await noteBlockedPorts(
    listening,
    offer.witnesses.flatMap(({ peers }) => peers),
    cli,
  );
  const problems = [
    ...(isRunning ? [] : await portProblems(listening)),
    ...(await unreachableWitnesses(offer)),
  ];
  if (problems.length > 0) throw notReady(...problems);
  await installSecrets(machine, config, self.id, options, cli);

  joiner.facts = { host, disk };
  const isNew = await joiner.certify(directory, offer);
  // Others may have joined while the operator looked for a secret.
  const latest = (await joiner.ask("offer")) as WitnessOffer;
  const { text } = configFile(latest, self);
  const backup = `${paths.config}.before-join`;
  if (before !== null && before !== text && !(await pathExists(backup)))
    await machine.install(backup, before, "everyone");
  await machine.install(paths.config, text, "everyone");
  if (local.text !== null) await machine.install(paths.local, local.text, "everyone");
  const unit = machine.witnessUnit(self.id);
  // One that hears a leader may vote by now, and two voters cannot spare one.
  if (isRunning && (isNew || (await status()).leaderContactAgeMs === null)) {
    await machine.systemctl("restart", unit.name);
    if (!machine.hasSystemd) cli.note(`${self.id} is running with its former files: restart it.`);
  }
  await joiner.ask("admit");
  return joiner.finish(unit, async () => unconnected(await status(), latest, self), cli);
}

/** The leader only sees that it reaches the new witness itself, but any other may lead next. */
function unconnected(
  { tls }: StatusReport,
  { witnesses }: WitnessOffer,
  { peers }: WitnessConfig,
): string | null {
  const missing = witnesses.filter(
    ({ id, isUp }) => isUp && !tls?.certificates.some(({ name }) => name === `witness/${id}`),
  );
  if (missing.length === 0) return null;
  return `no connection from ${missing.map(({ id }) => id).join(", ")} has arrived at ${peers.join(" or ")}: open that port, or give the right address with --host`;
}

/** A replacement keeps the former addresses if they lead here. */
async function usualHost({ first: { source } }: Joiner, { model, replaces }: WitnessOffer): Promise<string> {
  for (const host of replaces ? model.peers.map((peer) => hostOf(peer)) : []) {
    if ((await addressesOf(host)).includes(source)) return host;
    if (isIP(host) !== 0 && (await ownHosts([host])).length > 0) return host;
  }
  if (
    isIP(source) !== 0 &&
    !source.includes("%") &&
    isLoopback(source) === isLoopback(hostOf(model.peers[0]))
  )
    return source;
  throw notReady("the connection does not show at which address the others reach this machine: give --host");
}

/** The id of the data directory; null: it is empty. Refuses anybody else's data. */
async function diskOf(machine: Machine, { cluster, name }: WitnessOffer): Promise<string | null> {
  const { data } = machine.paths;
  const text = await textOf(join(data, "identity.json"));
  // The witness itself refuses a directory that holds anything but the remains of an interrupted first start.
  if (text === null) return null;
  const found = decodeIdentity(text);
  if (found === null || typeof found === "number")
    throw occupied(data, "a witness whose identity file cannot be read");
  if (found.cluster === cluster && found.witness === name) return found.diskId;
  throw occupied(data, `witness ${found.witness} of cluster ${found.cluster}`);
}

function configFile(
  { document, witnesses }: WitnessOffer,
  self: WitnessConfig,
): { readonly text: string; readonly config: ClusterConfig } {
  const twin = witnesses.find(({ peers }) => peers.some((peer) => self.peers.includes(peer)));
  if (twin !== undefined)
    throw notReady(
      `${self.peers[0]} is the address of ${twin.id}: give this machine's own with --host, or invite it with --replace ${twin.id}`,
    );
  const yaml = parseDocument(document);
  yaml.setIn(["witnesses", self.id], entryOf(self));
  const text = yaml.toString({ lineWidth: 0 });
  const read = parseConfig(text, "the cluster's configuration", "start");
  if (read.kind === "accepted") return { text, config: read.config };
  throw notReady(
    ...read.errors.map(formatProblem),
    "Does this machine have the same release as the witnesses?",
  );
}

/** The local file with what this machine needs; `text` is null if that changes nothing. */
async function localFile(
  { machine, route }: Joiner,
  { cluster }: WitnessOffer,
  self: WitnessConfig,
  cli: Cli,
): Promise<{ readonly text: string | null; readonly config: LocalConfig }> {
  const { local: path, tls } = machine.paths;
  const before = await textOf(path);
  const read = (text: string): LocalConfig => {
    const result = parseLocalConfig(text, path);
    if (result.kind === "refused") throw notReady(...result.errors.map(formatProblem));
    return result.config;
  };
  const owner = { cluster, witness: self.id, ...(before !== null && read(before)) };
  if (owner.cluster !== cluster || owner.witness !== self.id)
    throw occupied(path, `witness ${owner.witness} of cluster ${owner.cluster}`);
  const yaml = parseDocument(before ?? "");
  const written = JSON.stringify(yaml);
  const host = hostOf(self.peers[0]);
  const listen = entryOf({ ...movedTo(self, route.localAddress), site: null });
  if (!machine.isStandard && !yaml.has("tls")) yaml.set("tls", { directory: tls });
  if ((await ownHosts([host])).length > 0) {
    // Left by an earlier try with a wrong address.
    if (JSON.stringify(yaml.get("listen")) === JSON.stringify(listen)) yaml.delete("listen");
  } else if (!yaml.has("listen")) {
    cli.note(
      `The others will reach this machine at ${host}, through NAT; it listens at ${route.localAddress}. If that is wrong, give --host.`,
    );
    yaml.set("listen", listen);
  }
  if (yaml.contents === null) return { text: null, config: { allow: null } };
  return { text: JSON.stringify(yaml) === written ? null : String(yaml), config: read(String(yaml)) };
}

async function portProblems({ peers, admin, dns, metrics, dashboard }: WitnessConfig): Promise<string[]> {
  const problems: string[] = [];
  for (const address of [...peers, admin, dns ?? [], metrics ?? [], dashboard ?? []].flat()) {
    const { host, port } = parseAddress(address, "address");
    const fault = await listenFault(host, port);
    if (fault === "EADDRINUSE")
      problems.push(`${address} is in use: stop the process that \`ss -ltnp\` shows there`);
    else if (fault !== null) problems.push(`this machine cannot listen at ${address} (${fault})`);
  }
  return problems;
}
