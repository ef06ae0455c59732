/**
 * Keeps the CA's key off the hosts that serve. They face the clients, and whoever breaks into one must not be able to
 * issue a witness's or an admin's certificate.
 */
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { checkedEndpoints } from "../../config/endpoints.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { usageError } from "../exit-codes.js";
import { notReady } from "../join/codes.js";
import { pathExists } from "../path-exists.js";
import type { Machine } from "./machine.js";

/** For `init` and `tls init` without --dir. Throws `CliError` if one of the service's hosts is this machine. */
export function refuseOwnHost(site: string, hosts: readonly string[]): void {
  const own = Object.values(networkInterfaces())
    .flatMap((all) => all ?? [])
    .find(({ address, internal }) => !internal && hosts.includes(address));
  if (own !== undefined)
    throw usageError(
      `this machine serves at site ${site} (${own.address}), and must not keep the CA's key, which can issue any identity. Run this command on a machine that serves nothing, such as the tie-breaker. If there is none, give --dir a folder that you take away afterwards; nothing was written`,
    );
}

/** The same for the hosts that the configuration's checks go to. */
export function refuseCheckedHost({ groups }: ClusterConfig): void {
  for (const group of groups)
    for (const { site } of group.sites)
      refuseOwnHost(
        site,
        checkedEndpoints(group, site).map(({ host }) => host),
      );
}

/** For a host that becomes an agent: behind NAT, or for a later service, `init` could not know. Throws `CliError`. */
export async function refuseHostWithCa({ isStandard, paths: { authority } }: Machine): Promise<void> {
  if (isStandard && (await pathExists(join(authority, "ca.key"))))
    throw notReady(
      `a service's host must not keep the CA's key, which can issue any identity: move ${authority} to the same place on a witness that serves nothing, and invite this host from there`,
    );
}
