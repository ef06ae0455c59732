/** Finds the slots that a move would leave behind, and those that may fill the disk. Any of them may be intended. */
import { lookup } from "node:dns/promises";
import type { SiteId } from "../../../core/base/ids.js";
import { logRoom } from "./log-room.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import type { Settings } from "./settings.js";
import { failoverSlotsAt, readSlots, type Slot } from "./slots.js";

/** What a standby needs to synchronise slots. */
const SYNC_SETTINGS: Settings = {
  wal_level: "logical",
  sync_replication_slots: "on",
  hot_standby_feedback: "on",
};

/** SQL. A standby tries to reconnect every 5 s, so until then its slot only looks unused. */
const HAS_JUST_STARTED = "now() < pg_postmaster_start_time() + interval '15 s'";
const STANDBY_SLOT = "SELECT current_setting('primary_slot_name') WHERE pg_is_in_recovery()";

export async function checkSlots(
  server: Server,
  sql: Session,
  settings: Settings,
  add: (message: string, level: "caution") => void,
): Promise<void> {
  const report = ([first, ...more]: readonly Slot[], text: string): void => {
    const others = more.length === 0 ? "" : ` (like ${more[0]?.name}${more.length > 1 ? " and others" : ""})`;
    if (first !== undefined)
      add(`slot ${first.name}${others} ${text.replace("NAME", first.name)}`, "caution");
  };
  const drop = "run `SELECT pg_drop_replication_slot('NAME')` on this server";
  const all = (await readSlots(sql)).filter((slot) => !slot.isOurs);
  const { free, used, reserve, kept } = await logRoom(server, sql);
  const large = all.filter(({ heldBytes }) => heldBytes > Math.max(free, kept));
  report(large, `holds more log than its disk has room left: let its consumer catch up, or ${drop}`);

  const slots = all.filter((slot) => !(server.isUnderPatroni && mayBeOfMember(slot)));
  const canSync = !server.isUnderPatroni && "sync_replication_slots" in settings;
  const source = canSync ? server.followed(settings["primary_conninfo"] ?? "") : undefined;
  const own = slots.filter((slot) => canSync && slot.hasFailover);
  const moving = (source === undefined ? null : await slotsOfSource(server, source, add)) ?? own;
  const isStandby = settings["in_hot_standby"] === "on";
  const replaced = isStandby ? [] : await slotsOfOtherSites(server, slots);
  const staying = slots.filter(({ name }) => ![...moving, ...replaced].some((slot) => slot.name === name));
  const unused = staying.filter((slot) => !slot.isActive && (isStandby || !slot.isLogical));
  const awaited: string[] = settings["synchronized_standby_slots"]?.match(/\w+/g) ?? [];
  const missing = awaited.find(
    (name) => !name.startsWith("pointsman_") && !all.some((slot) => slot.name === name),
  );
  if (missing !== undefined)
    report(
      moving,
      `would deliver nothing from this site, which lacks slot ${missing}: remove that from synchronized_standby_slots`,
    );
  const isAwaited = unused.some(({ name }) => awaited.includes(name));
  const unlist = isAwaited ? "remove it from synchronized_standby_slots, and " : "";
  if (isStandby || !(await sql.holds(HAS_JUST_STARTED)))
    report(unused, `is unused, and holds back log: if nothing needs it, ${unlist}${drop}`);

  if (!isStandby) {
    const remedy = canSync
      ? "set `failover = true` on its subscription, or create the slot with `failover`"
      : "create it again after each move, and resynchronise the consumer; only PostgreSQL 17 or later, without Patroni, can move it";
    const logical = staying.filter((slot) => slot.isLogical);
    report(logical, `stays behind in a move, so its consumer would miss changes: ${remedy}`);
    const physical = staying.filter((slot) => !slot.isLogical && slot.isActive);
    report(physical, "is physical, and stays behind in a move: create it at the new primary afterwards");
  }
  const lacking = Object.entries(SYNC_SETTINGS).filter(([name, value]) => settings[name] !== value);
  if (lacking.length > 0) {
    // Early releases of PostgreSQL 17 shut down if a reload brings sync_replication_slots before that restart.
    const needsRestart = settings["wal_level"] !== "logical";
    const lines = lacking
      .filter(([name]) => !needsRestart || name === "wal_level")
      .map(([name, value]) => `\`${name} = ${value}\``);
    const then = needsRestart ? "restart before you turn on sync_replication_slots" : "reload";
    report(
      moving,
      `would be lost in a move to this site: add ${lines.join(" and ")} to postgresql.conf, and ${then}`,
    );
  } else if (source !== undefined)
    report(
      moving.filter(({ name }) => !own.some((slot) => slot.name === name && slot.isSynced)),
      "is not synchronised yet, so a move to this site may lose it: let its consumer read, and run `SELECT pg_log_standby_snapshot()` on an idle primary; if this lasts, see this server's log",
    );

  if (Number(settings["max_slot_wal_keep_size"]) * 2 ** 20 > free + used - reserve)
    add(
      "the disk of pg_wal has no room for max_slot_wal_keep_size, so an absent standby would need a new copy sooner, and a slot of yours could fill it: make room, or lower that setting",
      "caution",
    );
}

/** The source's failover slots. Null: they are unknown, which this or the check of the login reports. */
function slotsOfSource(
  server: Server,
  source: SiteId,
  add: (message: string, level: "caution") => void,
): Promise<Slot[] | null> {
  return failoverSlotsAt(server, source).catch(async (error: Error) => {
    const login = server.remote(server.address(source), (session) => session.holds("true"));
    if (await login.catch(() => false))
      add(
        `the slots of site ${source} could not be read, so a move may lose them: ${error.message}`,
        "caution",
      );
    return null;
  });
}

/** The slots of standbys from before Pointsman, which get slots of the agents when the group is enabled. */
async function slotsOfOtherSites(server: Server, slots: readonly Slot[]): Promise<Slot[]> {
  const physical = slots.filter((slot) => !slot.isLogical);
  if (physical.length === 0) return [];
  const found = server.others.map(async (site) => {
    const address = server.address(site);
    // Before a site's own setup, only its address identifies its slot. If both fail, the slot gets a caution.
    const [name, listed] = await Promise.all([
      server.remote(address, (session) => session.run(STANDBY_SLOT)).catch(() => null),
      lookup(address.host, { all: true }).catch(() => []),
    ]);
    return physical.filter(
      (slot) => slot.name === name || listed.some((one) => one.address === slot.standbyAddress),
    );
  });
  return (await Promise.all(found)).flat();
}

/** Patroni names a slot after each member, and drops unused ones itself. */
function mayBeOfMember({ name, isLogical, consumer }: Slot): boolean {
  return !isLogical && (consumer === null || consumer.toLowerCase().replaceAll(/[-.]/g, "_") === name);
}
