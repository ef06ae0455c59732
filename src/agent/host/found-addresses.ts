/** Which of a group's virtual addresses somebody else has put on this host: then it serves the group already. */

import type { GroupResources } from "../../config/host-config.js";
import { Addresses } from "./addresses.js";

/** By group, as a phrase that follows "the host". Groups without such an address are left out. Never rejects. */
export async function addressesFound(
  groups: readonly GroupResources[],
): Promise<Readonly<Record<string, string>>> {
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
