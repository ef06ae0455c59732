/**
 * Finds the logins that only the primary admits. Accounts are replicated, unless they are older than replication, or
 * were changed without the binary log or behind a filter. Plugins and settings are not. Reading needs only `SELECT`.
 */
import type { SiteId } from "../../../core/base/ids.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { listed, loginFaults, type MissingLogin } from "../differences.js";
import { poll } from "../poll.js";
import { readVariables } from "./cautions.js";
import { isWithin } from "./gtids.js";
import { nextVariables } from "./next-start.js";
import { isOn, type Server } from "./server.js";
import { quote, type Row, type Session } from "./session.js";
import { readState } from "./state.js";

/** A replica that lags by more is unfit by default. */
const CATCH_UP_MS = 10_000;
/** The plugins whose hashes have no salt, so that another hash means another password. */
const UNSALTED = ["mysql_native_password", "mysql_old_password", "ed25519"];

/** A hash would do for guessing the password, so only its digest is fetched. */
const COLUMNS = `user user, host host, plugin plugin, SHA2(authentication_string, 256) digest, ssl_type tls,
  BINARY password_expired = 'Y' isExpired`;
const SQL = {
  mariadb: {
    accounts: `SELECT ${COLUMNS}, JSON_CONTAINS(priv, 'true', '$.account_locked') isLocked
      FROM mysql.user JOIN mysql.global_priv USING (user, host) WHERE BINARY is_role = 'N'`,
    roles:
      "SELECT CONCAT(user, '@', host) account, CONCAT('the role ', role) privilege FROM mysql.roles_mapping",
    hasTls: "SELECT @@have_ssl = 'YES'",
  },
  mysql: {
    accounts: `SELECT ${COLUMNS}, account_locked = 'Y' isLocked FROM mysql.user WHERE TRUE`,
    roles:
      "SELECT CONCAT(to_user, '@', to_host) account, CONCAT('the role ', from_user) privilege FROM mysql.role_edges",
    hasTls:
      "SELECT value = 'Yes' FROM performance_schema.tls_channel_status WHERE channel = 'mysql_main' AND property = 'Enabled'",
  },
} as const;
/** Leaves out the accounts that each host has for itself. */
const OF_CLIENTS = `BINARY host <> BINARY LOWER(@@hostname)
  AND NOT (host IN ('localhost', '127.0.0.1', '::1') AND user IN ('root', 'mysql', 'debian-sys-maint'))`;
/** The privileges for data. The others change from one version to the next. */
const RIGHTS = [
  "'*' db, '*' name FROM information_schema.user_privileges",
  "table_schema db, '*' name FROM information_schema.schema_privileges",
  "table_schema db, table_name name FROM information_schema.table_privileges",
].map(
  (rest) => `SELECT REPLACE(grantee, '''', '') account, privilege_type privilege, ${rest}
    WHERE privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE', 'EXECUTE')`,
);
const ACTIVE_PLUGINS = "SELECT plugin_name FROM information_schema.plugins WHERE plugin_status = 'ACTIVE'";
/** The plugins that need no option: those that are built in, and those that a copy lists. */
const GIVEN_PLUGINS = `${ACTIVE_PLUGINS} AND (plugin_library IS NULL OR BINARY plugin_name IN (SELECT BINARY name FROM mysql.plugin))`;

interface Account {
  readonly host: string;
  readonly plugin: string;
  readonly digest: string;
  /** It has a `REQUIRE` clause. */
  readonly needsTls: boolean;
  /** It is locked, or its password has expired. */
  readonly isBarred: boolean;
  /** Its roles and privileges, each with all that would do in its place. */
  readonly privileges: Map<string, readonly string[]>;
}

/** What decides whom a server admits. */
interface Admission {
  /** By `user@host`. */
  readonly accounts: ReadonlyMap<string, Account>;
  readonly plugins: readonly string[];
  readonly hasTls: boolean;
  readonly variables: Row;
}

/** `which`: a condition on the accounts. */
async function readAdmission(
  server: Server,
  session: Session,
  which: string,
  signal: AbortSignal,
): Promise<Admission> {
  const sql = server.config.kind === "mysql" ? SQL.mysql : SQL.mariadb;
  // The agents try their own logins.
  const query = `${sql.accounts} AND ${which} AND user <> ${quote(server.config.user)} ORDER BY user, host`;
  const [rows = [], ...granted] = await session.run([query, sql.roles, ...RIGHTS].join(";"), signal);
  const accounts = new Map<string, Account>();
  for (const { user, host = "", plugin = "", digest = "", tls, isLocked, isExpired } of rows) {
    const isBarred = isLocked === "1" || isExpired === "1";
    accounts.set(`${user}@${host}`, {
      host,
      plugin,
      digest,
      needsTls: !!tls,
      isBarred,
      privileges: new Map(),
    });
  }
  for (const { account = "", privilege = "", db, name } of granted.flat()) {
    const on = (scope: string): string => (db === undefined ? privilege : `${privilege} on ${scope}`);
    accounts.get(account)?.privileges.set(on(`${db}.${name}`), [`${db}.${name}`, `${db}.*`, "*.*"].map(on));
  }
  return {
    accounts,
    plugins: await session.column(ACTIVE_PLUGINS, signal),
    hasTls: (await session.column(sql.hasTls, signal))[0] === "1",
    variables: await readVariables(session, signal),
  };
}

