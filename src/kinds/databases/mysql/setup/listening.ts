/** Where MySQL or MariaDB listens, and which of its accounts other hosts could use. */
import { isLoopback } from "../../../../io/tls/warnings.js";
import { isWildcard, MYSQL_LIST, readList, virtualAddresses } from "../../listening.js";
import { run } from "../../programs.js";
import { sitesAddresses } from "../../setup/addresses.js";
import { type OutsideLogin, planListening, type Standing } from "../../setup/listening.js";
import { SetupError, type Task } from "../../setup/product.js";
import { MYSQL } from "../mysql.js";
import type { Server } from "../server.js";
import type { Row } from "../session.js";

const QUERY_MS = 15_000;
const WITH_PASSWORD = "('', 'mysql_native_password', 'caching_sha2_password', 'sha256_password')";

/** Only an administrator can list the accounts, and root needs a password. */
export class AccountsUnknown extends Error {}

export interface Binding {
  readonly settings: Row;
  readonly lines: readonly string[];
}

/** `values`: the server's variables, or else its options. Throws `SetupError`, and what `standing` does. */
export async function planBinding(task: Task, values: Row, standing: Standing): Promise<Binding> {
  const present = values["bind_address"] || "*";
  const { value, lines } = await planListening(task, MYSQL_LIST, present, standing);
  const list = await readList(MYSQL_LIST, value);
  if (value !== present && list.some(({ addresses }) => addresses.some(isWildcard)))
    throw new SetupError(
      `${task.instance.name} would need \`bind_address = ${value}\`, but takes no wildcard in a list: name its addresses there`,
    );
  return { settings: value === present ? {} : { bind_address: value }, lines };
}

/** MySQL's X protocol has a port of its own, and listens at every address by default. `theirs`: the primary's. */
export function xProtocolSettings({ dialect }: Server, options: Row, theirs: Row): Row {
  const isEverywhere = (text?: string): boolean => ["*", "0.0.0.0", "::"].includes(text ?? "");
  const isWider =
    isEverywhere(options["mysqlx_bind_address"] ?? "*") && !isEverywhere(theirs["mysqlx_bind_address"]);
  // Without `loose`, a server whose plugin is turned off would not start.
  return dialect === MYSQL && isWider ? { loose_mysqlx_bind_address: "127.0.0.1" } : {};
}

/** `administrator`: the client's command, if root needs no password. Throws `AccountsUnknown`. */
export async function outsideAccounts(
  server: Server,
  canLogIn: boolean,
  administrator: readonly string[] | null,
): Promise<OutsideLogin[]> {
  // MariaDB's table is a view, whose texts cannot be compared with those of another collation.
  const isUsable = `CAST(${server.dialect === MYSQL ? "account_locked" : "is_role"} AS BINARY) = 'N'`;
  const query = `SELECT CONCAT(LENGTH(authentication_string) > 0 OR CAST(plugin AS BINARY) NOT IN ${WITH_PASSWORD}, ' ', host, ' ', user) FROM mysql.user WHERE ${isUsable}`;
  if (!canLogIn && administrator === null) throw new AccountsUnknown();
  const rows = canLogIn
    ? await server.sql.column(query)
    : (
        await run("listing the accounts", [...(administrator ?? []), "-NBe", query], { timeoutMs: QUERY_MS })
      ).split("\n");
  const inside = [...(await sitesAddresses(server.config.hosts)), ...virtualAddresses(server.place)];
  return rows.flatMap((row) => {
    const [flag, host = "", ...user] = row.split(" ");
    if (isLoopback(host) || inside.includes(host)) return [];
    return { name: `the account '${user.join(" ")}'@'${host}'`, needsPassword: flag === "1" };
  });
}
