/** The check `web` of a group with `data` asks its database, so a site whose servers are all stopped is down. */
import type { Hosts } from "../hosts/hosts.js";
import type { World } from "../world.js";

export function probeDatabases({ outside }: World, hosts: Hosts): void {
  if (hosts.all.every(({ databases }) => databases.size === 0)) return;
  outside.whileStopped = (target) => {
    const [group = "", site, name] = target.split("/");
    const database = hosts.databases(group).find((one) => one.site === site);
    if (name !== "web" || database === undefined || database.isWorking) return null;
    if (database.state !== "stopped")
      return database.ailments.has("frozen") && !database.machine.isAsleep() ? null : "silent";
    const hasSpare = hosts.all.some(
      (host) => host.site === site && host.isRunning && host.databases.get(group)?.isLeader === false,
    );
    return hasSpare ? null : "refused";
  };
}
