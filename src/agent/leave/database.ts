/** What a departure does to a database beyond its `release` job: its unit, and what only its kind knows. */
import type { GroupResources } from "../../config/host-config.js";
import { abortAfter } from "../../io/deadline.js";
import type { Database } from "../../kinds/databases/contract.js";
import { openDatabases } from "../databases.js";
import { hasSystemd, showUnits } from "../host/systemd/systemctl.js";
import { commit, enable } from "./boot-links.js";
import { joinPlans, type LeavePlan, type Leaving } from "./contract.js";
import { leftGroups } from "./record.js";
import { removeDropIns } from "./services.js";

/** Unit: ms. */
const DATABASE_MS = 60_000;

export function describeDatabase(leaving: Leaving, resources: GroupResources): Promise<Partial<LeavePlan>> {
  const { config, group, role } = leaving;
  if (resources.database === undefined) return Promise.resolve({});
  if (role === "observed") return Promise.resolve({ steps: ["leave the database as it is"] });
  const { unit } = resources.database;
  return withDatabase(leaving, resources, async (database, signal) => {
    const facts = leaving.facts ?? (await database.read());
    const own = await database.describeLeave(role === "primary", signal);
    if (role === "standby") {
      const isFollowing = facts.following !== undefined;
      const step = `leave the database read-only, also after a reboot${isFollowing ? "; it goes on replicating" : ""}`;
      const warnings = isFollowing
        ? []
        : [`this database is not replicating: ${facts.problem ?? "it follows no other site"}`];
      return joinPlans([{ steps: [step], warnings }, own]);
    }
    // The agent promotes the database of an interrupted departure again by itself.
    const isFit = facts.role === "primary" || facts.member === "spare" || leftGroups(config).has(group);
    return joinPlans([
      {
        steps: [
          "keep the database writable, also after a reboot; commits wait for no other site",
          ...(unit === null ? [] : [`enable ${unit} at boot`]),
        ],
        warnings:
          unit === null ? ["the database has no `unit`: make sure that something starts it at boot"] : [],
        obstacles: isFit
          ? []
          : [
              `the database is not writable (${facts.problem ?? facts.role}): repair it first, see \`pointsman status\``,
            ],
      },
      own,
    ]);
  });
}

export async function releaseDatabase(leaving: Leaving, resources: GroupResources): Promise<void> {
  if (resources.database === undefined) return;
  const { unit } = resources.database;
  const isPrimary = leaving.role === "primary";
  await withDatabase(leaving, resources, async (database, signal) => {
    if (unit !== null && hasSystemd() && database.beforeStart) {
      // A drop-in that also ties the unit to a lease goes with the services of that lease.
      for (const { Id } of await showUnits([unit]))
        removeDropIns(
          leaving.config,
          (file, text) => file.includes(`/${Id}.d/`) && !text.includes("pointsman-lease@"),
        );
      await commit();
    }
    if (leaving.role === "observed") return;
    if (unit !== null && hasSystemd() && (isPrimary || (await database.read()).role === "standby")) {
      for (const { Id } of await showUnits([unit])) await enable(Id);
      await commit();
    }
    await database.leave(isPrimary, signal);
  });
}

async function withDatabase<T>(
  { config }: Leaving,
  resources: GroupResources,
  work: (database: Database, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const opened = await openDatabases({ ...config, groups: [resources] });
  const database = opened.get(resources.group) as Database;
  try {
    return await work(database, abortAfter(DATABASE_MS));
  } finally {
    await database.close();
  }
}
