/**
 * A client that no gate has on its allow list. It looks the group's name up for each request, and writes if the group
 * has a database. Its result comes from the simulated kernels, services and databases, never from a report, and its
 * requests change nothing.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import { type GroupConfig, targetKey } from "../../src/core/model/config.js";
import type { Database } from "../hosts/database.js";
import type { Hosts } from "../hosts/hosts.js";
import type { World } from "../world.js";

/** A client gives up on a commit after this time. Unit: ms. */
const COMMIT_MS = 2000;
const CLIENT = "client";

export interface Visit {
  /** Where the name leads; null: it has no address. */
  readonly site: SiteId | null;
  /** `gate`: no host lets the client in. `database`: its write fails. `other`: it may fail for another reason. */
  readonly result: "served" | "gate" | "database" | "other";
}

export function visit({ outside }: World, hosts: Hosts, group: GroupConfig): Visit {
  const { id } = group;
  const site = (group.route.length > 0 ? outside.name(id)?.site : hosts.open(id)[0]) ?? null;
  if (site === null) return { site, result: "other" };
  const open = hosts.all.filter((host) => host.site === site && host.admits(id));
  if (open.length === 0 && hosts.guards(id)) return { site, result: "gate" };
  const database = hosts.databases(id).find((one) => one.site === site);
  if (database !== undefined && refusesWrite(database)) return { site, result: "database" };
  const targets = group.sites.find((at) => at.site === site)?.targets ?? [];
  const isWorking =
    (database === undefined || hasStandbys(database)) &&
    open.every(
      ({ services, processEndedAtMs }) => services.get(id)?.isUp !== false && processEndedAtMs === null,
    ) &&
    targets.every((one) => {
      const key = targetKey(id, site, one.id);
      return !(one.required || one.atPrimary) || (outside.isUp(key, CLIENT) && !outside.whileStopped(key));
    });
  return { site, result: isWorking ? "served" : "other" };
}

function refusesWrite(database: Database): boolean {
  return (
    !database.mayAcknowledge ||
    database.refusesWrites ||
    database.awaitsStandby ||
    database.commitWaitMs > COMMIT_MS
  );
}

/** While nobody writes, no waiting commit shows that a standby is missing. */
function hasStandbys(database: Database): boolean {
  return database.waitsFor.every((site) => database.peer(site)?.following === database.site);
}
