/**
 * The ports that a standby keeps shut after it has left, because the agent found no program behind them to disable.
 *
 * Their rules must outlast the agent and the package, so they have a table and a unit of their own, which needs only
 * `nft`. Where the agent cannot install units, they are a file in its data directory, which the fence at boot loads.
 * Either file begins with the ports, so that an agent which fences them again can take them over.
 */
import { chmodSync, existsSync, readFileSync, rmSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type { AgentConfig } from "../../config/agent-file.js";
import type { GroupResources, PortFence } from "../../config/host-config.js";
import { shortened } from "../../core/base/shortened.js";
import { replaceFile } from "../../io/files.js";
import { findPaths } from "../../io/wildcards.js";
import { FOR_SHUT } from "../host/nftables/gate.js";
import { askNft, gateFeatures, refusedHost } from "../host/nftables/gate-features.js";
import { GateRules } from "../host/nftables/gate-rules.js";
import { NftShell, oneLine } from "../host/nftables/nft-shell.js";
import { hasSystemd, mustSucceed } from "../host/systemd/systemctl.js";
import { addLink, commit, disable, SYSTEMD_MS, UNITS } from "./boot-links.js";

export type PortRanges = PortFence["ports"];
type Owner = Pick<AgentConfig, "cluster" | "dataDir">;

const PREFIX = "pointsman-shut-";
const TABLE_PREFIX = "pointsman.shut.";
const HEADING = "# Shut: ";
const NAMED_MAX = 8;

export interface ShutPorts {
  /** CLUSTER.GROUP */
  readonly name: string;
  readonly file: string;
  readonly fence: PortFence;
}

/** A table of shut ports, as the kernel has it. */
export interface LoadedPorts {
  /** CLUSTER.GROUP */
  readonly name: string;
  readonly ports: PortRanges;
  /** False: it has neither an enabled unit nor a file here, as when a saved firewall has brought it back. */
  readonly isKept: boolean;
  /** The command that opens the ports. */
  readonly opening: string;
}

/** The ports of `all` that are not among `others`. */
export function withoutPorts(all: PortRanges, others: PortRanges): PortRanges {
  return others.reduce(
    (rest, other) =>
      rest.flatMap((one) =>
        one.protocol !== other.protocol
          ? one
          : [
              { ...one, to: Math.min(one.to, other.from - 1) },
              { ...one, from: Math.max(one.from, other.to + 1) },
            ].filter(({ from, to }) => from <= to),
      ),
    all,
  );
}

export function portsText(ports: PortRanges): string {
  const ranges = ports.map(
    ({ protocol, from, to }) => `${from === to ? from : `${from}-${to}`}${protocol === "udp" ? "/udp" : ""}`,
  );
  return `port ${shortened(ranges, NAMED_MAX)}`;
}

/** Where this host would keep these ports of the group. Call it as the user who installs them. */
export function shutPortsOf({ cluster, dataDir }: Owner, group: string, fence: PortFence): ShutPorts {
  const name = `${cluster}.${group}`;
  const hasUnits = hasSystemd() && process.getuid?.() === 0;
  const file = hasUnits ? join(UNITS, `${PREFIX}${name}.service`) : join(dataDir, `${PREFIX}${name}.nft`);
  return { name, file, fence };
}

/** Why the ports stay shut, and the command that opens them. */
export function describeShut(shut: ShutPorts): string {
  const { name, file, fence } = shut;
  const atBoot =
    ". Until then, `nft -f` must load that file at each boot, as `pointsman agent fence --lay` does";
  const open = `\`${openingOf(name, file)}\`${isUnit(shut) ? "" : atBoot}`;
  return `${portsText(fence.ports)} stays shut, because no program was found listening there. Once nothing can start behind it, open it on that host with ${open}`;
}

/**
 * What stays of the shut `ports` of `name` once the gate of `taker` is in effect. A group takes the ports that it
 * fences. One that is back also takes what it left, since the operator has chosen its new fence, except another group's
 * ports.
 */
export function notTakenBy(
  { cluster, groups }: Pick<AgentConfig, "cluster" | "groups">,
  taker: GroupResources,
  name: string,
  ports: PortRanges,
): PortRanges {
  const rest = withoutPorts(ports, taker.ports?.ports ?? []);
  if (name !== `${cluster}.${taker.group}`) return rest;
  const fenced = groups.flatMap((one) => one.ports?.ports ?? []);
  return withoutPorts(rest, withoutPorts(rest, fenced));
}

/** Those that no operator has opened, of any cluster. */
export function findShutPorts(owner: Pick<Owner, "dataDir">): ShutPorts[] {
  return [...keptFiles(owner)].flatMap(([file, name]) => {
    try {
      const [heading = ""] = readFileSync(file, "utf8").split("\n");
      const fence: PortFence = JSON.parse(heading.slice(HEADING.length));
      return Array.isArray(fence.ports) ? { name, file, fence } : [];
    } catch {
      // A file that somebody has rewritten is theirs.
      return [];
    }
  });
}

/** Those in the kernel, of any cluster. Rejects with `hands_no_nft`. */
export async function loadedShutPorts(owner: Pick<Owner, "dataDir">): Promise<LoadedPorts[]> {
  const shell = new NftShell();
  try {
    const tables = await askNft(shell, "list tables");
    if (tables.includes("Error")) throw refusedHost(tables);
    const loaded: LoadedPorts[] = [];
    for (const [, table = ""] of tables.matchAll(/^table inet ([\w.-]+)$/gm)) {
      if (!table.startsWith(TABLE_PREFIX)) continue;
      const name = table.slice(TABLE_PREFIX.length);
      const ports = portsIn(await askNft(shell, `list chain inet ${table} arrive`));
      const file = [...keptFiles(owner)].find(([, its]) => its === name)?.[0];
      loaded.push({ name, ports, isKept: file !== undefined, opening: openingOf(name, file) });
    }
    return loaded;
  } finally {
    shell.close();
  }
}

/** Whether nothing keeps the table any more. Another cluster's may have a file that only its own agent knows of. */
export function isStray({ cluster }: Pick<Owner, "cluster">, { name, isKept }: LoadedPorts): boolean {
  return !isKept && name.startsWith(`${cluster}.`);
}

/** Must not run beside `keepShut`, which loads a table before it writes the file. */
export async function removeStrayTables(owner: Owner): Promise<void> {
  for (const one of await loadedShutPorts(owner)) if (isStray(owner, one)) await load(removal(one.name));
}

/** Shuts exactly these ports, now and at each boot. Without any, nothing is left. Rejects unless the kernel has it. */
export async function keepShut(shut: ShutPorts): Promise<void> {
  const { name, file, fence } = shut;
  const unit = basename(file);
  if (fence.ports.length === 0) {
    if (!existsSync(file)) return;
    await load(removal(name));
    if (isUnit(shut)) {
      await disable(unit);
      await mustSucceed(["stop", "--", unit], SYSTEMD_MS);
    }
    rmSync(file);
    if (isUnit(shut)) await commit();
    return;
  }
  const rules = await rulesOf(shut);
  await load(rules);
  const text = isUnit(shut) ? unitText(shut, rules) : rules;
  await replaceFile(file, `${HEADING}${JSON.stringify(fence)}\n${text}\n`);
  if (!isUnit(shut)) return;
  // systemd warns of a unit that only root can read.
  chmodSync(file, 0o644);
  for (const folder of ["multi-user.target.wants", "nftables.service.wants"]) await addLink(folder, unit);
  await commit();
  await mustSucceed(["start", "--", unit], SYSTEMD_MS);
}

/** Loads the rules that have no unit. Rejects with `hands_no_nft`. */
export async function restoreShutPorts(owner: Pick<Owner, "dataDir">): Promise<void> {
  for (const shut of findShutPorts(owner)) if (!isUnit(shut)) await load(await rulesOf(shut));
}

/** The enabled units and the files, each with its CLUSTER.GROUP. */
function keptFiles({ dataDir }: Pick<Owner, "dataDir">): Map<string, string> {
  const units = findPaths(join(UNITS, "multi-user.target.wants"), `${PREFIX}*.service`);
  const files = [
    ...units.map((link) => join(UNITS, basename(link))),
    ...findPaths(dataDir, `${PREFIX}*.nft`),
  ];
  return new Map(files.map((file) => [file, basename(file, extname(file)).slice(PREFIX.length)]));
}

function openingOf(name: string, file: string | undefined): string {
  const deletion = `nft delete table inet ${tableOf(name)}`;
  if (file === undefined) return deletion;
  return isUnit({ file })
    ? `systemctl disable --now ${basename(file, ".service")}`
    : `rm ${file}; ${deletion}`;
}

function portsIn(listing: string): PortRanges {
  return [...listing.matchAll(/(tcp|udp) dport (\{[^}]*\}|\S+)/g)].flatMap(([, protocol, set = ""]) =>
    [...set.matchAll(/(\d+)(?:-(\d+))?/g)].map(([, from, to = from]) => ({
      protocol: protocol === "udp" ? "udp" : "tcp",
      from: Number(from),
      to: Number(to),
    })),
  );
}

