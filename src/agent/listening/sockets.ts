/**
 * What the kernel would do with a client's connection: which sockets listen, and which packets may be redirected.
 *
 * It asks `ss`, because /proc/net hides whether an IPv6 wildcard also takes IPv4, and lists every connection.
 */
import { readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { plain } from "../host/neighbours.js";
import { toolFailed, tryTool } from "../host/tools.js";

export interface Port {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
}

/** A port at one address. */
export interface Destination extends Port {
  readonly address: string;
}

/** Its `address` may be a wildcard: `0.0.0.0`, `::` for IPv6 alone, or `*` for both. */
export interface BoundSocket extends Destination {
  /** The name of its process, or else of its unit. Absent: not asked for, or not visible to this process. */
  readonly program?: string;
}

export function keyOf({ protocol, address, port }: Destination): string {
  return `${protocol} ${address} ${port}`;
}

/** Null: `ss` does not work. `withPrograms` makes it search every process. Rejects if it is too slow. */
export async function boundSockets(withPrograms = false): Promise<BoundSocket[] | null> {
  const listing = await outputOf("ss", [withPrograms ? "-lntuep" : "-lntu"]);
  return listing === null ? null : readSockets(listing);
}

export function readSockets(listing: string): BoundSocket[] {
  return listing.split("\n").flatMap((line) => {
    const [protocol, , , , local = ""] = line.split(/\s+/);
    const [, host, port] = /^(.+):(\d+)$/.exec(local) ?? [];
    if (host === undefined || (protocol !== "tcp" && protocol !== "udp")) return [];
    // An old `ss` writes no brackets, and does not say whether its `::` also takes IPv4.
    const address = host === "::" ? "*" : host.replace(/[[\]]|%.*/g, "").replace(/^::ffff:(?=.*\.)/, "");
    // Without CAP_SYS_PTRACE, as in the agent's unit, other processes' sockets show only their control group.
    const program =
      /users:\(\("([^"]+)"/.exec(line)?.[1] ??
      /cgroup:\S*\/(\S+\.(?:service|socket))(?:\s|$)/.exec(line)?.[1];
    return { protocol, port: Number(port), address, ...(program !== undefined && { program }) };
  });
}

export function socketsAt({ protocol, port }: Port, sockets: readonly BoundSocket[]): BoundSocket[] {
  return sockets.filter((one) => one.port === port && one.protocol === protocol);
}

/** Whether the port has sockets, but none would get the connections to that address if the host had it. */
export function isMissed(to: Destination, sockets: readonly BoundSocket[]): boolean {
  const accepting = ["*", isIPv6(to.address) ? "::" : "0.0.0.0", to.address].map(plain);
  const own = socketsAt(to, sockets);
  return own.length > 0 && !own.some(({ address }) => accepting.includes(plain(address)));
}

/** Returns a test of whether NAT or IPVS may send a destination's packets elsewhere. Rejects if `nft` is too slow. */
export async function readRedirections(): Promise<(to: Destination) => boolean> {
  const read = (name: string): Promise<string> => readFile(`/proc/net/${name}`, "utf8").catch(() => "");
  const ruleset = await outputOf("nft", ["--terse", "list", "ruleset"]);
  const legacyTables = (await read("ip_tables_names")) + (await read("ip6_tables_names"));
  if (ruleset === null || /^nat$/m.test(legacyTables)) return () => true;
  const virtualServices = await read("ip_vs");
  return (to) => {
    const hexPort = to.port.toString(16).padStart(4, "0");
    const service = new RegExp(`^(FWM |${to.protocol} +\\S+:${hexPort} )`, "im");
    return service.test(virtualServices) || mayRedirect(ruleset, to);
  };
}

const REDIRECTING = /^.*(?:\sdnat\b.* to |\sredirect(?: to |$)|\stproxy |"(?:DNAT|REDIRECT|TPROXY)").*$/gm;

/** A rule is ruled out only if it names another single address or port. */
export function mayRedirect(ruleset: string, { address, port }: Destination): boolean {
  return (ruleset.match(REDIRECTING) ?? []).some((rule) => {
    const ruleAddress = /\bdaddr ([\da-f]+[.:][\da-f.:]+) /.exec(rule)?.[1] ?? address;
    const rulePort = /\bdport (\d+) /.exec(rule)?.[1] ?? port;
    return plain(ruleAddress) === plain(address) && Number(rulePort) === port;
  });
}

/** Null unless the output is complete. A timeout rejects, so that a busy moment changes no finding. */
async function outputOf(tool: "ss" | "nft", args: readonly string[]): Promise<string | null> {
  const { exitCode, timedOut, outputCut, stdout } = await tryTool(tool, args);
  if (timedOut) throw toolFailed([tool, ...args], `${tool} did not end in time`);
  return exitCode === 0 && !outputCut ? stdout : null;
}
