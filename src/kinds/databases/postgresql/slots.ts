/** Lists a server's replication slots, and creates those that keep the log for the other sites. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { slotOf } from "./settings.js";

export interface Slot {
  /** PostgreSQL allows only lower-case letters, digits and underscores, so it needs no escaping. */
  readonly name: string;
  readonly isOurs: boolean;
  readonly isLogical: boolean;
  readonly isActive: boolean;
  /** These two are null before version 17. */
  readonly hasFailover: boolean | null;
  readonly isSynced: boolean | null;
  /** The position that a logical consumer has confirmed. */
  readonly confirmed: number;
  readonly heldBytes: number;
  /** The application_name of its stream. */
  readonly consumer: string | null;
  /** Where its stream comes from, if that is a standby's. */
  readonly standbyAddress: string | null;
}

/**
 * Leaves out temporary and invalidated slots, which neither keep log for long nor survive a promotion.
 * A physical slot has no status until its consumer has confirmed something.
 */
export function readSlots(session: Session, signal?: AbortSignal): Promise<Slot[]> {
  return session.rows<Slot>(
    `slot_name AS name, slot_name ~ '^pointsman_' AND slot_type = 'physical' AS "isOurs",
    slot_type = 'logical' AS "isLogical", active AS "isActive", coalesce(confirmed_flush_lsn - '0/0', 0) AS confirmed,
    to_json(s) -> 'failover' AS "hasFailover", to_json(s) -> 'synced' AS "isSynced",
    coalesce(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn, 0) AS "heldBytes",
    (SELECT application_name FROM pg_stat_activity WHERE pid = active_pid) AS consumer,
    (SELECT host(client_addr) FROM pg_stat_replication WHERE pid = active_pid AND replay_lsn IS NOT NULL) AS "standbyAddress"
    FROM pg_replication_slots s WHERE NOT temporary AND coalesce(wal_status <> 'lost', active) ORDER BY slot_name`,
    signal,
  );
}

/** The names of the invalidated slots with `failover` that were made here, which PostgreSQL never replaces. */
export async function lostFailoverSlots(session: Session, signal?: AbortSignal): Promise<string[]> {
  const slots = await session.rows<Pick<Slot, "name">>(
    `slot_name AS name FROM pg_replication_slots s
    WHERE wal_status = 'lost' AND NOT active AND to_jsonb(s) @> '{"failover": true, "synced": false}'`,
    signal,
  );
  return slots.map(({ name }) => name);
}

export async function failoverSlotsAt(server: Server, site: SiteId, signal?: AbortSignal): Promise<Slot[]> {
  const slots = await server.remote(server.address(site), (session) => readSlots(session, signal));
  return slots.filter((slot) => slot.hasFailover);
}

/** Creates the sites' slots, and replaces those that were invalidated or given up. */
export async function createSlots(
  session: Session,
  sites: readonly SiteId[],
  signal: AbortSignal,
): Promise<void> {
  const names = `'{${sites.map(slotOf).join()}}'::name[]`;
  await session.run(
    `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = ANY (${names}) AND (restart_lsn IS NULL OR wal_status = 'lost') AND NOT active;
    SELECT pg_create_physical_replication_slot(n, true) FROM unnest(${names}) n WHERE n NOT IN (SELECT slot_name FROM pg_replication_slots)`,
    signal,
  );
}

export async function dropIdleSlots(server: Server, signal: AbortSignal): Promise<void> {
  await server.sql.run(
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name ~ '^pointsman_' AND slot_type = 'physical' AND NOT active",
    signal,
  );
}

/** In some releases, a promotion waits for this worker, even while it hangs on a dead primary. */
export async function endSlotSync(session: Session, signal: AbortSignal): Promise<void> {
  await session.run(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'slotsync worker'",
    signal,
  );
}
