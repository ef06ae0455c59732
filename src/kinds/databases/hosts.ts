/** The sites' servers, as `hosts` lists them. */
import { type SiteId, siteId } from "../../core/base/ids.js";
import { type HostPort, splitHostPort } from "../../io/net/host-port.js";
import type { DatabasePlace, ServerConfig } from "./contract.js";
import { DatabaseError } from "./error.js";

export function otherSites({ hosts }: ServerConfig, place: DatabasePlace): SiteId[] {
  return Object.keys(hosts)
    .map(siteId)
    .filter((site) => site !== place.site);
}

export function addressOf({ hosts }: Pick<ServerConfig, "hosts">, site: SiteId): HostPort {
  const address = splitHostPort(hosts[site] ?? "");
  if (typeof address !== "string") return address;
  throw new DatabaseError(
    `\`hosts\` lacks site ${site}: add its address in the agent's file`,
    "database_setup",
    false,
  );
}