function isUnit({ file }: Pick<ShutPorts, "file">): boolean {
  return dirname(file) === UNITS;
}

/** No agent's table can have this name, so neither the manual's commands nor the package take it for a gate. */
function tableOf(name: string): string {
  return `${TABLE_PREFIX}${name}`;
}

function removal(name: string): string {
  return `add table inet ${tableOf(name)}; delete table inet ${tableOf(name)}`;
}

async function rulesOf({ name, fence }: ShutPorts): Promise<string> {
  const shell = new NftShell();
  const features = await gateFeatures(shell).finally(() => shell.close());
  const hooks = { promote: null, demote: null, drain: null };
  const group = { group: "left", addresses: [], routes: [], hooks, ports: fence };
  return new GateRules(tableOf(name), [group], { ...features, ...FOR_SHUT }).build(1);
}

async function load(rules: string): Promise<void> {
  const shell = new NftShell();
  const answer = await askNft(shell, oneLine(rules)).finally(() => shell.close());
  if (answer.trim() !== "") throw refusedHost(answer);
}

/** It does not conflict with shutdown.target, because stopping it opens the ports. */
function unitText({ name, fence }: ShutPorts, rules: string): string {
  return `# Written by \`pointsman leave\`. To open the ports: systemctl disable --now ${PREFIX}${name}
[Unit]
Description=Keeps ${portsText(fence.ports)} shut at a former standby
DefaultDependencies=no
IgnoreOnIsolate=yes
After=local-fs.target nftables.service
Before=network-pre.target
Wants=network-pre.target
# The firewall flushes all rules when it is reloaded or restarted.
ReloadPropagatedFrom=nftables.service
PartOf=nftables.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/env nft -f -
ExecReload=/usr/bin/env nft -f -
ExecStop=/usr/bin/env nft "${removal(name)}"
${rules.replace(/^ */gm, "StandardInputText=")}

[Install]
WantedBy=multi-user.target nftables.service`;
}
