/** Which of a group's virtual addresses somebody else has put on this host: then it serves the group already. */

import { setTimeout as sleep } from "node:timers/promises";
import type { GroupResources } from "../../config/host-config.js";
import { Addresses } from "./addresses.js";

const LOOK_EVERY_MS = 1000;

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

/** Keeps `first` up to date for the groups that are left alone, because somebody else may move their addresses. */
export async function followAddresses(
  groups: readonly GroupResources[],
  isLeftAlone: (group: string) => boolean,
  first: Readonly<Record<string, string>>,
  onFound: (found: Readonly<Record<string, string>>) => void,
  signal: AbortSignal,
): Promise<void> {
  let found = first;
  while (await sleep(LOOK_EVERY_MS, true, { signal }).catch(() => false)) {
    const due = groups.filter(({ group }) => isLeftAlone(group));
    if (due.length === 0) continue;
    const others = Object.entries(found).filter(([group]) => !isLeftAlone(group));
    found = { ...Object.fromEntries(others), ...(await addressesFound(due)) };
    onFound(found);
  }
}
