/**
 * The folder of `pointsman tls`: the certificate authority, a folder for each witness and agent with the files that it
 * needs, and one file for each person.
 */
import { createPrivateKey, type KeyObject, randomUUID, X509Certificate } from "node:crypto";
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type IdentityKind, ROLES } from "../../core/model/access.js";
import { allAgents } from "../../core/model/agents/lease.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { syncDirectory } from "../../io/files.js";
import { authorityName, isSignedBy } from "../../io/tls/chain.js";
import { certificatesIn, pathsIn, readTlsFile, TlsFileError } from "../../io/tls/credentials.js";
import {
  type Authority,
  certify,
  contentsOf,
  createAuthority,
  hostsIn,
  type KeyPair,
  sign,
} from "../../io/tls/issue.js";
import { formatDate, isMachine, readIdentity } from "../../io/tls/verify.js";
import { hostsOf } from "../../io/tls/warnings.js";
import { CliError, EXIT } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";

/** How long certificates are valid unless `--days` is given. */
export const DAYS = { authority: 3653, machine: 731, person: 365 } as const;

/** Whom a certificate is for. */
export interface Subject {
  readonly kind: IdentityKind;
  readonly name: string;
  /** Only for a witness. */
  readonly hosts: readonly string[];
}

export interface Issued extends Subject {
  /** The folder of a machine, or the file of a person. */
  readonly path: string;
  /** When it expires, or its CA if that is earlier. Unit: ms since 1970. */
  readonly expiresWallMs: number;
  readonly endsWithAuthority: boolean;
  /** The name of its CA; null: the folder's ca.crt does not have it. */
  readonly signedBy: string | null;
  /** The machine joined by invitation, and only it has the key. */
  readonly lacksKey?: true;
}

/** Creates the folder, with certificates for all witnesses and agents of the configuration and for one admin. */
export async function createFolder(folder: string, config: ClusterConfig, admin: string): Promise<Issued[]> {
  for (const name of ["ca.key", "ca.crt"])
    await refuseToReplace(
      join(folder, name),
      "use `pointsman tls issue` or `pointsman tls renew`, or another folder for another cluster",
    );
  const authority = await createAuthority(config.cluster, { fromWallMs: Date.now(), days: DAYS.authority });
  await save(join(folder, "ca.key"), authority.key, 0o600);
  await save(join(folder, "ca.crt"), authority.cert, 0o644);
  const subjects: Subject[] = [
    ...config.witnesses.map((one) => ({ kind: "witness" as const, name: one.id, hosts: hostsOf(one) })),
    ...allAgents(config).map((agent) => ({ kind: "agent" as const, name: agent, hosts: [] })),
    { kind: "admin", name: admin, hosts: [] },
  ];
  return writeAll(folder, authority, subjects);
}

/** The first certificate of a name. */
export async function issue(folder: string, subject: Subject, days?: number): Promise<Issued[]> {
  const authority = await readAuthority(folder);
  await refuseToReplace(
    certificatePath(folder, subject),
    `for a new one, run \`pointsman tls renew ${subject.kind}/${subject.name}\``,
  );
  return writeAll(folder, authority, [subject], days);
}

/** New keys and certificates for these, or for all machines. A witness keeps its hosts unless others are given. */
export async function renew(folder: string, named: readonly Subject[], days?: number): Promise<Issued[]> {
  const authority = await readAuthority(folder);
  const subjects: Subject[] = [];
  for (const subject of named.length > 0
    ? named
    : (await subjectsIn(folder)).filter(({ kind }) => isMachine(kind))) {
    const path = certificatePath(folder, subject);
    if (!(await pathExists(path)))
      throw new TlsFileError(
        `${path} does not exist: correct the name, or run \`pointsman tls issue ${subject.kind} ${subject.name}\``,
      );
    const old = await certificateOf(folder, subject);
    subjects.push(subject.hosts.length > 0 ? subject : { ...subject, hosts: hostsIn(String(old)) });
  }
  return writeAll(folder, authority, subjects, days);
}

