/** Only a database whose writes have kept failing is called not served, and only a full disk makes it give way (S7). */
import type { Database } from "../hosts/database.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** The least that a failure must last, allowing for fast clocks. Unit: ms. */
const LASTING_MS = 1500;
const LONG_MS = 9000;

export function watchWrites(world: World, hosts: Hosts, group: string): void {
  const failingSinceMs = new Map<Database, number>();
  /** The sites at which a failure has lasted, and those whose disk has been full. */
  const [lasted, full] = [new Set<string>(), new Set<string>()];
  const readOnlySinceMs = new Map<Database, number>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    const database = host.databases.get(group)?.database;
    if (database === undefined) return;
    if (input.kind === "data_read" || input.kind === "data_done") {
      const { writeFailure, role } = input.facts;
      if (role === "primary") readOnlySinceMs.delete(database);
      else if (!readOnlySinceMs.has(database)) readOnlySinceMs.set(database, world.agenda.nowMs);
      if (world.agenda.nowMs - (readOnlySinceMs.get(database) ?? Infinity) >= LASTING_MS)
        lasted.add(host.site);
      const sinceMs = failingSinceMs.get(database) ?? world.agenda.nowMs;
      if (world.agenda.nowMs - sinceMs >= LASTING_MS) lasted.add(host.site);
      const isWaiting = database.awaitsStandby || database.waitsFor.length > 0;
      if (isWaiting && world.agenda.nowMs - database.acknowledgedAtMs >= LASTING_MS) lasted.add(host.site);
      if (writeFailure?.isStorage) full.add(host.site);
      if (writeFailure === undefined) failingSinceMs.delete(database);
      else failingSinceMs.set(database, sinceMs);
    }
    const givesWay = effects.some(
      (one) =>
        one.kind === "report" &&
        one.report.groups.some(({ trouble }) => trouble?.includes("takes no writes")),
    );
    if (givesWay && !(full.has(host.site) && lasted.has(host.site)))
      throw new Violation(
        "S7 OnlyStorageErrorsMove",
        `${host.site} gives way without a lasting storage error`,
      );
  };
  world.watch({
    onState: ({ witness }) => {
      const { notServed } = witness?.state.groups[group] ?? {};
      const site = notServed?.database;
      // The database may be the last of several causes of a long outage, which served.ts judges.
      const ageMs = (witness?.state.clusterTimeMs ?? 0) - (notServed?.sinceMs ?? 0);
      if (site !== undefined && ageMs >= LONG_MS) lasted.add(site);
      if (site !== undefined && !lasted.has(site))
        throw new Violation("S7 NotServedIsTrue", `the database at ${site} is blamed, but has taken writes`);
    },
  });
}
