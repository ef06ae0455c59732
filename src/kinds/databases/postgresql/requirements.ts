/** The settings and the role that a server needs, for the check and for the guided setup. */
import { virtualAddresses } from "../listening.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { quoted, type Settings } from "./settings.js";

const FUNCTIONS = [
  "pg_ls_dir(text,boolean,boolean)",
  "pg_stat_file(text,boolean)",
  "pg_read_binary_file(text)",
  "pg_read_binary_file(text,bigint,bigint,boolean)",
];
/** A standby stops if it has less of one of these than its primary. */
export const LIMITS: readonly string[] = [
  "max_connections",
  "max_worker_processes",
  "max_wal_senders",
  "max_prepared_transactions",
  "max_locks_per_transaction",
];
export const SETTINGS = "SELECT json_object_agg(name, setting) FROM pg_settings";

interface UnmetSetting {
  readonly name: string;
  readonly wanted: string | number;
  readonly harm: string;
  readonly takes: "restart" | "reload";
}

interface UnmetGrant {
  readonly what: string;
  readonly sql: string;
}

/** What `listen_addresses` lacks. The guided setup is stricter, because it knows which addresses are this host's. */
export function unmetAddresses(server: Server, settings: Settings): UnmetSetting[] {
  const hosts: string[] = settings["listen_addresses"]?.match(/[^\s,]+/g) ?? [];
  if (hosts.some((host) => ["*", "0.0.0.0", "::"].includes(host))) return [];
  const isLocal = (host: string): boolean => /^(localhost|127\.|\[?::1\b)/.test(host);
  const own = server.membersAt(server.place.site)[0]?.host ?? "localhost";
  const missing = [
    ...(hosts.every(isLocal) && !isLocal(own) ? [own] : []),
    ...virtualAddresses(server.place).filter((address) => !hosts.includes(address)),
  ];
  if (missing.length === 0) return [];
  const [wanted, harm] = [quoted([...hosts, ...missing].join()), "other sites or clients cannot connect"];
  return [{ name: "listen_addresses", wanted, harm, takes: "restart" }];
}

export function unmetSettings(server: Server, settings: Settings, isSynchronous: boolean): UnmetSetting[] {
  const unmet: UnmetSetting[] = [];
  const need = (
    name: string,
    isFine: (value: string) => boolean,
    wanted: string | number,
    harm: string,
    takes: UnmetSetting["takes"] = "restart",
  ): void => {
    if (!isFine(settings[name] ?? "")) unmet.push({ name, wanted, harm, takes });
  };
  const isOn = (value: string): boolean => value === "on";
  const sites = server.others.length;
  need("wal_level", (value) => value !== "minimal", "replica", "no standby can follow");
  need("hot_standby", isOn, "on", "the agent cannot read a standby");
  need(
    "max_wal_senders",
    (value) => Number(value) >= 2 * sites,
    10 + sites,
    "other sites cannot copy or stream",
  );
  need("max_replication_slots", (value) => Number(value) >= sites, 10 + sites, "other sites get no slot");
  need("recovery_target_timeline", (value) => value === "latest", "latest", "it cannot follow a new primary");
  need(
    "wal_log_hints",
    (value) => isOn(value) || settings["data_checksums"] === "on",
    "on",
    "a former primary needs a full copy",
  );
  need(
    "recovery_min_apply_delay",
    (value) => value === "0",
    0,
    "a switchover to this site may fail",
    "reload",
  );
  need("full_page_writes", isOn, "on", "a former primary needs a full copy", "reload");
  need(
    "max_slot_wal_keep_size",
    (value) => value !== "-1",
    "10GB",
    "a dead standby fills the primary's disk",
    "reload",
  );
  if (!isSynchronous) return unmet;
  need(
    "synchronous_commit",
    (value) => isOn(value) || value === "remote_apply",
    "on",
    "`loss: none` cannot be kept",
    "reload",
  );
  need("fsync", isOn, "on", "`loss: none` cannot be kept", "reload");
  return unmet;
}

/** The statements are for the primary's database postgres. */
export async function unmetGrants(user: string, session: Session, password: string): Promise<UnmetGrant[]> {
  const [role] = await session.rows<Record<"replicates" | "checkpoints" | "reads", boolean>>(
    `rolcanlogin AND (rolreplication OR rolsuper) AS replicates, pg_has_role(oid, 'pg_checkpoint', 'USAGE') AS checkpoints,
    ${FUNCTIONS.map((name) => `has_function_privilege(oid, '${name}', 'EXECUTE')`).join(" AND ")} AS reads FROM pg_roles WHERE rolname = '${user}'`,
  );
  const unmet: UnmetGrant[] = [];
  const lacks = (what: string, sql: string): void => void unmet.push({ what, sql });
  if (role === undefined)
    lacks(
      "does not exist",
      `CREATE ROLE ${user} LOGIN REPLICATION PASSWORD '${password}' IN ROLE pg_checkpoint`,
    );
  if (role?.replicates === false) lacks("may not replicate", `ALTER ROLE ${user} LOGIN REPLICATION`);
  if (role?.checkpoints === false)
    lacks("may not request the checkpoint for a rewind", `GRANT pg_checkpoint TO ${user}`);
  if (!role?.reads)
    lacks(
      "may not read the log for a rejoin",
      `GRANT EXECUTE ON FUNCTION ${FUNCTIONS.join(", ")} TO ${user}`,
    );
  return unmet;
}
