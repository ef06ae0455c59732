/** Finds what would break the protected connections between the sites, or make one direction weaker. */
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { run } from "../programs.js";
import { expiryProblem } from "../tls.js";
import { FILE_OPTIONS, lacking, securityIn } from "./conninfo.js";
import { readConfiguration } from "./recovery.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { REPLACED, SETTINGS_FILE, type Settings } from "./settings.js";

type Add = (message: string, blocks?: false | "caution") => void;

/** SQL: the primary_conninfo that an agent has written. Only superusers see the setting, which may hold a password. */
const STREAMS_WITH = `SELECT substring(convert_from(pg_read_binary_file('${SETTINGS_FILE}'), 'SQL_ASCII')
  FROM $$(?n)^primary_conninfo = '(.*) application_name=pointsman_$$)`;

/** `settings`: null if the server does not answer. */
export async function checkTls(server: Server, settings: Settings | null, add: Add): Promise<void> {
  const security = await server.loadSecurity();
  for (const option of FILE_OPTIONS) {
    const path = security[option];
    const problem = path?.startsWith("/") ? await fileProblem(server, option, path) : null;
    // libpq ignores some missing files, so a connection may always have done without.
    if (problem !== null)
      add(problem, !server.isUnderPatroni && option in server.config.security ? false : "caution");
  }
  const own = security["sslmode"]?.startsWith("verify") ? settings?.["ssl_cert_file"] : undefined;
  for (const path of [security["sslcert"], security["sslrootcert"], own]) {
    const problem = path ? await expiryProblem(resolve(server.path(), path), "reload PostgreSQL") : null;
    if (problem !== null) add(problem);
  }
  if (!server.isUnderPatroni) await checkFormer(server, add);
}

export async function fileProblem(server: Server, option: string, path: string): Promise<string | null> {
  const { name, prefix } = await server.owner();
  if ((await run("test", [...prefix, "test", "-r", path]).catch(() => null)) === null)
    return `${name} cannot read ${path}, the ${option} for other sites: correct the path, or the owner and mode of the file and its directory`;
  if (option !== "sslkey") return null;
  const { uid, mode } = await stat(path);
  if ((mode & (uid === 0 ? 0o037 : 0o077)) !== 0)
    return `PostgreSQL refuses a key that others can read: run \`chown ${name} ${path}; chmod 600 ${path}\``;
  return (await readFile(path)).includes("ENCRYPTED")
    ? `${path} needs a passphrase, which the agent cannot give: remove it with \`openssl pkey\``
    : null;
}

/** Release 0.3.0 adopted standbys without their options. Restoring them unasked could break a working stream. */
async function checkFormer(server: Server, add: Add): Promise<void> {
  const comment = new RegExp(`^${REPLACED}\\s*primary_conninfo\\b[^']*'(.*)'`, "gim");
  const lines = [...((await server.text(SETTINGS_FILE)) ?? "").matchAll(comment)].map(([, value = ""]) => ({
    file: server.path(SETTINGS_FILE),
    value,
  }));
  const former = lines.at(-1) ?? (await readConfiguration(server)).main.get("primary_conninfo");
  const lost = lacking(server.security, securityIn(former?.value ?? ""));
  if (lost !== "")
    add(
      `this host connects to other sites without ${lost}, unlike your former primary_conninfo in ${former?.file}: set the database's \`tls\` in the agent's file, or delete that line`,
      "caution",
    );
}

/** Only a standby's options can be seen from another site, so the primary's host reports for both. */
export async function checkDirections(server: Server, site: SiteId, at: Session, add: Add): Promise<void> {
  // The check of the role reports a missing grant.
  const line = server.isUnderPatroni ? "" : await at.run(STREAMS_WITH).catch(() => "");
  if (line === "") return;
  const report = (weaker: SiteId, stronger: SiteId, lost: string): void => {
    if (lost !== "")
      add(
        `as a standby, site ${weaker} connects without ${lost}, unlike site ${stronger}: set the database's \`tls\` in the agent's file at site ${weaker}`,
        "caution",
      );
  };
  report(server.place.site, site, lacking(server.security, securityIn(line)));
  report(site, server.place.site, lacking(securityIn(line), server.security));
}

/** What to do if TLS is why a login at `site` has failed; null: it is not. */
export function tlsRemedy(server: Server, site: SiteId, { message }: Error): string | null {
  const key = (ours: string, patronis: string): string =>
    server.isUnderPatroni ? `Patroni's \`${patronis}\`` : `\`${ours}\``;
  if (message.includes("does not match host name"))
    return `write a name from its certificate in \`hosts.${site}\`, or add this one to the certificate`;
  if (/certificate verify failed|root certificate file/.test(message))
    return `set ${key("tls.caFile", "sslrootcert")} to that server's CA, or renew its certificate`;
  if (message.includes("certificate authentication failed"))
    return `use a certificate for this role, or set ${key("user", "username")} to the certificate's role`;
  if (/valid client certificate| alert /.test(message))
    return `set ${key("tls.certFile", "sslcert")} to a current certificate from a CA in that server's ssl_ca_file`;
  return message.includes("does not support SSL") ? "set `ssl = on` there" : null;
}
