/**
 * What would make a full sync fail, found without one. None of it refuses a rejoin: a partial sync may do, and the
 * server keeps its append-only file until it has loaded the copy and written a new one.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { requireRoom } from "../kept.js";
import type { Server } from "./server.js";
import type { Info, Session } from "./session.js";

/** What a rejoin and its replica send to the source. */
const COMMANDS = ["acl setuser a", "psync ? -1", "replconf"];

/** Only a new major or minor version changes the snapshot's format. */
function releaseOf({ fields }: Info): string {
  return (fields["valkey_version"] ?? fields["redis_version"] ?? "").split(".", 2).join(".");
}

/** Each with its remedy. `source` is logged in at the site `from`, whatever its present role. */
export async function obstacles(
  server: Server,
  ours: Info,
  source: Session,
  from: SiteId,
): Promise<string[]> {
  const { user, data } = server.config;
  const found: string[] = [];
  const sync = `a full sync from site ${from}`;
  for (const command of COMMANDS) {
    const answer = await source.call("ACL", "DRYRUN", user, ...command.split(" "));
    if (answer !== "OK") found.push(`${answer}: give ${user} \`+@all\` at site ${from}`);
  }
  const theirs = await source.info();
  if (theirs.fields["rdb_last_bgsave_status"] !== "ok")
    found.push(
      `${sync} may fail, as that server's last snapshot did: see its log, and then run \`BGSAVE\` there`,
    );
  if (releaseOf(theirs).localeCompare(releaseOf(ours), "en", { numeric: true }) > 0)
    found.push(
      `version ${releaseOf(ours)} may be unable to load ${sync}, which has ${releaseOf(theirs)}: upgrade this server`,
    );
  const memory = Number(/^used_memory:(\d+)/m.exec(await source.call("INFO", "memory"))?.[1]);
  const snapshot = Math.min(memory, Number(theirs.fields["aof_current_size"]) || memory);
  // It is stored as it arrives, and again as the base of the new append-only file.
  await requireRoom(data, 2 * snapshot, sync).catch((error: Error) => found.push(error.message));
  return found;
}
