/** Which packets the kernel may send elsewhere than to this host's sockets, as it does for a container's ports. */
import { readFile } from "node:fs/promises";
import { plain } from "../addresses/neighbours.js";
import { outputOf } from "../tools.js";

/** Without an address or a port, it stands for any. */
interface AnyDestination {
  readonly protocol: "tcp" | "udp";
  readonly address?: string;
  readonly port?: number;
}

/** Returns a test of whether NAT or IPVS may send a destination's packets elsewhere. Rejects if `nft` is too slow. */
export async function readRedirections(): Promise<(to: AnyDestination) => boolean> {
  const read = (name: string): Promise<string> => readFile(`/proc/net/${name}`, "utf8").catch(() => "");
  const ruleset = await outputOf("nft", ["--terse", "list", "ruleset"]);
  const legacyTables = (await read("ip_tables_names")) + (await read("ip6_tables_names"));
  if (ruleset === null || /^nat$/m.test(legacyTables)) return () => true;
  const virtualServices = await read("ip_vs");
  return (to) => {
    const hexPort = to.port?.toString(16).padStart(4, "0") ?? "\\w+";
    const service = new RegExp(`^(FWM |${to.protocol} +\\S+:${hexPort} )`, "im");
    return service.test(virtualServices) || mayRedirect(ruleset, to);
  };
}

const REDIRECTING = /^.*(?:\sdnat\b.* to |\sredirect(?: to |$)|\stproxy |"(?:DNAT|REDIRECT|TPROXY)").*$/gm;

/** A rule is ruled out only if it names another single address or port. */
export function mayRedirect(ruleset: string, { address, port }: AnyDestination): boolean {
  return (ruleset.match(REDIRECTING) ?? []).some((rule) => {
    const ruleAddress = /\bdaddr ([\da-f]+[.:][\da-f.:]+) /.exec(rule)?.[1] ?? address;
    const rulePort = /\bdport (\d+) /.exec(rule)?.[1] ?? port;
    const isAddress = address === undefined || plain(ruleAddress) === plain(address);
    return isAddress && (port === undefined || Number(rulePort) === port);
  });
}
