/** The `ports` in a joining host's file: looks at what listens, asks what only a person knows, and says what it did. */
import { isIPv6 } from "node:net";
import type { Document } from "yaml";
import { canReset } from "../../agent/host/nftables/gate-features.js";
import { publicSockets } from "../../agent/host/public-sockets.js";
import { outputOf } from "../../agent/host/tools.js";
import { findOwners, type Listener } from "../../agent/listening/owners.js";
import type { HostPorts } from "../../agent/listening/service-ports.js";
import { parseAgentConfig } from "../../config/agent-file.js";
import type { PortRange } from "../../config/host-config.js";
import {
  covers,
  formatRange,
  formatRanges,
  namedPorts,
  overlaps,
  rangeOf,
  rangesIn,
} from "../../config/ports.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { messageOf } from "../../runtime/failure.js";
import { type Cli, printable } from "../../text/terminal.js";
import { type Prompter, refuse } from "../setup/prompt.js";
import { ownHosts } from "./addresses.js";
import { notReady } from "./codes.js";
import type { AgentOffer, Guarded } from "./messages.js";
import { distinct, type Move, movesOf, planPorts, type Scene, type Wanted } from "./port-plan.js";

interface Setting {
  /** The agent's file, which is edited in place. */
  readonly yaml: Document;
  readonly file: string;
  readonly offer: AgentOffer;
  /** What `ports.allow` needs for the witnesses. */
  readonly sources: readonly string[];
  readonly despiteChecks: boolean;
  readonly prompter: Prompter;
  readonly cli: Cli;
}

/** Its methods throw `CliError`. */
export class PortFencer {
  readonly #setting: Setting;
  #listeners: Promise<Listener[]> | undefined;

  constructor(setting: Setting) {
    this.#setting = setting;
  }

