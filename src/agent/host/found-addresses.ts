/** Signs that this host serves a group already: addresses that somebody else has added, and running services. */

import { setTimeout as sleep } from "node:timers/promises";
import type { GroupResources } from "../../config/host-config.js";
import { SERVICES_FOUND } from "../../core/model/agents/agent.js";
import { lookup } from "../../core/model/group.js";
import { Addresses } from "./addresses/addresses.js";
import type { LinuxHost } from "./host.js";

/** By group, as a phrase that follows "the host". */
type Found = Readonly<Record<string, string>>;

const LOOK_EVERY_MS = 1000;

/** Groups without such an address are left out. Never rejects. */
export async function addressesFound(groups: readonly GroupResources[]): Promise<Found> {
  const found = await Promise.all(
    groups.map(async ({ group, addresses }) => {
      // Tool failures are reported when the tools are needed.
      const foreign = await new Addresses(addresses).foreign().catch(() => new Set<never>());
      const places = [...foreign].map(({ address, interface: device }) => `${address} on ${device}`);
      return places.length === 0 ? [] : [[group, `has ${places.join(", ")}`] as const];
    }),
  );
  return Object.fromEntries(found.flat());
}

/** Adds the services that run without ever having had a lease. Never rejects. */
export async function withServices(addresses: Found, services: LinuxHost["services"]): Promise<Found> {
  const found = { ...addresses };
  for (const [group, one] of services) {
    if (!(await one.runWithoutLease())) continue;
    const more = lookup(addresses, group);
    found[group] = more === undefined ? SERVICES_FOUND : `${SERVICES_FOUND}, and ${more}`;
  }
  return found;
}

/**
 * Reports what serves the groups that are left alone, because somebody else may move their addresses, or start and stop
 * their services. `first`: the addresses that were found at the start.
 */
export async function followFound(
  groups: readonly GroupResources[],
  host: Pick<LinuxHost, "isBypassed" | "services">,
  first: Found,
  onFound: (found: Found) => void,
  signal: AbortSignal,
): Promise<void> {
  let addresses = first;
  while (await sleep(LOOK_EVERY_MS, true, { signal }).catch(() => false)) {
    const due = groups.filter(({ group }) => host.isBypassed(group));
    if (due.length === 0) continue;
    const others = Object.entries(addresses).filter(([group]) => !host.isBypassed(group));
    addresses = { ...Object.fromEntries(others), ...(await addressesFound(due)) };
    onFound(await withServices(addresses, host.services));
  }
}
