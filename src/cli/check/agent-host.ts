/** The host checks of `pointsman agent check`: can it hold the resources in the agent's file? */
import { constants } from "node:fs";
import { access, readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { basename, dirname } from "node:path";
import { epochPath } from "../../agent/epoch-file.js";
import { foreignFaults } from "../../agent/host/addresses/address-faults.js";
import { hasNeighbours } from "../../agent/host/addresses/interface.js";
import { isNear } from "../../agent/host/addresses/neighbours.js";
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
  missingToolFault,
  oldToolFault,
  prefixFaults,
  socketFault,
  toolsOf,
  writeFault,
  wrongToolFault,
} from "../../agent/host/checks.js";
import { firstLine } from "../../agent/host/host-error.js";
import { askNft, gateFeatures, tryRules, WITHOUT_FIB } from "../../agent/host/nftables/gate-features.js";
import { NftShell } from "../../agent/host/nftables/nft-shell.js";
import type { Tool } from "../../agent/host/tools.js";
import { shutPortFaults } from "../../agent/leave/shut-faults.js";
import { loadedShutPorts } from "../../agent/leave/shut-ports.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { type GroupResources, ownAddresses, type VirtualAddress } from "../../config/host-config.js";
import { messageOf } from "../../runtime/failure.js";
import { pathExists } from "../path-exists.js";
import { finding, findingOf, type HostFinding, warning } from "./finding.js";

const UNIT = "/sys/fs/cgroup/system.slice/pointsman-agent.service/cgroup.procs";

const WHAT = "nftables";

/** The time that docs/guides/services.md recommends for a watchdog. Unit: s. */
const WATCHDOG_S = 5;

export async function checkHost(config: AgentConfig): Promise<HostFinding[]> {
  const { groups, dataDir, watchdog } = config;
  const hooks = groups.flatMap((group) =>
    Object.values(group.hooks).flatMap((hook) => hook?.command[0] ?? []),
  );
  const findings = await Promise.all([
    ...(groups.length === 0 ? [] : [checkGate(groups), checkShutPorts(config)]),
    checkAddresses(groups.flatMap(ownAddresses)),
    checkDirectory(dataDir),
    checkLeftovers(),
    ...hooks.map(async (program) => findingOf(`hook ${program}`, await hookFault(program))),
    ...groups.map(checkRoutes),
    ...groups
      .flatMap(({ keepalived }) => keepalived ?? [])
      .map(async (file) => findingOf(`file ${file}`, await keepalivedFault(file))),
    watchdog === null ? [] : checkWatchdog(watchdog),
  ]);
  return findings.flat();
}

async function checkShutPorts(config: AgentConfig): Promise<HostFinding[]> {
  // `checkGate` reports an `nft` that cannot be used.
  const loaded = await loadedShutPorts(config).catch(() => []);
  return shutPortFaults(config, loaded, config.groups).map((fault) => findingOf("shut ports", fault));
}

async function checkWatchdog(device: string): Promise<HostFinding> {
  const what = `watchdog ${device}`;
  const missing =
    "this user cannot write to it: run as root, and load a driver, for example with `modprobe softdog`";
  const { problem, ...found } = await finding(what, () => canWrite(device, missing));
  if (problem !== null) return { problem, ...found };
  const name = basename(device) === "watchdog" ? "watchdog0" : basename(device);
  const seconds = Number(await readFile(`/sys/class/watchdog/${name}/timeout`, "utf8").catch(() => "0"));
  return warning(
    what,
    seconds <= WATCHDOG_S
      ? null
      : `it resets this host only after ${seconds} s, and another site may serve long before. Set ${WATCHDOG_S} s, for example with \`modprobe softdog soft_margin=${WATCHDOG_S}\``,
  );
}

async function canWrite(path: string, otherwise: string): Promise<void> {
  await access(path, constants.W_OK).catch(() => Promise.reject(new Error(otherwise)));
}

/** Checks the directory, or the one in which it will be created. */
async function checkDirectory(directory: string): Promise<HostFinding> {
  const place = (await pathExists(directory)) ? directory : dirname(directory);
  const file = place === directory ? epochPath(directory) : directory;
  const fault = (await directoryFault(place)) ?? (await writeFault("hands_data_unwritable", file));
  return findingOf(`directory ${directory}`, fault);
}

/**
 * Checks that this host can install the gate that the agent's file describes. The real rules are tried under another
 * name, in a transaction that removes them again, so a running agent is not disturbed.
 */