  /** The section `ports` of a new group. Undefined: it has none. `units`: its managed ones. */
  async sectionFor(guarded: Guarded, units: readonly string[]): Promise<object | undefined> {
    const { group, byPorts } = guarded;
    const { tcp } = guarded.managed ?? guarded;
    if (byPorts === undefined && tcp.length === 0) return undefined;
    const { offer, sources, file } = this.#setting;
    const peers = await otherAddresses(byPorts?.peers ?? []);
    const wanted = await this.#wanted(guarded, units, peers);
    const moves = movesOf(await this.#scene(), wanted).filter(({ to }) => to === group);
    this.#move(moves, true);
    const scene = await this.#scene();
    const taken = moves.map(({ port }) => port);
    const plan = planPorts(scene, { ...wanted, assumed: [...(wanted.assumed ?? []), ...taken] });
    const chosen = await this.#ask(group, plan.others);
    const left = plan.others.filter((one) => !covers(chosen ?? [], one));
    const named = distinct([...plan.named, ...(chosen ?? [])]);
    const open = distinct([...plan.open, ...(chosen === null ? [] : left.map(rangeOf))]);
    const fenced = [...named, ...plan.assumed];
    const mustAdmit = plan.hasDatabase || (await ownHosts(byPorts?.known?.allow ?? [])).length > 0;

    const say = (ports: readonly PortRange[], heading: string): void => {
      if (ports.length > 0) this.#note(tableOf(heading, ports, scene.listeners));
    };
    say(fenced, `These ports will answer the clients of ${group} only while site ${offer.site} is primary`);
    say(plan.refused, "These stay open, because SSH and Pointsman are never fenced");
    say(plan.replicating, "These stay open, because replication may use them");
    say(
      open.filter((one) => !overlaps(plan.replicating, one)),
      "These stay open at a standby too",
    );
    if (chosen === null)
      say(
        left.map(rangeOf),
        `These stay open, because there is no terminal to ask. If clients of ${group} use one, add it to groups.${group}.ports in ${file}, and reload the agent`,
      );
    if (mustAdmit)
      this.#note(
        peers.length > 0
          ? `So that replication is never blocked, ${peers.join(", ")} may always connect.`
          : `warning: add the hosts that replicate this database to groups.${group}.ports.allow in ${file}, and reload the agent`,
      );
    if (fenced.length === 0) return undefined;
    const numbers = (protocol: PortRange["protocol"]): PortRange[] =>
      named.filter((one) => one.protocol === protocol).map((one) => ({ ...one, protocol: "tcp" }));
    const lists = Object.entries({ tcp: numbers("tcp"), udp: numbers("udp"), assumed: plan.assumed, open });
    return {
      ...Object.fromEntries(
        lists.flatMap(([key, all]) => (all.length === 0 ? [] : [[key, this.#list(all)]])),
      ),
      allow: [...new Set([...sources, ...(mustAdmit ? peers : [])])],
      refuse: await this.#refusal(),
    };
  }

  /**
   * Call it last. Frees the assumed ports that groups without a fence of ports check here, and names the ones that the
   * invitation's group does not get. `isNew`: this host has just taken that group.
   */
  async settle(isNew: boolean): Promise<void> {
    if (this.#host().groups.every(({ ports }) => ports?.assumed === undefined)) return;
    const scene = await this.#scene();
    const hasPorts = (name: string): boolean =>
      scene.groups.some(({ group, ports }) => group === name && ports !== null);
    this.#move(
      movesOf(scene, null).filter(({ to }) => !hasPorts(to)),
      false,
    );
    const newest = this.#setting.offer.groups[0]?.group;
    for (const { group, ports } of isNew ? this.#host().groups : [])
      if (group !== newest && ports?.assumed !== undefined)
        this.#note(
          `Port ${formatRanges(ports.assumed)} stays with ${group}: at every address of this host, it answers only where ${group} is primary.`,
        );
  }

  async #wanted(guarded: Guarded, units: readonly string[], peers: readonly string[]): Promise<Wanted> {
    const { group, byPorts, managed } = guarded;
    const { tcp, udp } = managed ?? guarded;
    const { listeners, groups } = await this.#scene();
    const { known, servedAt } = byPorts ?? {};
    const named = rangesIn([...tcp.map(String), ...udp.map((port) => `${port}/udp`)]);
    const isRunning = named.length === 0 || listeners.some((one) => covers(named, one));
    if (!isRunning && known === undefined && servedAt !== undefined && !this.#setting.despiteChecks)
      throw notReady(
        `nothing listens on port ${formatRanges(named)} here, so the service's other ports are unknown. Start the service, or let the host of site ${servedAt} join first, or name all ports with \`invite agent --ports\``,
      );
    const held = groups.flatMap(({ ports }) => (ports === null ? [] : namedPorts(ports)));
    const copied = rangesIn(known?.named).filter((one) => !overlaps(held, one));
    const fenced = [...named, ...copied];
    return {
      group,
      named: fenced,
      assumed: known === undefined ? null : rangesIn(known.assumed),
      open: [...rangesIn(byPorts?.open), ...rangesIn(known?.open).filter((one) => !overlaps(fenced, one))],
      databasePorts: Object.values(managed?.database?.hosts ?? {})
        .map((address) => splitHostPort(address))
        .flatMap((address) => (typeof address === "string" ? [] : (address.port ?? []))),
      units,
      shared: await portsSharedWith(peers),
    };
  }

  /** `isFencedAgain`: the new group's fence gets the ports, in the same change of the file. */
  #move(moves: readonly Move[], isFencedAgain: boolean): void {
    const { yaml, offer } = this.#setting;
    for (const { group, ports: fence } of this.#host().groups) {
      const due = moves.filter(({ from }) => from === group);
      if (fence === null || due.length === 0) continue;
      const path = ["groups", group, "ports"];
      const ports = due.map(({ port }) => port);
      const assumed = fence.assumed?.filter((one) => !overlaps(ports, one)) ?? [];
      if (assumed.length > 0) yaml.setIn([...path, "assumed"], this.#list(assumed));
      else yaml.deleteIn([...path, "assumed"]);
      if (!isFencedAgain) yaml.setIn([...path, "open"], this.#list([...(fence.open ?? []), ...ports]));
      // A group with a database or units may have had no others.
      if (ports.length === fence.ports.length) yaml.deleteIn(path);
      for (const to of new Set(due.map((one) => one.to))) {
        const result = !isFencedAgain
          ? `${to} has no fence of ports, so it is open at every site from now on`
          : offer.isObserved
            ? `It is open at every site until \`pointsman enable ${to}\`, and then only where ${to} is primary`
            : `From now on it answers only where ${to} is primary`;
        const its = formatRanges(due.flatMap((one) => (one.to === to ? one.port : [])));
        this.#note(`Port ${its} moves to ${to}, because ${group} had fenced it only by default. ${result}.`);
      }
    }
  }

  /** The ports that the operator wants fenced. Null: nobody could be asked. */
  async #ask(group: string, others: readonly Listener[]): Promise<PortRange[] | null> {
    if (others.length === 0) return [];
    if (!process.stdin.isTTY) return null;
    const offered = distinct(others.map(rangeOf));
    this.#note(tableOf("This host also listens on", offered, others));
    const parse = (text: string): PortRange[] => {
      if (text === "all" || text === "none") return text === "all" ? offered : [];
      return text
        .split(/[\s,]+/)
        .filter(Boolean)
        .map(
          (word) =>
            offered.find((one) => formatRange(one) === word) ??
            refuse(`Give all, none, or some of ${formatRanges(offered)}.`),
        );
    };
    const text = `Which of these ports do clients of ${group} use? A standby shuts those, and leaves the rest open.`;
    return this.#setting.prompter.ask({ flag: "the answer", text, parse }, "none");
  }

  /** The file as it is now. Until it has a group it is not valid, but its addresses count already. */
  #host(): HostPorts {
    const { yaml, file, offer } = this.#setting;
    const read = parseAgentConfig(String(yaml), file);
    if (read.kind === "accepted") return read.config;
    const witnesses = offer.witnesses.map(({ peers }) => ({ addresses: peers }));
    return { listen: String(yaml.get("listen")), witnesses, groups: [] };
  }

  async #scene(): Promise<Scene> {
    this.#listeners ??= publicSockets()
      .then(findOwners)
      .catch((thrown: unknown) => {
        throw notReady(`this host's ports cannot be listed (${messageOf(thrown)})`);
      });
    const checked = Object.entries(this.#setting.offer.checked ?? {});
    return {
      ...this.#host(),
      listeners: await this.#listeners,
      checked: new Map(checked.map(([group, ports]) => [group, rangesIn(ports)])),
    };
  }

  #list(ranges: readonly PortRange[]): unknown {
    const words = distinct(ranges).map(formatRange);
    return this.#setting.yaml.createNode(
      words.map((word) => Number(word) || word),
      { flow: true },
    );
  }

  /** A client that is refused tries again at once, whereas one whose packets are dropped waits for its timeout. */
  async #refusal(): Promise<"reset" | "drop"> {
    if (await canReset()) return "reset";
    this.#note(
      "warning: this host cannot reject connections, which needs nftables and Linux 5.9, so clients will hang while it is a standby",
    );
    return "drop";
  }

  #note(text: string): void {
    this.#setting.cli.note(printable(text.split("\n")).join("\n"));
  }
}

