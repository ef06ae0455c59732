/**
 * The certificate that the cluster's CA gives to a server without one. Its key is made here, and stays here.
 *
 * The files are outside the data directory, which is copied to other sites, and outside /etc/pointsman, because the
 * server still needs them once Pointsman is gone.
 */
import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from "node:crypto";
import { chmod, mkdir, open, readFile, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { exists, syncDirectory } from "../../../io/files.js";
import { authorityName, isOwnAuthority, isSignedBy } from "../../../io/tls/chain.js";
import { certificatesIn } from "../../../io/tls/credentials.js";
import { newKey } from "../../../io/tls/issue.js";
import { nullIfMissing } from "../directory.js";
import { SetupError, type Task } from "./product.js";

/** The cluster's CA, as a joining host reaches it. */
export interface Issuer {
  /** The text of the cluster's ca.crt. */
  readonly ca: string;
  /** A certificate for this site's server, in PEM. */
  issue(key: KeyObject): Promise<string>;
}

export interface CertificateFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export const PRIVATE_LINK = "if the link between the sites is private, join every site with --private-link";

const USUAL_FOLDER = "/etc/ssl";
/** AppArmor lets MySQL and MariaDB read little outside this folder. */
export const CONFINED_FOLDER = "/etc/mysql";

/** The files that the setup has given that group's server; null: none. */
export async function findCertificate(group: string): Promise<CertificateFiles | null> {
  for (const files of [USUAL_FOLDER, CONFINED_FOLDER].map((parent) => filesIn(parent, group)))
    if (await exists(files.certFile)) return files;
  return null;
}

function filesIn(parent: string, group: string): CertificateFiles {
  const folder = join(parent, `pointsman-${group}`);
  return {
    caFile: join(folder, "ca.crt"),
    certFile: join(folder, "server.crt"),
    keyFile: join(folder, "server.key"),
  };
}

/**
 * Writes or renews the files, and resolves with whether any has changed. `owner`: the server's user. A certificate is
 * replaced if its name or its CA is no longer the right one.
 */
export async function storeCertificate(
  files: CertificateFiles,
  issuer: Issuer,
  owner: Owner,
): Promise<boolean> {
  const [ca, cert, key] = await Promise.all([files.caFile, files.certFile, files.keyFile].map(textOf));
  const ownKey = key ?? newKey();
  const issued = new X509Certificate(await issuer.issue(createPublicKey(ownKey)));
  const old = cert ? new X509Certificate(cert) : null;
  const trusted = certificatesIn(issuer.ca, "the CA");
  const isCurrent =
    old?.checkPrivateKey(createPrivateKey(ownKey)) === true &&
    old.subjectAltName === issued.subjectAltName &&
    trusted.some((one) => isSignedBy(old, one) && isSignedBy(issued, one));
  // The operator's own CAs stay. So does the cluster's former one, for the sites that have yet to renew.
  const stays = (one: X509Certificate): boolean =>
    !isOwnAuthority(authorityName(one)) || (old !== null && !isCurrent && isSignedBy(old, one));
  const further = (ca ? certificatesIn(ca, files.caFile) : []).filter(
    (one) => stays(one) && !trusted.some(({ raw }) => raw.equals(one.raw)),
  );
  const bundle = [...trusted, ...further].join("");
  if (!key) await write(files.keyFile, ownKey, owner);
  if (bundle !== ca) await write(files.caFile, bundle);
  if (!isCurrent) await write(files.certFile, String(issued));
  return !isCurrent || bundle !== ca;
}

/** Gives the task's server its files, below `parent` if that exists. */
export async function provideCertificate(
  task: Task,
  issuer: Issuer,
  owner: Owner,
  parent = USUAL_FOLDER,
): Promise<CertificateFiles> {
  const files = filesIn((await exists(parent)) ? parent : USUAL_FOLDER, task.place.group);
  await storeCertificate(files, issuer, owner);
  return files;
}

/** Whether that path, at any site, is the certificate that the setup provides. */
export function isFromCluster({ place }: Task, path = ""): boolean {
  return path.endsWith(`/pointsman-${place.group}/server.crt`);
}

/** Throws if only this site was told that the link is private. `theirs`: the path of the primary's certificate. */
export function requireSameLink(task: Task, theirs?: string): void {
  if (task.issuer !== null || !isFromCluster(task, theirs)) return;
  throw new SetupError(
    `site ${task.serving} encrypts replication, so every site must: leave out --private-link`,
  );
}

function textOf(path: string): Promise<string | null> {
  return readFile(path, "utf8").catch(nullIfMissing);
}

/** Only `owner` may read the file; without one, everybody. */
async function write(path: string, text: string, owner?: Owner): Promise<void> {
  if ((await mkdir(dirname(path), { recursive: true })) !== undefined) await chmod(dirname(path), 0o755);
  const file = await open(`${path}.new`, "w", 0o600);
  try {
    await (owner === undefined ? file.chmod(0o644) : file.chown(owner.uid, owner.gid));
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.new`, path);
  await syncDirectory(dirname(path));
}
