/**
 * Tells a rebooted machine from a clone of it (docs/internals/protocol.md, M1).
 *
 * One match is enough to inherit an agent's name, so nothing is listed that a clone shares with its original: files,
 * private bridges such as docker0, tunnels, virtual addresses, or the hardware around a container.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { MACHINE_IDS_MAX } from "../core/model/agents/agent-faults.js";

type Interfaces = ReturnType<typeof networkInterfaces>;

/** Minimum interval between two readings. Addresses may arrive late in a boot, or change. Unit: ms. */
const READ_EVERY_MS = 5000;
/** What firmware reports if its maker has not set a UUID. */
const UNSET_UUID = /^(?:[0-]*|[f-]*|03000200-0400-0500-0006-000700080009)$/i;
const LINK_LOCAL = /^(?:169\.254\.|fe80:)/i;
const NO_MAC = "00:00:00:00:00:00";

/** Returns a function that gives `AgentReport.machineIds`, and is cheap enough to call for every report. */
export function watchMachineIds(virtual: readonly string[]): () => readonly string[] {
  let ids: readonly string[] = [];
  let readAt = Number.NEGATIVE_INFINITY;
  return () => {
    if (ids.length > 0 && performance.now() < readAt + READ_EVERY_MS) return ids;
    readAt = performance.now();
    try {
      ids = machineIds(virtual, networkInterfaces());
    } catch {
      // Listing the interfaces needs a socket, which a process that is out of descriptors cannot open.
    }
    return ids;
  };
}

/** The hardware's UUID, and the MAC address and first IP address of each interface that leads out of the machine. */
export function machineIds(virtual: readonly string[], interfaces: Interfaces, sys = "/sys"): string[] {
  const isOwn = ({ internal, address }: NetworkInterfaceInfo): boolean =>
    !internal && !LINK_LOCAL.test(address) && !virtual.includes(address);
  const all = Object.keys(interfaces)
    // A name with a colon is the label of a further address.
    .filter((name) => !name.includes(":"))
    .sort()
    .flatMap((name) => {
      const own = interfaces[name]?.filter(isOwn) ?? [];
      const first = own.find(({ family }) => family === "IPv4") ?? own[0];
      return first === undefined
        ? []
        : [{ ...first, uplink: uplinkOf(`${sys}/class/net/${name}`, first.mac) }];
    });
  const uplinks = all.filter(({ uplink }) => uplink !== null);
  const uuid = all.some(({ uplink }) => uplink === "device") ? read(`${sys}/class/dmi/id/product_uuid`) : "";
  const ids = (uplinks.length > 0 ? uplinks : all).flatMap(({ address, mac }) => [
    `ip ${address}`,
    ...(mac === NO_MAC ? [] : [`mac ${mac}`]),
  ]);
  const hardware = UNSET_UUID.test(uuid) ? [] : [`hardware ${digestOf(uuid)}`];
  return [...[...new Set(ids)].slice(0, MACHINE_IDS_MAX - 1), ...hardware];
}

/** `device`: a network card is below the interface. `peer`: it is a container's link to its host. Null: neither. */
function uplinkOf(folder: string, mac: string): "device" | "peer" | null {
  // The folder describes another namespace's interface if /sys was not mounted again for this one.
  if (mac === NO_MAC || read(`${folder}/address`) !== mac) return null;
  if (hasDevice(folder)) return "device";
  return read(`${folder}/iflink`) === read(`${folder}/ifindex`) ? null : "peer";
}

/** Also looks through bridges, bonds and VLANs. */
function hasDevice(folder: string): boolean {
  if (existsSync(`${folder}/device`)) return true;
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.some((name) => name.startsWith("lower_") && hasDevice(`${folder}/${name}`));
}

/** Only root may read the UUID, and the log is in every backup. */
function digestOf(uuid: string): string {
  return createHash("sha256").update(uuid.toLowerCase()).digest("hex").slice(0, 16);
}

/** Empty if the file is missing or unreadable. */
function read(path: string): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    return "";
  }
}