/** For the logins that this server's plugins and settings would refuse, whatever accounts it has. */
function settingFaults(
  { place }: Server,
  ours: Omit<Admission, "accounts">,
  theirs: Admission,
  site: SiteId,
): HostFault[] {
  const isOnlyHere = (name: string): boolean => isOn(ours.variables[name]) && !isOn(theirs.variables[name]);
  const missing: MissingLogin[] = [];
  if (theirs.hasTls && !ours.hasTls) missing.push({ name: "logins with TLS", why: "TLS is not set up here" });
  if (isOnlyHere("require_secure_transport"))
    missing.push({ name: "logins without TLS", why: "require_secure_transport is on here" });
  for (const [name, { host, plugin, isBarred }] of theirs.accounts) {
    if (isBarred) continue;
    const isHostName = /[a-z]/i.test(host) && !host.includes(":") && host !== "localhost";
    if (theirs.plugins.includes(plugin) && !ours.plugins.includes(plugin))
      missing.push({ name, why: `the plugin ${plugin} is not loaded here` });
    else if (isHostName && isOnlyHere("skip_name_resolve"))
      missing.push({ name, why: "skip_name_resolve is on here" });
  }
  return loginFaults(
    missing,
    place.intended ?? [],
    site,
    "correct this server's option file, and restart it",
  );
}

function hasOtherHash(here: Account, there: Account): boolean {
  return here.plugin !== there.plugin || here.digest !== there.digest;
}

function whyRefused(here: Account, there: Account): string | null {
  if (here.isBarred) return "it is locked or expired here";
  if (here.needsTls && !there.needsTls) return "it requires TLS here";
  if (here.plugin === there.plugin && UNSALTED.includes(here.plugin) && hasOtherHash(here, there))
    return "it has another password here";
  const lacking = [...there.privileges]
    .filter(([, sufficient]) => !sufficient.some((one) => here.privileges.has(one)))
    .map(([privilege]) => privilege);
  return lacking.length === 0 ? null : `it lacks ${lacking.sort()[0]} here`;
}

interface Comparison {
  readonly missing: MissingLogin[];
  /** The accounts whose password may or may not be the same. */
  readonly doubtful: string[];
}

function compareAccounts(ours: Admission, theirs: Admission): Comparison {
  const found: Comparison = { missing: [], doubtful: [] };
  for (const [name, there] of theirs.accounts) {
    if (there.isBarred) continue;
    const here = ours.accounts.get(name);
    const why = here && whyRefused(here, there);
    if (why !== null) found.missing.push({ name, ...(why && { why }) });
    else if (here && hasOtherHash(here, there)) found.doubtful.push(name);
  }
  return found;
}

function caution(message: string): HostFault {
  return { code: "database_caution", message, blocks: false };
}

/** For a replica of `site`, at which `primary` is logged in. Rejects if they cannot be compared. */
export async function runningLoginFaults(
  server: Server,
  own: Session,
  site: SiteId,
  primary: Session,
  signal: AbortSignal,
): Promise<HostFault[]> {
  // An account for this host's name is one of the clients' at the primary.
  const read = (session: Session): Promise<Admission> =>
    readAdmission(server, session, session === primary ? OF_CLIENTS : "TRUE", signal);
  const [theirs, first] = [await read(primary), await read(own)];
  const faults = settingFaults(server, first, theirs, site);
  const suspects = compareAccounts(first, theirs);
  if (suspects.missing.length + suspects.doubtful.length === 0) return faults;

  // A change may be on its way. So an account counts only if it differs from the primary's both before and afterwards.
  const { executed } = await readState(server, primary, signal);
  const hasCaughtUp = async (): Promise<boolean> =>
    isWithin(executed, (await readState(server, own, signal)).executed);
  if (!(await poll(hasCaughtUp, signal, CATCH_UP_MS)))
    return [
      ...faults,
      caution(`accounts differ from those at site ${site}, perhaps because this replica lags`),
    ];
  const ours = await read(own);
  const [before, after] = [compareAccounts(ours, theirs), compareAccounts(ours, await read(primary))];
  const missing = after.missing.filter(({ name }) => before.missing.some((one) => one.name === name));
  const remedy = "repeat its `CREATE USER IF NOT EXISTS`, `ALTER USER` and `GRANT` on the primary";
  faults.push(...loginFaults(missing, server.place.intended ?? [], site, remedy));
  const doubtful = listed(after.doubtful.filter((name) => before.doubtful.includes(name)));
  const message = `the passwords of ${doubtful} cannot be compared, because site ${site} stores them differently: set them again on the primary`;
  return doubtful === "" ? faults : [...faults, caution(message)];
}

/** For a server that has yet to follow `site`. It will get that site's accounts, but keep its own option files. */
export async function stoppedLoginFaults(
  server: Server,
  site: SiteId,
  primary: Session,
  signal: AbortSignal,
): Promise<HostFault[]> {
  const variables = await nextVariables(server);
  const theirs = await readAdmission(server, primary, OF_CLIENTS, signal);
  const given = await primary.column(GIVEN_PLUGINS, signal);
  const willLoad = (plugin: string): boolean => {
    const option = variables[plugin.toLowerCase()];
    return option === undefined ? given.includes(plugin) : option !== "OFF";
  };
  // MySQL makes a certificate if it has none.
  const hasTls = variables["have_ssl"] !== "DISABLED" && variables["tls_version"] !== "";
  const ours = { plugins: theirs.plugins.filter(willLoad), hasTls, variables };
  return settingFaults(server, ours, theirs, site);
}
