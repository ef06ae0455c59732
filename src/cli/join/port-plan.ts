/**
 * Decides which ports a joining host fences for a group, and which of them it takes from its other groups. Pure.
 *
 * A port that a check or a person has named stays with its group. One that `join` has only assumed goes to whichever
 * group has a better claim.
 */
import type { Listener } from "../../agent/listening/owners.js";
import {
  at,
  type HostPorts,
  isForControl,
  isOfDatabase,
  isWeb,
  ownersAt,
  unfencedOf,
  WEB_PORTS,
} from "../../agent/listening/service-ports.js";
import { databasePorts, type GroupResources, type PortRange } from "../../config/host-config.js";
import {
  covers,
  formatRange,
  inOrder,
  namedPorts,
  overlaps,
  type Port,
  rangeOf,
} from "../../config/ports.js";

/** The host before it takes the group. */
export interface Scene extends HostPorts {
  readonly listeners: readonly Listener[];
  /** The ports that the cluster's checks use on this host, by group. */
  readonly checked: ReadonlyMap<string, readonly PortRange[]>;
}

/** What is known of the new group. */
export interface Wanted {
  readonly group: string;
  /** By its checks or a person, here or on another of its hosts. */
  readonly named: readonly PortRange[];
  /** What its other hosts have assumed. Null: none has said so. */
  readonly assumed: readonly PortRange[] | null;
  readonly open: readonly PortRange[];
  /** Of its managed database. */
  readonly databasePorts: readonly number[];
  /** Its managed units. */
  readonly units: readonly string[];
  /** The ports at which this host and another of the group are connected now. */
  readonly shared: readonly PortRange[];
}

export interface Move {
  readonly port: PortRange;
  readonly from: string;
  readonly to: string;
}

export interface PortPlan {
  readonly named: readonly PortRange[];
  readonly assumed: readonly PortRange[];
  readonly open: readonly PortRange[];
  /** The part of `open` that replication may use. */
  readonly replicating: readonly PortRange[];
  /** Named, but SSH's or Pointsman's. */
  readonly refused: readonly PortRange[];
  /** A fenced port is a database's, so the group's other hosts must pass. */
  readonly hasDatabase: boolean;
  /** Only a person knows whether these belong to the service. */
  readonly others: readonly Listener[];
}

/** The assumed ports that belong to another group. `wanted`: the new one, if it is fenced by ports. */
export function movesOf({ groups, listeners, checked }: Scene, wanted: Wanted | null): Move[] {
  const claims = new Map(checked);
  if (wanted !== null) claims.set(wanted.group, wanted.named);
  return groups.flatMap(({ group: from, ports: fence }) => {
    if (fence?.assumed === undefined) return [];
    const own = [...namedPorts(fence), ...(checked.get(from) ?? [])];
    const rivals = [...claims].filter(([group]) => group !== from);
    return fence.assumed.flatMap((port): Move[] => {
      const owners = [...ownersAt(listeners, [port])];
      const isRunBy = (ports: readonly PortRange[]): boolean =>
        owners.some((one) => ownersAt(listeners, ports).has(one));
      if (overlaps(own, port)) return [];
      const to =
        rivals.find(([, ports]) => overlaps(ports, port))?.[0] ??
        (isRunBy(own) ? undefined : rivals.find(([, ports]) => isRunBy(ports))?.[0]) ??
        (owners.length === 0 && wanted !== null && expects(wanted, port) ? wanted.group : undefined);
      return to === undefined ? [] : [{ port, from, to }];
    });
  });
}

/** Whether the group's service may come to listen there. The web's ports go together. */
function expects({ named, assumed }: Wanted, port: PortRange): boolean {
  return overlaps(
    assumed ?? (WEB_PORTS.some((one) => covers(named, one)) ? WEB_PORTS.map(rangeOf) : []),
    port,
  );
}

/** `scene`: after the moves. */
export function planPorts(scene: Scene, wanted: Wanted): PortPlan {
  const { groups, listeners } = scene;
  const managed = [...wanted.databasePorts, ...groups.flatMap(databasePorts)];
  const isControl = (port: Port): boolean => isForControl(scene, listeners, port);
  const isReplicating = (port: Port): boolean =>
    isOfDatabase(managed, listeners, port) || (!isWeb(port) && covers(wanted.shared, port));
  const refused = wanted.named.filter((one) => one.from === one.to && isControl(firstOf(one)));
  const named = wanted.named.filter((one) => !refused.includes(one) && !overlaps(wanted.open, one));

  const fences = groups.flatMap(({ ports }) => ports ?? []);
  const claimed = [
    ...fences.flatMap(({ ports }) => ports),
    ...[...scene.checked].flatMap(([group, ports]) => (group === wanted.group ? [] : ports)),
  ];
  const theirOpen = fences.flatMap(({ open = [] }) => open);
  const [own, foreign] = [ownersAt(listeners, named), ownersAt(listeners, claimed)];
  for (const unit of wanted.units) own.add(unit.includes(".") ? unit : `${unit}.service`);
  const isFree = (port: Port): boolean =>
    !covers([...named, ...claimed, ...wanted.open], port) &&
    !isControl(port) &&
    !at(listeners, port).some(
      ({ owner }) => foreign.has(owner) && (!own.has(owner) || covers(theirOpen, port)),
    );
  // A fence of ports also covers a virtual address, and another group's web server may not be running now.
  const isWebTaken =
    groups.some(({ addresses }) => addresses.length > 0) ||
    (WEB_PORTS.some((one) => covers(claimed, one)) && !WEB_PORTS.some((one) => covers(named, one)));
  const canAssume = (port: Port): boolean => isFree(port) && !isReplicating(port);
  const web = isWebTaken ? [] : WEB_PORTS.filter((one) => !covers(theirOpen, one));
  const first = [...web, ...(wanted.assumed ?? []).map(firstOf)].filter(canAssume);
  for (const owner of ownersAt(listeners, first.map(rangeOf))) own.add(owner);
  const assumed = [...first, ...listeners.filter((one) => own.has(one.owner) && canAssume(one))].map(rangeOf);

  const rest = listeners.filter((one) => isFree(one) && !covers(assumed, one));
  const replicating = rest.filter(isReplicating).map(rangeOf);
  const fence = { ports: [...named, ...assumed], allow: [], refuse: "drop" } as const;
  const joined: GroupResources = { ...NOTHING, group: wanted.group, ports: fence };
  // The agent cannot know that such a port is for a group without a fence of ports.
  const ofNeighbours = unfencedOf({ ...scene, groups: [...groups, joined] }, listeners, joined).filter(
    (one) => !isFree(one),
  );
  return {
    named: distinct(named),
    assumed: distinct(assumed),
    open: distinct([
      ...wanted.open.filter((one) => !fences.some(({ ports }) => overlaps(ports, one))),
      ...replicating,
      ...ofNeighbours.map(rangeOf),
    ]),
    replicating: distinct(replicating),
    refused: distinct(refused),
    hasDatabase: named.some((one) => isOfDatabase(managed, listeners, firstOf(one))),
    others: rest.filter((one) => !isReplicating(one)),
  };
}

const NOTHING = { addresses: [], routes: [], hooks: { drain: null, promote: null, demote: null } };

function firstOf({ protocol, from }: PortRange): Port {
  return { protocol, port: from };
}

export function distinct(ranges: readonly PortRange[]): PortRange[] {
  return inOrder([...new Map(ranges.map((one) => [formatRange(one), one])).values()]);
}
