/**
 * Which checks (checks.ts) an agent's file calls for, and what their faults mean for each group. What several groups
 * share is checked once.
 */
import { constants } from "node:fs";
import { access } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { dirname } from "node:path";
import {
  type GroupResources,
  ownAddresses,
  type RouteAnnouncement,
  type VirtualAddress,
} from "../../config/host-config.js";
import type { AgentGroupReply } from "../../core/model/agents/agent.js";
import type { HostFault } from "../../core/model/status/readiness.js";
import { placesOf } from "../../io/exec/search-path.js";
import { AddressFaults } from "./addresses/address-faults.js";
import { readInterfaces } from "./addresses/interface.js";
import {
  type AddressFault,
  birdProtocol,
  birdSessionFault,
  carrierFault,
  deniedToolFault,
  directoryFault,
  hookFault,
  interfaceFault,
  ipv6Fault,
  keepalivedFault,
  listedName,
  missingNftFault,
  missingToolFault,
  oldToolFault,
  prefixFaults,
  socketFault,
  toolsOf,
  unexpectedOwnerFaults,
  writeFault,
  wrongToolFault,
} from "./checks.js";
import { type UnitNeeds, unitFaults } from "./systemd/database-units.js";
import type { HostedServices } from "./systemd/services.js";

export interface GroupFault extends HostFault {
  readonly group: string;
}

export interface Check {
  /** What is checked, such as "interface eth1". */
  readonly what: string;
  /** The groups that need it. */
  readonly groups: readonly GroupResources[];
  /** It writes as a takeover does, so a takeover would hang when it does. */
  readonly isWrite?: true;
  /** Rejects when inconclusive; its previous result then remains valid. */
  run(): Promise<GroupFault[]>;
}

/** What the agent last heard of who holds the groups. */
export interface Holders {
  entryOf(group: string): AgentGroupReply | undefined;
  /** Whether another site holds the group; null: no site does, or nothing was heard. */
  isElsewhere(group: string): boolean | null;
  /** The hardware addresses of the hosts that hold groups at other sites; null: not known. */
  readonly hardware: readonly string[] | null;
}

/** Number of addresses checked by one request to `ip`. */
const BATCH = 64;
/** Interval between searches for an unlisted interface under its other names; each starts a process. Unit: ms. */
const OTHER_NAMES_MS = 20_000;

/** Interfaces, tools and the data directory. */
export function hostChecks(groups: readonly GroupResources[], dataDir: string): Check[] {
  const devices = usersOf(groups, ({ addresses }) => addresses.map((one) => one.interface));
  const tools = usersOf(groups, (group) => ownAddresses(group).flatMap(toolsOf));
  return [
    ...devices.map(([device, users]) => interfaceCheck(device, users)),
    ...tools.map(([tool, users]) => programCheck(tool, users, () => missingToolFault(tool))),
    programCheck("nft", groups, missingNftFault),
    check(`directory ${dataDir}`, groups, () => directoryFault(dataDir)),
  ];
}

/** Trial writes beside the files that a takeover writes. */
export function writeChecks(groups: readonly GroupResources[], epochFile: string): Check[] {
  if (groups.length === 0) return [];
  const dataDir = dirname(epochFile);
  const data = check(`directory ${dataDir}`, groups, async () => {
    const fault = await writeFault("hands_data_unwritable", epochFile);
    // `hostChecks` reports the rest, and notices its repair sooner.
    return fault !== null && (await directoryFault(dataDir)) === null ? fault : null;
  });
  const leases = usersOf(groups, ({ keepalived }) => (keepalived === undefined ? [] : [keepalived])).map(
    ([file, users]) => check("Keepalived's file", users, () => keepalivedFault(file)),
  );
  return [data, ...leases].map((one) => ({ ...one, isWrite: true }));
}

/** Searching PATH costs more than all other quick checks together, so it is done only when the file has gone. */
function programCheck(
  program: string,
  groups: readonly GroupResources[],
  look: () => Promise<HostFault | null>,
): Check {
  const mayRun = (file: string): Promise<boolean> =>
    access(file, constants.X_OK).then(
      () => true,
      () => false,
    );
  let found: string | undefined;
  return check(`program ${program}`, groups, async () => {
    if (found !== undefined && (await mayRun(found))) return null;
    const fault = await look();
    const places = fault === null ? placesOf(program) : [];
    found = places[(await Promise.all(places.map(mayRun))).indexOf(true)];
    return fault;
  });
}