async function checkGate(groups: readonly GroupResources[]): Promise<HostFinding[]> {
  const shell = new NftShell();
  try {
    const features = await gateFeatures(shell);
    // A missing interface has no hook for announcements; another check reports that.
    const plain = { ...features, egress: false };
    const refusal = await tryRules(shell, groups, plain);
    if (refusal !== "") {
      const dropping = groups.map((group) => ({
        ...group,
        ports: group.ports && { ...group.ports, refuse: "drop" as const },
      }));
      const why =
        (await tryRules(shell, dropping, plain)) === ""
          ? "`refuse: reset` needs Linux 5.9; with `refuse: drop` it works"
          : "it refuses the rules of this file";
      return [{ what: WHAT, problem: `${why} (nft said: ${firstLine(refusal)})`, isNeeded: true }];
    }
    const lacks = [
      ...(features.egress
        ? []
        : [
            "announcements of an address may be sent for a moment after its lease has ended (Linux 5.16 prevents that, with an nft newer than 1.0.0)",
          ]),
      ...(features.time
        ? []
        : ["a host that wakes up from sleep may serve for a moment (Linux 5.4 prevents that)"]),
      ...(features.lacksFib ? [WITHOUT_FIB] : []),
    ];
    return [
      warning(WHAT, lacks.length === 0 ? null : `it works, but ${lacks.join("; ")}`),
      ...flowtables(await askNft(shell, "list flowtables")),
    ];
  } catch (thrown) {
    return [{ what: WHAT, problem: messageOf(thrown), isNeeded: true }];
  } finally {
    shell.close();
  }
}

function flowtables(listed: string): HostFinding[] {
  const names = [...listed.matchAll(/^\s*flowtable (\S+)/gm)].map(([, name]) => name);
  if (names.length === 0) return [];
  const problem =
    "connections that it forwards, such as those to published container ports, bypass the gate and stay open after the lease ends. Leave the ports of this service out of it";
  return [warning(`flowtable ${names.join(", ")}`, problem)];
}

/** Checks that this host can hold, probe and announce the addresses in the agent's file. */
async function checkAddresses(addresses: readonly VirtualAddress[]): Promise<HostFinding[]> {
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
    return fault === null
      ? findingOf(what, await oldToolFault(tool), false)
      : findingOf(what, fault, isNeeded);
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

/** Checks that the routing daemons accept commands, and that their routes are withdrawn if the agent dies. */
async function checkRoutes({
  routes,
  addresses,
}: Pick<GroupResources, "routes" | "addresses">): Promise<HostFinding[]> {
  const findings = await Promise.all(
    routes.map(async (route) => {
      const socket = findingOf(`socket ${route.socket}`, await socketFault(route));
      if (socket.problem !== null || route.kind !== "bird") return [socket];
      return [socket, await checkProtocol(route.socket, route.protocol, addresses.length > 0)];
    }),
  );
  return findings.flat();
}

/** Only a `direct` protocol withdraws its route along with the address when no agent is left to disable it. */
async function checkProtocol(socket: string, protocol: string, hasAddress: boolean): Promise<HostFinding> {
  const what = `BIRD's protocol ${protocol}`;
  const kind = await birdProtocol(socket, protocol).catch((thrown: unknown) => new Error(messageOf(thrown)));
  if (typeof kind !== "string") return { what, problem: kind.message, isNeeded: true };
  if (!hasAddress)
    return warning(
      what,
      "its group has no `addresses`, so the route stays when the agent dies: let the agent add the address",
    );
  if (kind === "Direct") return findingOf(what, await birdSessionFault(socket));
  const problem = `it is of kind ${kind}, so its route stays when the agent dies: use a protocol of kind \`direct\` on the address's interface`;
  return warning(what, problem);
}

/**
 * Finds services that a hook started directly. They belong to the agent's unit, so systemd stops them whenever the
 * agent restarts.
 * Also empty if the agent is not running, or not under that unit.
 */
async function checkLeftovers(): Promise<HostFinding[]> {
  const pids = (await read(UNIT)).split("\n").filter((pid) => pid !== "");
  const processes = await Promise.all(
    pids.map(async (pid) => {
      const parent = /^PPid:\s+(\d+)/m.exec(await read(`/proc/${pid}/status`))?.[1] ?? "";
      const command = (await read(`/proc/${pid}/cmdline`)).replaceAll("\0", " ").trim();
      return { parent, command };
    }),
  );
  return processes
    .filter(
      ({ parent, command }) => !pids.includes(parent) && command !== "" && !/\bpointsman\b/.test(command),
    )
    .map(({ command }) => {
      const problem =
        "a hook started it, and it ends at the next restart of the agent: let the hook use `systemctl start` or `systemd-run`";
      return warning(`process ${command.slice(0, 60)}`, problem);
    });
}

function read(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
