/** The files of a deployment whose services run only at the primary, under systemd. */
import { readFileSync, writeFileSync } from "node:fs";
import { parse, stringify } from "yaml";
import { type Deployment, type DeploymentOptions, PLACE } from "./tickets/deployment.js";
import { HOSTS, type HostName } from "./tickets/network.js";
import { GROUP } from "./tickets/scene.js";
import { INSTALLED } from "./tickets/systemd.js";
import { HTTP_PORT, PORT } from "./tickets/watched.js";

/** The `edit` of a deployment: each host must answer, and the web service only at the primary. */
export function coldStandby(leaseMs: number, stopMs: number): DeploymentOptions["edit"] {
  return (document, { lab }) => {
    const targets = (address: string): object => ({
      host: { icmp: address },
      web: { http: `http://${address}:${HTTP_PORT}/`, required: "primary" },
    });
    document.timings = { lease: `${leaseMs}ms` };
    document.groups[GROUP] = {
      ...document.groups[GROUP],
      sites: Object.fromEntries(HOSTS.map((host) => [host, { targets: targets(lab.address(PLACE[host])) }])),
      fence: { agent: { stop: `${stopMs}ms` } },
      stability: "1s",
      holdDown: "1s",
    };
  };
}

/** Writes the group's `services`, and any `more` keys, into the agent's file of a host. */
export function listServices(
  on: Deployment,
  site: HostName,
  services: readonly unknown[],
  more: object = {},
): void {
  const file = on.host(site).outside("/etc/pointsman/agent.yaml");
  const document = parse(readFileSync(file, "utf8"));
  Object.assign(document.groups[GROUP], { services }, more);
  writeFileSync(file, stringify(document));
}

/** The unit file of a site's web service. */
export function webUnit(site: HostName): string {
  const script = `${INSTALLED}/dist/test/e2e/harness/tickets/service.js`;
  return `[Service]\nExecStart=node ${script} ${site} ${PORT} ${HTTP_PORT}`;
}
