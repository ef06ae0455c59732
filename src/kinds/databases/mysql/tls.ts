/** TLS between the sites: the options for replication and copies, and what would break them. */
import { resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { run } from "../programs.js";
import { expiryProblem } from "../tls.js";
import type { MysqlConfig, Server } from "./server.js";
import { codeOf, quote, type Row } from "./session.js";

const COLUMNS: Row = { ca: "CA_File", cert: "Cert", key: "Key" };

/** The TLS files, each with the last word of the options that name it. An empty path stands for no file. */
function filesOf(config: MysqlConfig): [string, string][] {
  const { tls } = config;
  if (tls === undefined) return [];
  const files = Object.entries({ ca: tls.caFile ?? "", cert: tls.certFile ?? "", key: tls.keyFile ?? "" });
  // `require` takes nothing away. Since 11.4, MariaDB verifies a server by the password even without a CA.
  return verifies(config) ? files : files.filter(([, path]) => path !== "");
}

function verifies({ tls }: MysqlConfig): boolean {
  return tls !== undefined && tls.mode !== "require";
}

/** The TLS options for `Dialect.changeSource`. */
export function streamOptions(config: MysqlConfig): string[] {
  const files = filesOf(config).map(([word, path]) => `SSL_${word} = ${quote(path)}`);
  return verifies(config) ? [...files, "SSL_VERIFY_SERVER_CERT = 1"] : files;
}

/** Whether SHOW REPLICA STATUS differs from those options. */
export function lacksStreamOptions(config: MysqlConfig, status: Row): boolean {
  const wanted = [
    ...filesOf(config).map(([word, path]) => [COLUMNS[word], path]),
    ...(config.tls ? [["Allowed", "Yes"]] : []),
    ...(verifies(config) ? [["Verify_Server_Cert", "Yes"]] : []),
  ];
  return wanted.some(([name, value]) => status[`Source_SSL_${name}`] !== value);
}

/** The TLS options for MariaDB's client programs. */
export function programOptions(config: MysqlConfig): string[] {
  const files = filesOf(config).flatMap(([word, path]) => (path === "" ? [] : `--ssl-${word}=${path}`));
  return config.tls ? [...files, verifies(config) ? "--ssl-verify-server-cert" : "--ssl"] : [];
}

/** The statements that go before MySQL's CLONE. */
export function cloneSettings(config: MysqlConfig): string {
  return filesOf(config)
    .map(([word, path]) => `SET GLOBAL clone_ssl_${word} = ${path === "" ? "DEFAULT" : quote(path)}; `)
    .join("");
}

/** The agent reads the files as root, so its own login does not show that the server can. */
export async function unreadableFile(server: Server): Promise<string | null> {
  const { name, prefix } = await server.owner();
  for (const [word, path] of filesOf(server.config))
    if (path !== "" && (await run("test", [...prefix, "test", "-r", path]).catch(() => null)) === null)
      return `${name} cannot read ${path} (\`tls.${word}File\`): correct the path, or the owner and mode of the file and its directory`;
  return null;
}

/** Finds TLS files that are unreadable, expire or would be dropped. `status`: SHOW REPLICA STATUS, if any. */
export async function tlsProblems(server: Server, variables: Row, status: Row = {}): Promise<string[]> {
  const { tls } = server.config;
  if (tls === undefined)
    return status["Source_SSL_CA_File"] || status["Source_SSL_Cert"]
      ? [
          "replication uses certificates, but would not after a switch: set the database's `tls` at every site, or drop them with `STOP REPLICA; RESET REPLICA ALL`",
        ]
      : [];
  const reload = `run \`${server.config.kind === "mysql" ? "ALTER INSTANCE RELOAD TLS" : "FLUSH LOCAL SSL"}\``;
  const expiries = [tls.caFile, tls.certFile, verifies(server.config) && variables["ssl_cert"]].map((path) =>
    path ? expiryProblem(resolve(server.path(), path), reload) : null,
  );
  return (await Promise.all([unreadableFile(server), ...expiries])).filter((problem) => problem !== null);
}

/** What to do if TLS is why a login at `site` has failed; null: it is not. */
export function tlsRemedy(error: unknown, site: SiteId): string | null {
  const code = codeOf(error);
  if (code === "HANDSHAKE_NO_SSL_SUPPORT")
    return "set `ssl_cert` and `ssl_key` in its option file, and restart it";
  if (code === "HANDSHAKE_SSL_ERROR")
    return `it needs a current certificate from a CA in \`tls.caFile\`, for the name in \`hosts.${site}\``;
  return code.startsWith("ERR_SSL_")
    ? "set `tls.certFile` to a current certificate from a CA in its `ssl_ca`"
    : null;
}
