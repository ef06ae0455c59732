/** The check `web` of a group with `data` asks its database, so a site whose database is stopped is down. */
import type { Hosts } from "../hosts/hosts.js";
import type { World } from "../world.js";

export function probeDatabases({ outside }: World, hosts: Hosts): void {
  const byTarget = new Map(
    hosts.all.flatMap(({ site, databases }) =>
      [...databases].map(([group, { database }]) => [`${group}/${site}/web`, database]),
    ),
  );
  if (byTarget.size === 0) return;
  outside.whileStopped = (target) => {
    const database = byTarget.get(target);
    if (database === undefined || database.isWorking) return null;
    return database.state === "stopped" ? "refused" : "silent";
  };
}
