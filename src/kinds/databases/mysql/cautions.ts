/** Finds what works now, but would surprise clients after a move or a restart. Any of it may be intended. */
import type { SiteId } from "../../../core/base/ids.js";
import { differingSettings, listed } from "../differences.js";
import { fileId } from "./binary-log.js";
import { immovableEvents } from "./events.js";
import { isOn, type Server } from "./server.js";
import type { Row, Session } from "./session.js";
import type { State } from "./state.js";

/** The evidence of a restore must last until an agent that was down meanwhile has returned. */
const KEEP_SECONDS = 86_400;

/** The variables that change what a statement does, or whether it is accepted. Each product has only some. */
const SETTINGS = `lower_case_table_names sql_mode old_mode time_zone character_set_server collation_server
  character_set_collations transaction_isolation autocommit event_scheduler require_secure_transport have_ssl
  max_connections max_user_connections max_allowed_packet max_prepared_stmt_count wait_timeout max_statement_time
  max_execution_time innodb_lock_wait_timeout innodb_rollback_on_timeout innodb_strict_mode innodb_snapshot_isolation
  innodb_page_size innodb_default_row_format innodb_autoinc_lock_mode auto_increment_increment default_storage_engine
  explicit_defaults_for_timestamp sql_require_primary_key sql_generate_invisible_primary_key group_concat_max_len
  div_precision_increment default_week_format lc_time_names block_encryption_mode max_sp_recursion_depth
  innodb_ft_min_token_size innodb_ft_enable_stopword ft_min_word_len ngram_token_size local_infile secure_file_priv
  log_bin_trust_function_creators skip_name_resolve partial_revokes mandatory_roles activate_all_roles_on_login
  default_password_lifetime proxy_protocol_networks binlog_row_image binlog_row_metadata`.split(/\s+/);

/** Queries for what a replica may lack, with the remedies. */
const LISTS = [
  [
    "plugins",
    "SELECT plugin_name FROM information_schema.plugins WHERE plugin_status = 'ACTIVE' AND plugin_type NOT IN ('INFORMATION SCHEMA', 'REPLICATION')",
    "install or enable them here",
  ],
  [
    "time zone tables",
    "SELECT 'mysql.time_zone_name' FROM mysql.time_zone_name LIMIT 1",
    "load them again on the primary",
  ],
] as const;

export async function readVariables(session: Session, signal: AbortSignal): Promise<Row> {
  const [rows = []] = await session.run("SHOW GLOBAL VARIABLES", signal);
  return Object.fromEntries(rows.map(Object.values));
}

function asClientsSee(variables: Row): Row {
  const { time_zone, system_time_zone, tx_isolation, transaction_isolation = tx_isolation } = variables;
  const seconds = variables["max_statement_time"];
  return {
    ...variables,
    transaction_isolation,
    // A stopped server's program prints these two in another form.
    max_statement_time: seconds && `${Number(seconds)}`,
    secure_file_priv: variables["secure_file_priv"]?.replace(/(?<=.)\/$/, ""),
    time_zone: time_zone === "SYSTEM" ? system_time_zone : time_zone,
  };
}

/** A promotion turns the scheduler on if the option file does. */
export async function oncePromoted(server: Server, variables: Row): Promise<Row> {
  return isOn((await server.options())["event_scheduler"])
    ? { ...variables, event_scheduler: "ON" }
    : variables;
}

/** Each variable that clients would notice, and that differs from those at `site`. */
export function settingDifferences(ours: Row, theirs: Row, site: SiteId): string[] {
  const found = differingSettings(SETTINGS, asClientsSee(ours), asClientsSee(theirs), site);
  // The value is not shown, because it is SQL and may hold a secret.
  return ours["init_connect"] === theirs["init_connect"] ? found : [...found, "init_connect differs"];
}

/** How this replica differs from its source at `site`. */
export async function differences(
  server: Server,
  own: Session,
  site: SiteId,
  source: Session,
  signal: AbortSignal,
): Promise<string[]> {
  const found = await immovableEvents(server, own, source, signal);
  const [ours, theirs] = await Promise.all([readVariables(own, signal), readVariables(source, signal)]);
  const settings = settingDifferences(await oncePromoted(server, ours), theirs, site);
  if (settings.length > 0)
    found.push(
      `clients would meet other settings after a move (${listed(settings)}): make the option files agree, and restart or use SET GLOBAL`,
    );
  for (const [what, query, remedy] of LISTS) {
    const there = await source.column(query, signal);
    const here = new Set(await own.column(query, signal));
    const lacking = there.filter((name) => !here.has(name)).sort();
    if (lacking.length > 0)
      found.push(`this server lacks ${what} of site ${site} (${listed(lacking)}): ${remedy}`);
  }
  return found;
}

/** Finds a scheduler that is off: a promotion turns it on last, and may have been interrupted. */
export async function schedulerCautions(server: Server, variables: Row): Promise<string[]> {
  if (isOn(variables["event_scheduler"]) || !isOn((await server.options())["event_scheduler"])) return [];
  return [
    "this primary runs no events, although its option file enables them: run `SET GLOBAL event_scheduler = ON`",
  ];
}

