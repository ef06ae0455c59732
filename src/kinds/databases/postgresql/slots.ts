/** The replication slots that keep the log for the other sites. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { slotOf } from "./settings.js";

/** Creates the sites' slots, and replaces those whose log is gone. */
export async function createSlots(
  session: Session,
  sites: readonly SiteId[],
  signal: AbortSignal,
): Promise<void> {
  const names = `'{${sites.map(slotOf).join()}}'::name[]`;
  await session.run(
    `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = ANY (${names}) AND restart_lsn IS NULL AND NOT active;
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
