/** Where this host has writes that a rejoin has set aside (kinds/databases/kept.ts). Nothing ever deletes them. */

import type { GroupResources } from "../../config/host-config.js";
import { shortened } from "../../core/base/shortened.js";
import { Kept } from "../../kinds/databases/kept.js";
import { databaseStateDir } from "../databases.js";
import type { Leaving } from "./contract.js";

/** One sentence that names at most `max` places; none if nothing was set aside. */
export async function describeSetAside(
  { config, group }: Leaving,
  resources: GroupResources | undefined,
  max: number = Number.POSITIVE_INFINITY,
): Promise<string[]> {
  const place = { group, site: config.site, stateDir: databaseStateDir(config, group) };
  const paths = await new Kept(place).list(resources?.database?.data);
  return paths.length === 0
    ? []
    : [`writes that the primary may lack stay in ${shortened(paths, max)}, until you delete them`];
}
