/**
 * Compares what clients depend on, and replication does not carry: access rules, settings, extensions and collations.
 *
 * The replication role cannot see most of that, and a grant would also show it passwords. But it can read the data
 * directory, so the primary's agent keeps a profile there, without secrets, and each standby's agent compares its own.
 */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts } from "../../../core/model/database/data.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { differingSettings, listed } from "../differences.js";
import type { Server } from "./server.js";
import type { Settings } from "./settings.js";

/** The primary's profile. Backups skip this name. */
const FILE = "pgsql_tmp.profile";
const LOOK_EVERY_MS = 15_000;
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

/** Lines for replication name the other hosts, and the check tries those logins. Other options may hold passwords. */
const query = (user: string): string => `SELECT json_build_object(
  'settings', (SELECT json_object_agg(name, replace(value, ', ', ',')) FROM (${SETTINGS}) s WHERE value IS NOT NULL),
  'rules', ARRAY(SELECT CASE WHEN error IS NOT NULL OR type IS NULL THEN 'an invalid line' ELSE concat_ws(' ', type, array_to_string(database, ','),
      array_to_string(user_name, ','), address, netmask, auth_method, (SELECT string_agg(o, ' ') FROM unnest(options) o
        WHERE o ~ '^(map|clientcert|include_realm|krb_realm|pamservice|ldap(basedn|prefix|suffix|search[a-z]+))=')) END
    FROM pg_hba_file_rules WHERE type IS NULL OR database <> '{replication}' AND user_name <> ARRAY['${user}']),
  'maps', ARRAY(SELECT concat_ws(' ', map_name, sys_name, pg_username) FROM pg_ident_file_mappings WHERE pg_username <> '${user}'))`;

/** Agents of other releases read the profile too, so only add to it. */
interface Profile {
  readonly settings: Settings;
  readonly rules: readonly string[];
  readonly maps: readonly string[];
}

/** Uses a connection of its own, because an error, such as for a missing locale, ends the connection. */
function readProfile(server: Server): Promise<string> {
  const session = server.local();
  return session.run(query(server.config.user)).finally(() => session.end());
}

export class ProfileUpkeep {
  readonly #server: Server;
  #unwritten: string | null = null;
  #lookAtMs = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  onRead(facts: DataFacts): DataFacts {
    // Commits are held during a switch, which must not be slowed down.
    if (facts.role !== "primary" || facts.holdsCommits) return facts;
    // The check reports a profile that cannot be read.
    if (performance.now() >= this.#lookAtMs) void this.#look().catch(() => {});
    return this.#unwritten === null ? facts : { ...facts, needsUpkeep: true };
  }

  async #look(): Promise<void> {
    this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
    const profile = await readProfile(this.#server);
    this.#unwritten = profile === (await this.#server.text(FILE)) ? null : profile;
  }

  async run(): Promise<void> {
    if (this.#unwritten !== null) await this.#server.write(FILE, this.#unwritten);
    this.#unwritten = null;
  }
}

/** The cautions of this server. `isStandby`: compare it with the other sites' primary. */
export async function differences(
  server: Server,
  isStandby: boolean,
  signal: AbortSignal,
): Promise<string[]> {
  try {
    const ours: Profile = JSON.parse(await readProfile(server));
    const asked = (isStandby ? server.others : []).flatMap((site) =>
      server
        .membersAt(site)
        .map(async (address) => ({ site, theirs: await profileAt(server, address, signal) })),
    );
    const answers = await Promise.all(asked);
    const compared = answers.flatMap(({ site, theirs }) =>
      theirs === null || theirs instanceof Error ? [] : [compare(ours, theirs, site)],
    );
    // Without a profile, any server that could not be read may be the primary.
    if (compared.length === 0) for (const { theirs } of answers) if (theirs instanceof Error) throw theirs;
    return compared.flat();
  } catch (error) {
    return [
      `pg_hba.conf and the settings could not be compared between the sites: ${(error as Error).message}`,
    ];
  }
}

/** Null: that server is down, is a standby, or has no profile yet because no agent manages it. */
async function profileAt(
  server: Server,
  address: HostPort,
  signal: AbortSignal,
): Promise<Profile | Error | null> {
  const read = `SELECT encode(pg_read_binary_file('${FILE}', 0, (pg_stat_file('${FILE}', true)).size, true), 'base64') WHERE NOT pg_is_in_recovery()`;
  const ask = (): Promise<string> => server.remote(address, (session) => session.run(read));
  // The second try is for a server that was just starting.
  const text = await ask().catch(async () =>
    (await server.isListening(address, signal)) ? ask().catch((error: Error) => error) : "",
  );
  if (text instanceof Error) return text;
  return text === "" ? null : JSON.parse(Buffer.from(text, "base64").toString());
}

function compare(ours: Profile, theirs: Profile, site: SiteId): string[] {
  const onlyIn = (one: Profile, other: Profile, where: string): string[] => {
    const known = new Set([...other.rules, ...other.maps]);
    return [...one.rules, ...one.maps]
      .filter((line) => !known.has(line))
      .map((line) => `\`${line}\` is only ${where}`);
  };
  const access = [...onlyIn(theirs, ours, `at ${site}`), ...onlyIn(ours, theirs, "here")];
  // The first line that matches decides, so a repeated one has no effect.
  if (access.length === 0 && [...new Set(ours.rules)].join() !== [...new Set(theirs.rules)].join())
    access.push(`the lines have another order at ${site}`);
  const settings = differingSettings(Object.keys(ours.settings), ours.settings, theirs.settings, site);
  const found: string[] = [];
  if (access.length > 0)
    found.push(
      `a move may change who can log in (${listed(access)}): give both servers the same pg_hba.conf and pg_ident.conf, and reload`,
    );
  if (settings.length > 0)
    found.push(
      `a move would change what clients get (${listed(settings)}): give both servers the same settings and packages`,
    );
  return found;
}
