/** Checks that this host can hold, probe and announce the addresses in the agent's file. */
import { isIPv6 } from "node:net";
import {
  type AddressFault,
  carrierFault,
  deniedToolFault,
  foreignFaults,
  interfaceFault,
  ipv6Fault,
  listedName,
  missingToolFault,
  prefixFaults,
  toolsOf,
  wrongToolFault,
} from "../../agent/host/checks.js";
import { hasNeighbours } from "../../agent/host/interface.js";
import { isNear } from "../../agent/host/neighbours.js";
import type { Tool } from "../../agent/host/tools.js";
import type { VirtualAddress } from "../../config/host-config.js";
import { messageOf } from "../../runtime/failure.js";
import { findingOf, type HostFinding, warning } from "./finding.js";

export async function checkAddresses(addresses: readonly VirtualAddress[]): Promise<HostFinding[]> {
  if (addresses.length === 0) return [];
  const devices = [...new Set(addresses.map((one) => one.interface))];
  const findings = await Promise.all([
    ...[...new Set(addresses.flatMap(toolsOf))].map(checkTool),
    ...devices.map((device) => checkInterface(device, addresses)),
  ]);
  if (findings.some(({ problem, isNeeded }) => problem !== null && isNeeded)) return findings;
  const ofAddress = ([{ address }, fault]: AddressFault): HostFinding =>
    findingOf(`address ${address}`, fault);
  return [
    ...findings,
    ...(await foreignFaults(addresses)).map(ofAddress),
    ...(await checkNetworks(addresses.filter((one) => hasNeighbours(one.interface)))),
    ...(await prefixFaults(addresses)).map(ofAddress),
  ];
}

async function checkTool(tool: Tool): Promise<HostFinding> {
  const what = `program ${tool}`;
  const isNeeded = tool !== "ping";
  try {
    const fault =
      (await missingToolFault(tool)) ?? (await deniedToolFault(tool)) ?? (await wrongToolFault(tool));
    return findingOf(what, fault, isNeeded);
  } catch (thrown) {
    return { what, problem: messageOf(thrown), isNeeded };
  }
}

async function checkInterface(device: string, addresses: readonly VirtualAddress[]): Promise<HostFinding> {
  const what = `interface ${device}`;
  const name = await listedName(device);
  const needsIpv6 = addresses.some((one) => one.interface === device && isIPv6(one.address));
  const fault = interfaceFault(name) ?? (needsIpv6 ? ipv6Fault(name) : null);
  const carrier = carrierFault(name);
  // An address that is reached by a route needs no carrier.
  return fault === null && carrier !== null ? findingOf(what, carrier, false) : findingOf(what, fault);
}

async function checkNetworks(asked: readonly VirtualAddress[]): Promise<HostFinding[]> {
  const near = await Promise.all(asked.map(isNear));
  return asked
    .filter((_, at) => !near[at])
    .map(({ address, interface: device }) =>
      warning(
        `address ${address}`,
        `this host has no address of its own in that network on ${device}. So it cannot tell a host that has the address from a network that answers for it (proxy ARP, ARP suppression), and does not take the address in either case`,
      ),
    );
}
