/** The first dashboard login. It is granted during setup, because no token can be granted without a leader. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { AdminClient } from "../../client/admin-client.js";
import { hashToken } from "../../io/tls/logins.js";
import { DAY_MS } from "../../io/tls/verify.js";
import { pathExists } from "../path-exists.js";
import type { Machine } from "./machine.js";

const NAME = "dashboard";
const VALID_MS = 365 * DAY_MS;

/** Also its JSON form. It never holds the token, because output ends up in logs. */
export interface DashboardLogin {
  readonly url: string;
  /** Null: the file was moved away after an earlier run. */
  readonly tokenFile: string | null;
  readonly expiresWallMs: number;
}

/** Grants the token unless the cluster has it. It is saved beside the CA's key, so that one backup covers both. */
export async function ensureDashboardLogin(
  machine: Machine,
  client: AdminClient,
  address: string,
): Promise<DashboardLogin> {
  const url = `https://${address}/`;
  const file = join(machine.paths.authority, `${NAME}.token`);
  const granted = (await client.listAccess()).tokens.find(({ name }) => name === NAME);
  if (granted !== undefined)
    return { url, tokenFile: (await pathExists(file)) ? file : null, expiresWallMs: granted.expiresWallMs };
  // Always a new token, as the one in the file may have been revoked. It is saved first, so that it cannot get lost.
  const token = `pm_${randomBytes(32).toString("base64url")}`;
  await machine.install(file, `${token}\n`, "root");
  const expiresWallMs = Date.now() + VALID_MS;
  const grant = { name: NAME, role: "operator", sha256: hashToken(token), expiresWallMs } as const;
  await client.write({ kind: "access_grant", ...grant, by: "pointsman init" });
  return { url, tokenFile: file, expiresWallMs };
}

export function describeLogin({ url, tokenFile, expiresWallMs }: DashboardLogin): string {
  if (tokenFile === null)
    return `Dashboard: ${url}. Log in with the token that you saved, or run \`pointsman access grant NAME --role operator\`.`;
  const days = Math.max(0, Math.round((expiresWallMs - Date.now()) / DAY_MS));
  return `Dashboard: ${url}. Log in with the token in ${tokenFile}: for ${days} days it works at every witness, even without a leader.`;
}
