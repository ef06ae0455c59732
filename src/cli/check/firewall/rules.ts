/**
 * What ufw and firewalld have in common: a list of rules, of which the first that applies decides.
 *
 * We do not know every machine that needs a port. So a port counts as blocked only if no rule is meant for it: a
 * warning that the operator cannot get rid of would teach them to ignore the others.
 */
import { BlockList, isIP } from "node:net";
import { baseEnvironment, runCommand } from "../../../io/exec/run-command.js";
import { SLOW_TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../../io/limits/host.js";

/** A port of this host that other machines connect to. */
export interface Inbound {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  /** The end of a range, which is judged by its first port. */
  readonly lastPort?: number;
  /** The interface that has its address. Absent: unknown, or any. */
  readonly device?: string | undefined;
  /** Who connects, such as "the other agents". */
  readonly users: string;
  /** The only addresses for which a command may open it, besides the witnesses'. Absent: everybody. */
  readonly sources?: readonly string[];
}

/** A part that is absent matches everything. */
export interface Rule {
  readonly allows: boolean;
  readonly protocol?: string | undefined;
  /** Such as `80`, `80,443`, `7400:7404` or `7400-7404`. */
  readonly ports?: string | undefined;
  /** An address or a network; anything else, such as the name of a set, may contain any address. */
  readonly source?: string | undefined;
  readonly device?: string | undefined;
}

/** The addresses for which to open the port. A single undefined stands for everybody. */
export function sourcesOf({ sources }: Inbound, peers: readonly string[]): (string | undefined)[] {
  return sources === undefined ? [undefined] : [...new Set([...sources, ...peers])];
}

export interface Block {
  /** The shell line that opens the port for good. */
  readonly command: string;
  /** The port is open now, but not in the saved rules. */
  readonly isLater?: boolean;
}

export interface Firewall {
  readonly name: string;
  /** Null: the port is open. `peers`: the IP addresses of the witnesses. */
  blockOf(inbound: Inbound, peers: readonly string[]): Promise<Block | null>;
}

/** The first rule that applies; undefined: the firewall's default does. */
export function decidingRule(
  rules: readonly Rule[],
  { protocol, port, device }: Inbound,
  peers: readonly string[],
): Rule | undefined {
  return rules.find((rule) => {
    if ((rule.protocol ?? protocol) !== protocol) return false;
    if (rule.ports !== undefined && !hasPort(rule.ports, port)) return false;
    if (rule.device !== undefined && rule.device !== device && (device !== undefined || !rule.allows))
      return false;
    if (rule.source === undefined) return true;
    // Admitting an administrator's machine to everything opens nothing for the cluster.
    return rule.allows && (rule.ports !== undefined || mayContain(rule.source, peers));
  });
}

/** As in `7404/tcp`. `dash` separates the ends of a range. */
export function portWord({ protocol, port, lastPort = port }: Inbound, dash: string): string {
  return `${port}${lastPort === port ? "" : dash + lastPort}/${protocol}`;
}

/** A firewall's command gave no usable answer, so a port may be blocked. */
export class UnreadFirewall extends Error {}

/**
 * What a firewall's command prints. Null: it is not installed, is not running, or refuses this user. Throws
 * `UnreadFirewall`.
 */
export async function ask(...command: string[]): Promise<string | null> {
  const { exitCode, signal, timedOut, outputCut, stdout } = await runCommand({
    command,
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    // Both are Python programs, which start slowly on a busy host.
    timeoutMs: SLOW_TOOL_MS_MAX,
    outputLimit: TOOL_OUTPUT_BYTES_MAX,
  });
  const name = `\`${command.join(" ")}\``;
  if (timedOut) throw new UnreadFirewall(`${name} did not answer in time`);
  if (signal !== null) throw new UnreadFirewall(`${name} was ended by ${signal}`);
  if (outputCut) throw new UnreadFirewall(`${name} printed too much`);
  return exitCode === 0 ? stdout : null;
}

function hasPort(ports: string, port: number): boolean {
  return ports.split(",").some((range) => {
    const [from = 0, to = from] = range.split(/[:-]/).map(Number);
    return from <= port && port <= to;
  });
}

function mayContain(source: string, peers: readonly string[]): boolean {
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");
  const [address = "", prefix = isIP(address) === 6 ? 128 : 32] = source.split("/");
  const network = new BlockList();
  try {
    network.addSubnet(address, Number(prefix), familyOf(address));
  } catch {
    return true;
  }
  return peers.some((peer) => network.check(peer, familyOf(peer)));
}
