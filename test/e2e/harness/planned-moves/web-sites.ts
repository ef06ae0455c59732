/** The web service at both sites, and the example's HAProxy in front of it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Deployment } from "../tickets/deployment.js";
import { HOST, HOSTS, TicketsNetwork } from "../tickets/network.js";
import { exampleText, type Replacements, setAgentGroup } from "./example-files.js";
import { type Endpoint, WEB_PORT } from "./requests.js";

const WEB = fileURLToPath(new URL("./web.js", import.meta.url));

/** The machine of each site's proxy, by its number in the lab. */
export const PROXY = { a: 4, b: 5 } as const;

/** Where clients reach a machine. */
export function publicAddress(number: number): string {
  return `10.60.0.${number}`;
}

/** Each host's fenced port. */
export const FENCED_PORTS: readonly Endpoint[] = HOSTS.map((site) => ({
  host: TicketsNetwork.address(site),
  port: WEB_PORT,
}));

export function addressesIn({ lab }: TicketsNetwork): Replacements {
  return {
    "10.1.0.10": lab.address(HOST.a),
    "10.2.0.10": lab.address(HOST.b),
    "10.1.0.7": lab.address(PROXY.a),
    "10.2.0.7": lab.address(PROXY.b),
    "198.51.100.7": publicAddress(PROXY.a),
    "203.0.113.7": publicAddress(PROXY.b),
  };
}

export function startWeb({ network }: Deployment): void {
  for (const site of HOSTS)
    network.lab.spawn(HOST[site], process.execPath, [WEB, site], { stdio: "inherit" });
}

/** Starts the service with fenced ports, and an HAProxy on each of these machines. */
export function startBehindHaproxy(on: Deployment, machines: readonly number[]): void {
  const { network } = on;
  startWeb(on);
  for (const site of HOSTS) setAgentGroup(on.host(site), exampleText("haproxy/agent.yaml", {}));
  for (const number of machines) {
    const file = join(on.host("c").directory, `haproxy-${number}.cfg`);
    const addresses = { ...addressesIn(network), "10.1.0.7": network.lab.address(number) };
    writeFileSync(file, exampleText("haproxy/haproxy.cfg", addresses));
    network.join(number);
    network.lab.spawn(number, "haproxy", ["-db", "-q", "-f", file], { stdio: "inherit" });
  }
}
