/**
 * Describes what clients depend on, and replication does not carry: access rules, settings, extensions and collations.
 *
 * The replication role cannot see most of that, and a grant would also show it passwords. But it can read the data
 * directory, so the primary's agent keeps a profile there, without secrets, and each standby's agent compares its own.
 */
import type { DataFacts } from "../../../core/model/database/data.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { type AccessFiles, type AccessLines, readAccessLines } from "./hba-files.js";
import { SECRET_OPTIONS } from "./hba-rule.js";
import type { Server } from "./server.js";
import { SETTINGS_FILE, type Settings } from "./settings.js";

/** The primary's profile. Backups skip this name. */
const FILE = "pgsql_tmp.profile";
const LOOK_EVERY_MS = 15_000;
const AFTER_SWITCH_MS = 1000;
/** The settings that change results or refuse clients. Tuning may well differ with the hardware. */
const NAMES =
  `shared_preload_libraries session_preload_libraries local_preload_libraries wal_level archive_mode ssl
  ssl_min_protocol_version ssl_max_protocol_version password_encryption krb_caseins_users search_path row_security
  TimeZone timezone_abbreviations DateStyle IntervalStyle lc_monetary lc_numeric lc_time extra_float_digits bytea_output
  xmlbinary xmloption client_encoding default_text_search_config default_tablespace default_table_access_method
  default_transaction_isolation default_transaction_read_only default_transaction_deferrable session_replication_role
  statement_timeout transaction_timeout lock_timeout idle_in_transaction_session_timeout idle_session_timeout
  standard_conforming_strings backslash_quote array_nulls transform_null_equals lo_compat_privileges event_triggers
  gin_fuzzy_search_limit temp_file_limit track_commit_timestamp synchronous_commit autovacuum`.split(/\s+/);

/** Where the session overrides a setting, the files say what others get. A custom setting's value may be a secret. */
const SETTINGS = `SELECT name, CASE WHEN source !~ 'client|user|database|global' THEN current_setting(name) ELSE coalesce(
    (SELECT setting FROM pg_file_settings f WHERE lower(f.name) = lower(s.name) ORDER BY seqno DESC LIMIT 1), boot_val) END AS value
  FROM pg_settings s WHERE name = ANY ('{${NAMES.join()}}')
  UNION ALL SELECT 'the list of custom settings', coalesce(string_agg(DISTINCT lower(name), ','), '') FROM pg_file_settings WHERE name LIKE '%.%'
  UNION ALL SELECT 'pg_available_extensions', string_agg(concat_ws(' ', name, default_version), ',' ORDER BY name) FROM pg_available_extensions
  UNION ALL SELECT 'the collation version of database ' || datname, pg_database_collation_actual_version(oid) FROM pg_database WHERE NOT datistemplate
  UNION ALL SELECT 'the collation version of ICU', pg_collation_actual_version(oid) FROM pg_collation WHERE collname = 'und-x-icu'`;

/** Only a string can be a secret, a path or an address. What ALTER SYSTEM has set comes with a copy. */
const WRITTEN = `SELECT json_object_agg(name, setting) FROM (
    SELECT DISTINCT ON (s.name) s.name, f.setting, f.sourcefile FROM pg_file_settings f JOIN pg_settings s ON lower(f.name) = lower(s.name)
    WHERE s.name <> 'port' AND (vartype <> 'string' OR s.name = ANY ('{${NAMES.join()}}')) ORDER BY s.name, seqno DESC) last
  WHERE sourcefile NOT LIKE '%/${SETTINGS_FILE}'`;

/** Lines for replication name the other hosts, and the check tries those logins. Other options may hold passwords. */
const query = (user: string): string => `SELECT json_build_object(
  'settings', (SELECT json_object_agg(name, replace(value, ', ', ',')) FROM (${SETTINGS}) s WHERE value IS NOT NULL),
  'rules', ARRAY(SELECT CASE WHEN error IS NOT NULL OR type IS NULL THEN 'an invalid line' ELSE concat_ws(' ', type, array_to_string(database, ','),
      array_to_string(user_name, ','), address, netmask, auth_method, (SELECT string_agg(o, ' ') FROM unnest(options) o
        WHERE o ~ '^(map|clientcert|include_realm|krb_realm|pamservice|ldap(basedn|prefix|suffix|search[a-z]+))=' AND o !~ '${SECRET_OPTIONS}')) END
    FROM pg_hba_file_rules WHERE type IS NULL OR database <> '{replication}' AND user_name <> ARRAY['${user}']),
  'maps', ARRAY(SELECT concat_ws(' ', map_name, sys_name, pg_username) FROM pg_ident_file_mappings WHERE pg_username <> '${user}'),
  'written', (${WRITTEN}),
  'isInvalid', EXISTS (SELECT FROM pg_hba_file_rules WHERE type IS NULL),
  'files', json_build_object('hba', current_setting('hba_file'), 'ident', current_setting('ident_file')))`;

