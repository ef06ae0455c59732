/** Finds out why a primary takes no writes, without a commit of its own. */
import { list } from "../directory.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";

/** Where a role or a database turns the setting off again, it is a precaution, and clients can write. */
const STATE = `pg_current_wal_flush_lsn() AS flushed,
  (SELECT min(wait_event) FROM pg_stat_activity WHERE wait_event ~* '^WAL(Init)?(Write|Sync)$') AS wait,
  current_setting('default_transaction_read_only')::bool AND NOT EXISTS (
    SELECT FROM pg_db_role_setting, unnest(setconfig) line WHERE line ~* '^default_transaction_read_only=(of|f|n|0)')
  AND (SELECT source NOT IN ('user', 'database', 'database user') FROM pg_settings
    WHERE name = 'default_transaction_read_only') AS "isReadOnly"`;

const TABLESPACES =
  "oid, quote_ident(spcname) AS name FROM pg_tablespace WHERE oid IN (SELECT dattablespace FROM pg_database)";

/**
 * Writes a temporary file in a tablespace, and prints the error, if any, without losing the connection. A commit would
 * prove less: the log has its space in advance, and the server crashes when that runs out.
 *
 * A server that cannot create the file there silently uses another tablespace, so the query also looks for its file.
 *
 * `\gexec` cannot run this for each tablespace: psql 18 does not put its errors in LAST_ERROR_MESSAGE.
 */
const spill = ({ oid, name }: Tablespace): string => `\\set ON_ERROR_STOP off
\\set LAST_ERROR_MESSAGE ''
SET LOCAL temp_tablespaces = ${name} \\; SET LOCAL work_mem = 64 \\; SET LOCAL temp_file_limit = -1 \\;
  SELECT 'could not create a temporary file' FROM generate_series(1, 20000) n WHERE CASE WHEN n = 20000
    THEN NOT EXISTS (SELECT FROM pg_ls_tmpdir(${oid}) WHERE name LIKE 'pgsql_tmp' || pg_backend_pid() || '.%') END;
\\set ON_ERROR_STOP on
\\echo :LAST_ERROR_MESSAGE
`;

interface Tablespace {
  readonly oid: string;
  readonly name: string;
}

interface State {
  readonly flushed: string;
  /** How a process waits for the log's disk. Waits for a lock or for a standby have other names. */
  readonly wait: string | null;
  readonly isReadOnly: boolean;
}

export class Writes {
  readonly #session: Session;
  #flushed = "";

  constructor(session: Session) {
    this.#session = session;
  }

  async writeFailure(hasDiskFailed: boolean): Promise<string | null> {
    for (const tablespace of hasDiskFailed ? await this.#session.rows<Tablespace>(TABLESPACES) : []) {
      const error = await this.#session.run(spill(tablespace));
      // The name of the temporary file would change the text each time.
      if (error !== "") return error.replace(/ ".*"/, "");
    }
    const { flushed, wait, isReadOnly } = await this.#session.row<State>(
      `${STATE} WHERE NOT pg_is_in_recovery()`,
    );
    const isStuck = wait !== null && flushed === this.#flushed;
    this.#flushed = flushed;
    if (isReadOnly) return "default_transaction_read_only is on";
    return isStuck ? `commits hang in ${wait}` : null;
  }
}

export async function directories(server: Server): Promise<string[]> {
  const tablespaces = await list(server.path("pg_tblspc")).catch(() => []);
  return [server.path(), server.path("pg_wal"), ...tablespaces.map((name) => server.path("pg_tblspc", name))];
}
