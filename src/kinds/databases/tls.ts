/** TLS between the sites' servers, and for the agent's own connections to them. */
import { readFile } from "node:fs/promises";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { certificatesIn } from "../../io/tls/credentials.js";
import { EXPIRY_DAYS, formatDate, warningTime } from "../../io/tls/verify.js";
import { DatabaseError } from "./error.js";

export interface DatabaseTls {
  readonly mode: "verify-full" | "verify-ca" | "require";
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
}

export interface ClientTls {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  readonly rejectUnauthorized: boolean;
  checkServerIdentity(name: string, certificate: PeerCertificate): Error | undefined;
}

/** Node's options for the server that `hosts` calls `host`. The files are read each time, as they get renewed. */
export async function clientTls(tls: DatabaseTls, host: string): Promise<ClientTls> {
  const [ca, cert, key] = await Promise.all(
    (["caFile", "certFile", "keyFile"] as const).map(async (name) => {
      const path = tls[name];
      if (path === undefined) return undefined;
      return readFile(path).catch(({ code }: NodeJS.ErrnoException) => {
        const message = `\`tls.${name}\` is ${path}, which cannot be read (${code}): correct the path`;
        throw new DatabaseError(message, "database_setup");
      });
    }),
  );
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    rejectUnauthorized: tls.mode !== "require",
    checkServerIdentity: (_name, certificate) =>
      tls.mode === "verify-full" ? checkServerIdentity(host, certificate) : undefined,
  };
}

/** Null: the file's certificate is not about to expire. `reload`: how the server gets the new one. */
export async function expiryProblem(path: string, reload: string): Promise<string | null> {
  // The login reports a file without certificates.
  const all = await readFile(path, "utf8")
    .then((text) => certificatesIn(text, path))
    .catch(() => []);
  // A file of CAs may still hold those that have been replaced.
  const last = all[0]?.ca ? all.sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0] : all[0];
  if (last === undefined || warningTime(last, EXPIRY_DAYS.warning, false) >= Date.now()) return null;
  const remedy = /\/pointsman-[^/]+\/(ca|server)\.crt$/.test(path)
    ? "replace the cluster's CA, and join this host again with `pointsman invite agent`"
    : `renew it, and ${reload}`;
  return `${path} is valid only until ${formatDate(Date.parse(last.validTo))}, and replication needs it: ${remedy}`;
}