/** What could hide that a restored server has used its lost transactions' GTIDs again. */
export async function restoreCautions({ logFile }: State, variables: Row): Promise<string[]> {
  const risk = "so a restored server that takes writes may pass for an intact one";
  const found: string[] = [];
  if (logFile !== "" && (await fileId(logFile)) === null)
    found.push(
      `${logFile} is encrypted or the agent cannot read it, ${risk}: correct that, or start a restored server only read-only`,
    );
  const seconds = Number(variables["binlog_expire_logs_seconds"]);
  if (seconds > 0 && seconds < KEEP_SECONDS)
    found.push(
      `binary logs are deleted after ${seconds} s, ${risk}: set \`binlog_expire_logs_seconds\` to ${KEEP_SECONDS} or more`,
    );
  return found;
}

/** What the guided setup writes when it turns MariaDB's binary log on: ten days, as in Debian's own file. */
export const EXPIRY: Row = { binlog_expire_logs_seconds: "864000" };

/** `values`: a server's variables or options. MariaDB's own default is to keep every log. */
export function keepsEveryLog(values: Row): boolean {
  const limits = [
    "binlog_expire_logs_seconds",
    "expire_logs_days",
    "max_binlog_total_size",
    "binlog_space_limit",
  ];
  return (
    values["binlog_expire_logs_auto_purge"] === "OFF" ||
    !limits.some((name) => Number.parseFloat(values[name] ?? "") > 0)
  );
}

export function expiryCautions(variables: Row): string[] {
  if (!isOn(variables["log_bin"]) || !keepsEveryLog(variables)) return [];
  const lines = Object.entries({
    ...EXPIRY,
    ...(variables["binlog_expire_logs_auto_purge"] === "OFF" && { binlog_expire_logs_auto_purge: "ON" }),
  }).map(([name, value]) => `\`${name} = ${value}\``);
  return [
    `binary logs never expire, so they will fill the disk: unless you purge them yourself, set ${lines.join(" and ")}, with SET GLOBAL and in the option file`,
  ];
}

/** Says that the readings cannot recognise a restore of `data` alone. They count the server as fit. */
export function oldTablesCautions({ oldTables: { failure } }: Server): string[] {
  if (failure === null) return [];
  return [`whether this server's tables are older than its binary log could not be checked: ${failure}`];
}

/** Finds settings with which a new primary, which has no replica at first, would hold its commits. */
export function semiSyncCautions(variables: Row): string[] {
  const prefixes = { rpl_semi_sync_master: "slave", rpl_semi_sync_source: "replica" };
  return Object.entries(prefixes).flatMap(([prefix, replica]) => {
    const [waits, timeoutMs] = [`${prefix}_wait_no_${replica}`, Number(variables[`${prefix}_timeout`])];
    if (!isOn(variables[`${prefix}_enabled`]) || !isOn(variables[waits]) || timeoutMs <= 1000) return [];
    return `after a move to this site, commits would wait up to ${timeoutMs / 1000} s for a semi-synchronous replica: set \`${waits} = OFF\`, with SET GLOBAL and in the option file`;
  });
}

/** Finds filters that SET GLOBAL or CHANGE REPLICATION FILTER has set, which the option file does not show. */
export function filterCautions(status: Row = {}): string[] {
  const filters = Object.keys(status).filter((name) => name.startsWith("Replicate_") && status[name] !== "");
  if (filters.length === 0) return [];
  return [
    `this replica may lack data, because it has ${filters.join(", ")}: remove that, and rebuild the replica`,
  ];
}

/** The `required` variables that would be wrong after the next start. */
export async function unmetOptions(server: Server, required: Row): Promise<string[]> {
  const options = await server.options();
  const { kind } = server.config;
  const defaults: Row = {
    innodb_flush_log_at_trx_commit: "1",
    ...(kind === "mysql" && {
      log_bin: "ON",
      sync_binlog: "1",
      log_replica_updates: options["log_slave_updates"] ?? "ON",
    }),
  };
  return Object.entries(required).flatMap(([name, value = ""]) => {
    const next = (options[name] ?? defaults[name] ?? "OFF").toUpperCase();
    const isKept = name === "log_bin" ? next !== "OFF" : next === value || (isOn(next) && isOn(value));
    return isKept ? [] : name;
  });
}

/** The `required` variables that are right in the running server, but not for its next start. */
export async function restartCautions(server: Server, required: Row, variables: Row): Promise<string[]> {
  const lines = (await unmetOptions(server, required))
    .filter((name) => variables[name] === required[name])
    .map((name) => `\`${name} = ${name === "log_bin" ? variables["log_bin_basename"] : required[name]}\``);
  if (lines.length === 0) return [];
  return [
    `the server would lose settings in a restart: add ${lines.join(", ")} to its option file, and to any template that overwrites it`,
  ];
}