/**
 * Agents of other releases read and write the profile too, so only add to it. Older ones have only `settings`, and the
 * `rules` and `maps` of the server's views.
 */
export interface Profile extends AccessLines {
  readonly settings: Settings;
  readonly access?: AccessLines;
  /** The settings in the configuration files, as they are written there. */
  readonly written?: Settings | null;
  /** The server cannot load its pg_hba.conf. */
  readonly isInvalid?: boolean;
}

/** Uses a connection of its own, because an error, such as for a missing locale, ends the connection. */
export async function readProfile(server: Server): Promise<Required<Profile>> {
  const session = server.local();
  const answer = await session.run(query(server.config.user)).finally(() => session.end());
  const { files, ...profile }: Required<Profile> & { files: AccessFiles } = JSON.parse(answer);
  return { ...profile, access: await readAccessLines(server, files) };
}

/** For the guided setup, so that a standby can compare itself before the primary is managed. Returns warnings. */
export async function writeProfile(server: Server): Promise<string[]> {
  try {
    await server.write(FILE, JSON.stringify(await readProfile(server)));
    return [];
  } catch (error) {
    return [`warning: ${whyUnwritten(error as Error)}`];
  }
}

function whyUnwritten({ message }: Error): string {
  return `this server's access rules and settings could not be saved, so a standby may not see how it differs: ${message}`;
}

export class ProfileUpkeep {
  readonly #server: Server;
  #unwritten: string | null = null;
  #lookAtMs = 0;
  #failure: Error | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  onRead(facts: DataFacts): DataFacts {
    if (facts.role !== "primary") this.#failure = null;
    // Commits are held during a switch, which must not be slowed down. The gate opens only after their release.
    if (facts.holdsCommits) this.#lookAtMs = Math.max(this.#lookAtMs, performance.now() + AFTER_SWITCH_MS);
    if (facts.role !== "primary" || facts.holdsCommits) return facts;
    // The check reports a profile that cannot be read.
    if (performance.now() >= this.#lookAtMs) void this.#look().catch(() => {});
    return this.#unwritten === null ? facts : { ...facts, needsUpkeep: true };
  }

  /** A standby cannot tell an outdated profile from a current one, so the primary has to report it. */
  get faults(): HostFault[] {
    if (this.#failure === null) return [];
    return [{ code: "database_caution", message: whyUnwritten(this.#failure), blocks: false }];
  }

  async #look(): Promise<void> {
    this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
    const profile = JSON.stringify(await readProfile(this.#server));
    this.#failure = await this.#refresh(profile).then(
      () => null,
      (error: Error) => error,
    );
  }

  async #refresh(profile: string): Promise<void> {
    const written = await this.#server.text(FILE);
    this.#unwritten = written === null ? profile : null;
    // No job runs while the group only observes, but the profile that `join` has written must not become outdated.
    if (written !== null) await this.#server.write(FILE, profile);
  }

  async run(): Promise<void> {
    if (this.#unwritten !== null) await this.#server.write(FILE, this.#unwritten);
    this.#unwritten = null;
  }
}

/** The profile of the primary at that address. Null: it is a standby, or has no profile yet. */
export async function fetchProfile(server: Server, address: HostPort): Promise<Profile | null> {
  const read = `SELECT encode(pg_read_binary_file('${FILE}', 0, (pg_stat_file('${FILE}', true)).size, true), 'base64') WHERE NOT pg_is_in_recovery()`;
  const text = await server.remote(address, (session) => session.run(read));
  return text === "" ? null : JSON.parse(Buffer.from(text, "base64").toString());
}