/** The certificate of a machine that keeps its key to itself. Asking again gives the same one. */
export async function issueFor(
  folder: string,
  subject: Subject & { readonly kind: "witness" | "agent" },
  publicKey: KeyObject,
): Promise<X509Certificate> {
  const authority = await readAuthority(folder);
  const contents = contentsOf(authority.domain, subject.kind, subject.name, subject.hosts);
  const old = await certificateOf(folder, subject).catch(() => null);
  const isSameKey = old?.publicKey.equals(publicKey) === true;
  if (isSameKey && hostsIn(String(old)).join() === contents.hosts.join()) return old;
  const cert = await certify(authority, publicKey, contents, { fromWallMs: Date.now(), days: DAYS.machine });
  const paths = pathsIn(placeOf(folder, subject), subject.kind);
  await save(paths.ca, (await trustedIn(folder)).join(""), 0o644);
  // Copied to the machine, the former key would not match.
  if (!isSameKey) await rm(paths.key, { force: true });
  await save(paths.cert, cert, 0o644);
  return new X509Certificate(cert);
}

/** Throws `CliError` if something is at that path. */
export async function refuseToReplace(path: string, remedy: string): Promise<void> {
  if (await pathExists(path))
    throw new CliError(EXIT.refused, "file_exists", `${path} exists, and nothing was written: ${remedy}`);
}

/** Writes a whole file, creating its folder. Throws `CliError`. */
export async function save(path: string, text: string, mode: number): Promise<void> {
  const draft = `${path}.${randomUUID()}.new`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    const file = await open(draft, "wx", mode);
    await file
      .writeFile(text)
      .then(() => file.sync())
      .finally(() => file.close());
    await rename(draft, path);
    // Not every system can sync a folder.
    await syncDirectory(dirname(path)).catch(() => {});
  } catch (error) {
    throw new CliError(
      EXIT.usage,
      "unwritable",
      `${path} cannot be written (${(error as NodeJS.ErrnoException).code}): choose a writable folder`,
    );
  }
}

async function writeAll(
  folder: string,
  authority: Authority,
  subjects: readonly Subject[],
  wantedDays?: number,
): Promise<Issued[]> {
  const trusted = await trustedIn(folder);
  const issued: Issued[] = [];
  for (const subject of subjects) {
    const { kind, name, hosts } = subject;
    const validity = {
      fromWallMs: Date.now(),
      days: wantedDays ?? DAYS[isMachine(kind) ? "machine" : "person"],
    };
    const pair = await sign(authority, contentsOf(authority.domain, kind, name, hosts), validity);
    await writePair(folder, subject, pair, trusted);
    issued.push(describe(folder, subject, new X509Certificate(pair.cert), trusted));
  }
  return issued;
}

/** Writes the folder of a machine, or the file of a person. */
export async function writePair(
  folder: string,
  subject: Subject,
  { key, cert }: KeyPair,
  trusted: readonly X509Certificate[],
): Promise<void> {
  const path = placeOf(folder, subject);
  if (!isMachine(subject.kind)) return save(path, key + cert + trusted.join(""), 0o600);
  const paths = pathsIn(path, subject.kind);
  await save(paths.key, key, 0o600);
  await save(paths.cert, cert, 0o644);
  await save(paths.ca, trusted.join(""), 0o644);
}

/** The CAs in the folder's ca.crt: two while one replaces the other. */
export async function trustedIn(folder: string): Promise<[X509Certificate, ...X509Certificate[]]> {
  const path = join(folder, "ca.crt");
  return certificatesIn(await readTlsFile(path), path);
}

export async function certificateOf(folder: string, subject: Subject): Promise<X509Certificate> {
  const path = certificatePath(folder, subject);
  return certificatesIn(await readTlsFile(path), path)[0];
}

