/**
 * Chooses the addresses at which a server listens. Whoever could not connect before the setup stays out.
 *
 * The setup never writes a wildcard. It names the site's own address and the virtual one in the server's own list,
 * which holds without a firewall and without the agent. Where even that would let strangers in, it refuses.
 */
import { isIPv6 } from "node:net";
import { dirname } from "node:path";
import { shellWord } from "../../../io/exec/shell-word.js";
import { exists } from "../../../io/files.js";
import { isLoopback } from "../../../io/tls/warnings.js";
import { listed } from "../differences.js";
import { addressOf } from "../hosts.js";
import {
  type Entry,
  hostNetworks,
  isWildcard,
  isWithin,
  type ListSyntax,
  listensAt,
  names,
  nonlocalBindFor,
  nonlocalBindLine,
  ownAddressesOf,
  readList,
  resolved,
  virtualAddresses,
} from "../listening.js";
import { withInput } from "./lines.js";
import { SetupError, type Task } from "./product.js";

const PRIVATE_NETWORKS =
  "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 169.254.0.0/16 fc00::/7 fe80::/10";

/** A rule or account that admits other hosts than the database's own. */
export interface OutsideLogin {
  readonly name: string;
  readonly needsPassword: boolean;
}

/**
 * A server that has the data keeps its list, and `outsiders` says whom a further network would let in. An empty one is
 * about to get the data, so it may listen no more widely than `primary`, the list at the serving site.
 */
export type Standing = { outsiders(): Promise<readonly OutsideLogin[]> } | { readonly primary: string };

export interface Listening {
  /** The list that the server needs; the given text if that will do. */
  readonly value: string;
  /** Commands that let the host bind those addresses. They come before any other. */
  readonly lines: readonly string[];
}

/** `text`: the server's present list. Throws `SetupError`. */
export async function planListening(
  task: Task,
  syntax: ListSyntax,
  text: string,
  standing: Standing,
): Promise<Listening> {
  const { host } = addressOf(task, task.place.site);
  const present = await readList(syntax, text);
  const own = await ownAddressesOf(host);
  const fixed = [...own, ...(await Promise.all(task.records.map(ownAddressesOf))).flat()];
  const needed = [...new Set([...fixed, ...virtualAddresses(task.place)])];
  const primary = "primary" in standing ? await readList(syntax, standing.primary) : null;
  const kept =
    primary === null ? present : await noWiderThan(primary, present, own.length === 0 ? null : needed, task);
  if (own.length === 0 && kept.every(({ addresses }) => addresses.every(isLoopback)))
    throw new SetupError(
      `${host} is not an address of this host: name the one to which it leads in ${task.instance.name}'s \`${syntax.setting}\``,
    );
  // Local clients have relied on a wildcard too.
  const local = present.some((one) => !kept.includes(one) && one.addresses.some(isWildcard))
    ? ["127.0.0.1"]
    : [];
  const added = [...new Set([...local, ...needed])].filter((address) => !listensAt(kept, address));
  if ("outsiders" in standing) await refuseOutsiders(task, syntax, kept, added, standing.outsiders);
  else refusePublic(task, syntax, primary ?? [], added);
  const list = [...kept, ...added.map((address) => ({ written: address, addresses: [address] }))];
  const isSame = added.length === 0 && kept.length === present.length;
  return {
    value: isSame ? text : list.map(({ written }) => written).join(syntax.separator),
    lines: await bindingLines(
      task,
      list,
      added.filter((address) => fixed.includes(address)),
    ),
  };
}

/** `needed`: null if the host's own address is unknown, so that any named one may be it. */
async function noWiderThan(
  primary: readonly Entry[],
  present: readonly Entry[],
  needed: readonly string[] | null,
  task: Task,
): Promise<Entry[]> {
  const usual = [...(await resolved(addressOf(task, task.serving).host)), ...virtualAddresses(task.place)];
  const isAmong = (all: readonly string[], address: string): boolean =>
    isLoopback(address) || all.some((one) => isWithin(address, one));
  // Nothing tells which address here corresponds to a further one of the primary, so the operator's choice stands.
  const hasFurther = primary.some(({ addresses }) => addresses.some((one) => !isAmong(usual, one)));
  const mayStay = (address: string): boolean =>
    isWildcard(address) ? names(primary, address) : hasFurther || needed === null || isAmong(needed, address);
  return present.filter(({ addresses }) => addresses.every(mayStay));
}

/** The operator has asked for clients at the virtual address, so a password is enough there. */
async function refuseOutsiders(
  { instance, place }: Task,
  { setting }: ListSyntax,
  present: readonly Entry[],
  added: readonly string[],
  outsiders: () => Promise<readonly OutsideLogin[]>,
): Promise<void> {
  const reached = hostNetworks().filter(({ address }) => listensAt(present, address));
  const further = added.filter((address) => !reached.some(({ network }) => isWithin(address, network)));
  if (further.length === 0) return;
  const isOnlyVirtual = further.every((address) => virtualAddresses(place).includes(address));
  const admitted = (await outsiders()).filter(({ needsPassword }) => !(isOnlyVirtual && needsPassword));
  if (admitted.length === 0) return;
  throw new SetupError(
    `${instance.name} must also listen at ${further.join(" and ")}. That would admit hosts that cannot connect now, through ${listed(admitted.map(({ name }) => name))}`,
    `${isOnlyVirtual ? "Require a password for that" : "Limit that to the hosts that need it"}. Or, if you want those clients, add the address to \`${setting}\` yourself`,
  );
}

function refusePublic(
  { instance, serving }: Task,
  { setting }: ListSyntax,
  primary: readonly Entry[],
  added: readonly string[],
): void {
  const isPublic = (address: string): boolean =>
    !isLoopback(address) && !PRIVATE_NETWORKS.split(" ").some((network) => isWithin(address, network));
  const address = added.find(isPublic);
  if (address === undefined || primary.some(({ addresses }) => addresses.some(isPublic))) return;
  throw new SetupError(
    `${instance.name} at site ${serving} listens only at private addresses, but this one would have to listen at ${address}: give this site a private address, or add that one to \`${setting}\` yourself`,
  );
}

/**
 * Commands that let a server start with that list. An address cannot be bound before the host has it.
 * `added`: the host's own addresses that are new in the list. Throws `SetupError`.
 */
async function bindingLines(
  { instance: { name, unit }, place }: Task,
  list: readonly Entry[],
  added: readonly string[],
): Promise<string[]> {
  const virtual = virtualAddresses(place).filter((address) => names(list, address));
  const lines: string[] = [];
  for (const address of virtual) {
    const setting = await nonlocalBindFor(address);
    if (setting.isOn && (await exists(setting.stored))) continue;
    if (setting.isWritable) lines.push(`mkdir -p ${dirname(setting.stored)}`, nonlocalBindLine(setting));
    else if (!setting.isOn)
      throw new SetupError(
        `${name} must listen at ${address} while another site has it, which needs ${setting.name} = 1. That is read-only here: set it in this container's configuration`,
      );
  }
  const file = `/etc/systemd/system/${unit}.service.d/network-online.conf`;
  const mayBeLate = added.some((one) => !virtual.some((address) => isIPv6(address) === isIPv6(one)));
  if (unit === null || !mayBeLate || (await exists(file))) return lines;
  const text = ["[Unit]", "Wants=network-online.target", "After=network-online.target"];
  return [
    ...lines,
    `mkdir -p ${shellWord(dirname(file))}`,
    ...withInput(`cat > ${shellWord(file)}`, text),
    "systemctl daemon-reload",
  ];
}