/** Only a missing `promote` keeps this host from taking over. */
export function hookChecks(groups: readonly GroupResources[]): Check[] {
  return (["promote", "drain", "demote"] as const).flatMap((name) =>
    usersOf(groups, ({ hooks }) => hooks[name]?.command.slice(0, 1) ?? []).map(([program, users]) =>
      check(
        `hook ${name}`,
        users,
        () => hookFault(program),
        () => name === "promote",
      ),
    ),
  );
}

export function serviceChecks(
  groups: readonly GroupResources[],
  hosted?: ReadonlyMap<string, HostedServices>,
): Check[] {
  return groups.flatMap((resources) => {
    const { group } = resources;
    const services = hosted?.get(group);
    if (services === undefined) return [];
    const run = async (): Promise<GroupFault[]> =>
      [...(await services.faults()), ...(await services.cautions())].map((fault) => ({ ...fault, group }));
    return [{ what: "the services", groups: [resources], run }];
  });
}

export interface CheckedDatabase {
  readonly database: UnitNeeds;
  faults(isSynchronous: boolean | null): Promise<readonly HostFault[]>;
}

export function databaseChecks(
  groups: readonly GroupResources[],
  holders: Holders,
  databases?: ReadonlyMap<string, CheckedDatabase>,
): Check[] {
  return groups.flatMap((resources) => {
    const { group } = resources;
    const hosted = databases?.get(group);
    if (hosted === undefined) return [];
    return [
      () => hosted.faults(holders.entryOf(group)?.data?.isSynchronous ?? null),
      // systemd sets this variable, and an agent that it did not start has no sandbox.
      async () => (process.env["INVOCATION_ID"] ? unitFaults(resources, hosted.database) : []),
    ].map((look) => ({
      what: "the database",
      groups: [resources],
      run: async () => (await look()).map((fault) => ({ ...fault, group })),
    }));
  });
}

export function routeChecks(groups: readonly GroupResources[]): Check[] {
  return groups.flatMap((group) =>
    group.routes.map((route) => {
      const what = route.kind === "bird" ? `protocol ${route.protocol} at` : "socket";
      return check(`${what} ${route.socket}`, [group], () => routeFault(route), isWithoutPromote);
    }),
  );
}

/** Runs the programs: each needs a privilege, and some lack options in other implementations or versions. */
export function toolChecks(groups: readonly GroupResources[]): Check[] {
  return usersOf(groups, (group) => ownAddresses(group).flatMap(toolsOf)).map(([tool, users]) =>
    check(`program ${tool}`, users, async () => {
      if ((await missingToolFault(tool)) !== null) return null;
      return (
        (await deniedToolFault(tool)) ??
        (tool === "ip" || tool === "arping" ? wrongToolFault(tool) : oldToolFault(tool))
      );
    }),
  );
}

/** Each check covers a batch of addresses. */
export function addressChecks(groups: readonly GroupResources[], holders: Holders): Check[] {
  const all = groups.flatMap((group) => ownAddresses(group).map((one) => [one, group] as const));
  const virtual = groups.flatMap(({ addresses }) => addresses);
  return Array.from({ length: Math.ceil(all.length / BATCH) }, (_, at) =>
    addressCheck(new Map(all.slice(at * BATCH, (at + 1) * BATCH)), virtual, holders),
  );
}

