/** The accounts that MySQL or MariaDB lacks: one for the agent, and one for each site's host. */
import { createHash } from "node:crypto";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { sitesAddresses } from "../../setup/addresses.js";
import { MARIADB } from "../mariadb.js";
import { missingGrants } from "../proof.js";
import type { Server } from "../server.js";
import { quote } from "../session.js";

/**
 * Commands for the primary. `client`: a command that runs SQL as an administrator.
 * `canLogIn`: the agent's own account works, so the other accounts' grants can be read.
 */
export async function accountLines(
  server: Server,
  client: string,
  canLogIn: boolean,
  signal: AbortSignal,
): Promise<string[]> {
  const { user, hosts, secretFile } = server.config;
  const takesHash = server.dialect === MARIADB;
  const identified = takesHash
    ? `IDENTIFIED BY PASSWORD '${hashOf(await server.password())}'`
    : "IDENTIFIED BY '$password'";
  const statements: string[] = [];
  for (const host of ["localhost", ...(await sitesAddresses(hosts))]) {
    const account = `${user}@${quote(host)}`;
    // EVENT lets a replica's agent see which events are enabled.
    const needed =
      host === "localhost" ? ["SUPER", "SHUTDOWN"] : [...new Set([...server.dialect.grants, "EVENT"])];
    const missing = canLogIn
      ? await missingGrants(server.sql, needed, signal, account).catch(() => null)
      : null;
    if (missing === null)
      statements.push(
        `CREATE USER IF NOT EXISTS ${account} ${identified};`,
        `ALTER USER ${account} ${identified};`,
      );
    if (missing !== "")
      statements.push(
        `GRANT ${host === "localhost" ? "ALL" : (missing ?? needed.join(", "))} ON *.* TO ${account};`,
      );
  }
  if (statements.length === 0) return [];
  // MySQL needs the plain password, but leaves it out of its logs.
  const read = takesHash ? [] : [`password=$(sed "s/['\\\\\\\\]/&&/g" ${shellWord(secretFile)})`];
  return [...read, `${client} <<END`, ...statements, "END"];
}

/** The hash for MariaDB's mysql_native_password. A plain password would show in MariaDB's binary log. */
function hashOf(password: string): string {
  const once = createHash("sha1").update(password).digest();
  return `*${createHash("sha1").update(once).digest("hex").toUpperCase()}`;
}