/** Every certificate in the folder. */
export async function issuedIn(folder: string): Promise<Issued[]> {
  const trusted = await trustedIn(folder);
  const issued: Issued[] = [];
  for (const subject of await subjectsIn(folder)) {
    const certificate = await certificateOf(folder, subject);
    // A file's name alone must not earn it a certificate for that name from the next CA.
    if (readIdentity(certificate.subjectAltName ?? "")?.name !== `${subject.kind}/${subject.name}`) continue;
    const one = describe(folder, { ...subject, hosts: hostsIn(String(certificate)) }, certificate, trusted);
    const lacksKey = isMachine(one.kind) && !(await pathExists(pathsIn(one.path, one.kind).key));
    issued.push(lacksKey ? { ...one, lacksKey } : one);
  }
  return issued;
}

function describe(
  folder: string,
  subject: Subject,
  certificate: X509Certificate,
  trusted: readonly X509Certificate[],
): Issued {
  const issuer = trusted.find((one) => isSignedBy(certificate, one));
  const ownEndMs = Date.parse(certificate.validTo);
  const expiresWallMs = Math.min(ownEndMs, Date.parse((issuer ?? certificate).validTo));
  const signedBy = issuer === undefined ? null : authorityName(issuer);
  return {
    ...subject,
    path: placeOf(folder, subject),
    expiresWallMs,
    endsWithAuthority: expiresWallMs < ownEndMs,
    signedBy,
  };
}

function placeOf(folder: string, { kind, name }: Subject): string {
  if (kind === "witness") return join(folder, name);
  return join(folder, kind === "agent" ? `agent-${name}` : `${kind}-${name}.pem`);
}

function certificatePath(folder: string, subject: Subject): string {
  const place = placeOf(folder, subject);
  return isMachine(subject.kind) ? pathsIn(place, subject.kind).cert : place;
}

/** The machines, then the people. */
async function subjectsIn(folder: string): Promise<Subject[]> {
  const found: Subject[] = [];
  const entries = (await readdir(folder)).sort();
  for (const entry of entries)
    for (const kind of ["witness", "agent"] as const)
      if (await pathExists(pathsIn(join(folder, entry), kind).cert))
        found.push({ kind, name: kind === "agent" ? entry.replace(/^agent-/, "") : entry, hosts: [] });
  for (const entry of entries)
    for (const kind of ROLES)
      if (entry.startsWith(`${kind}-`) && entry.endsWith(".pem"))
        found.push({ kind, name: entry.slice(kind.length + 1, -".pem".length), hosts: [] });
  return found;
}

/** The domain of a CA that Pointsman created. */
export function domainOf({ subjectAltName = "" }: X509Certificate): string | undefined {
  return /^URI:spiffe:\/\/([a-z0-9-]+)$/.exec(subjectAltName)?.[1];
}

/** Whether `key` (PEM) is the key of that CA, and of the kind that `sign` needs. */
export function isKeyOf(key: string, certificate: X509Certificate): boolean {
  try {
    const own = createPrivateKey({ key, passphrase: "" });
    return own.asymmetricKeyDetails?.namedCurve === "prime256v1" && certificate.checkPrivateKey(own);
  } catch {
    return false;
  }
}

export async function readAuthority(folder: string): Promise<Authority> {
  const [keyPath, certPath] = [join(folder, "ca.key"), join(folder, "ca.crt")];
  const remedy =
    "run this where `pointsman init` or `pointsman tls init` wrote that folder, or give --dir your copy of it";
  if (!(await pathExists(keyPath))) throw new TlsFileError(`${keyPath} does not exist: ${remedy}`);
  const key = await readTlsFile(keyPath);
  const certificate = (await trustedIn(folder)).find((one) => isKeyOf(key, one));
  const domain = certificate && domainOf(certificate);
  if (certificate === undefined || domain === undefined)
    throw new TlsFileError(`${keyPath} and ${certPath} are not one authority of Pointsman: ${remedy}`);
  const endMs = Date.parse(certificate.validTo);
  if (endMs < Date.now())
    throw new TlsFileError(
      `${certPath} expired on ${formatDate(endMs)}: replace the authority with \`pointsman tls replace-ca\`, as docs/operate/certificates.md says`,
    );
  return { domain, key, cert: String(certificate) };
}