function addressCheck(
  batch: ReadonlyMap<VirtualAddress, GroupResources>,
  virtual: readonly VirtualAddress[],
  holders: Holders,
): Check {
  const addresses = [...batch.keys()];
  const faults = new AddressFaults(batch, virtual);
  const isElsewhere = (one: VirtualAddress): boolean | null =>
    holders.isElsewhere(batch.get(one)?.group ?? "");
  let unexpected: AddressFault[] = [];
  const run = async (): Promise<GroupFault[]> => {
    const { foreign, configured } = await faults.find((group) => holders.entryOf(group));
    const local = [...foreign, ...(await prefixFaults(addresses))];
    const { hardware } = holders;
    if (hardware !== null) {
      const asked = addresses.filter(
        (one) => isElsewhere(one) === true && !local.some(([own]) => own === one),
      );
      const found = await unexpectedOwnerFaults(asked, hardware);
      // If a group has moved meanwhile, its new holder may have answered.
      if (holders.hardware === hardware) unexpected = found;
    } else if (unexpected.length > 0) {
      // No new host can be classified as unexpected, but a repair has to be noticed.
      const known = unexpected;
      const found = await unexpectedOwnerFaults(
        known.map(([one]) => one),
        [],
      );
      unexpected = known.filter(([one, { message }]) =>
        found.some(([other, fault]) => other === one && fault.message === message),
      );
    }
    unexpected = unexpected.filter(([one]) => isElsewhere(one) !== false);
    return [...local, ...unexpected, ...configured].flatMap(([one, fault]) => {
      const group = batch.get(one);
      return group === undefined
        ? []
        : [faultOf(group, `address ${one.address}`, fault, isWithoutPromote(group))];
    });
  };
  return { what: "the addresses", groups: [...new Set(batch.values())], run };
}

function interfaceCheck(device: string, groups: readonly GroupResources[]): Check {
  const what = `interface ${device}`;
  let name: string | null = device;
  let askedAt = Number.NEGATIVE_INFINITY;
  const run = async (): Promise<GroupFault[]> => {
    const isListed = readInterfaces();
    if (isListed(device)) name = device;
    else if (name === null ? performance.now() > askedAt + OTHER_NAMES_MS : !isListed(name)) {
      askedAt = performance.now();
      name = await listedName(device);
    }
    const [unusable, carrier, ipv6] = [interfaceFault(name), carrierFault(name), ipv6Fault(name)];
    if (unusable === null && carrier === null && ipv6 === null) return [];
    return groups.flatMap((group) => {
      const mayBlock = isWithoutPromote(group);
      if (unusable !== null) return [faultOf(group, what, unusable, mayBlock)];
      const needsIpv6 = group.addresses.some((one) => one.interface === device && isIPv6(one.address));
      return [
        // Traffic for a routed address may come in on another interface.
        ...(carrier === null ? [] : [faultOf(group, what, carrier, mayBlock && group.routes.length === 0)]),
        ...(ipv6 === null || !needsIpv6 ? [] : [faultOf(group, what, ipv6, mayBlock)]),
      ];
    });
  };
  return { what, groups, run };
}

async function routeFault(route: RouteAnnouncement): Promise<HostFault | null> {
  if (route.kind !== "bird") return socketFault(route);
  const found = await birdProtocol(route.socket, route.protocol).catch(() => socketFault(route));
  return typeof found === "string" ? birdSessionFault(route.socket) : found;
}

/** A promote hook runs before the address is added, and may create the interface or start the routing daemon. */
function isWithoutPromote({ hooks }: GroupResources): boolean {
  return hooks.promote === null;
}

function check(
  what: string,
  groups: readonly GroupResources[],
  look: () => Promise<HostFault | null>,
  mayBlock: (group: GroupResources) => boolean = () => true,
): Check {
  const run = async (): Promise<GroupFault[]> => {
    const fault = await look();
    return fault === null ? [] : groups.map((group) => faultOf(group, what, fault, mayBlock(group)));
  };
  return { what, groups, run };
}

function faultOf({ group }: GroupResources, what: string, fault: HostFault, mayBlock: boolean): GroupFault {
  return { group, code: fault.code, message: `${what}: ${fault.message}`, blocks: fault.blocks && mayBlock };
}

/** Each thing that a group uses, with all groups that use it. */
function usersOf<T>(
  groups: readonly GroupResources[],
  uses: (group: GroupResources) => readonly T[],
): [T, GroupResources[]][] {
  const users = new Map<T, GroupResources[]>();
  for (const group of groups) {
    for (const thing of new Set(uses(group))) {
      const list = users.get(thing) ?? [];
      list.push(group);
      users.set(thing, list);
    }
  }
  return [...users];
}