/** A row for each owner. */
function tableOf(heading: string, ports: readonly PortRange[], listeners: readonly Listener[]): string {
  const byOwner = new Map<string | null, PortRange[]>();
  for (const port of distinct(ports)) {
    const owner = listeners.find((one) => covers([port], one))?.owner ?? null;
    byOwner.set(owner, [...(byOwner.get(owner) ?? []), port]);
  }
  const rows = [...byOwner].map(
    ([owner, own]) => `  ${formatRanges(own)}${owner === null ? "" : ` (${owner})`}`,
  );
  return [`${heading}:`, ...rows].join("\n");
}

async function otherAddresses(hosts: readonly string[]): Promise<string[]> {
  const all = [...new Set((await Promise.all(hosts.map(addressesOf))).flat())];
  const own = await ownHosts(all);
  return all.filter((one) => !own.includes(one));
}

/** The ports at both ends of the TCP connections with these hosts. Any program may replicate, not only a database. */
async function portsSharedWith(peers: readonly string[]): Promise<PortRange[]> {
  if (peers.length === 0) return [];
  const filter = peers.map((peer) => `dst ${isIPv6(peer) ? `[${peer}]` : peer}`).join(" or ");
  const listing = await outputOf("ss", ["-Htn", "state", "established", filter]).catch(() => null);
  return rangesIn(listing?.match(/(?<=:)\d+(?=\s)/g) ?? []);
}
