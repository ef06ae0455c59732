/**
 * The folder of `pointsman tls`: the certificate authority, a folder for each witness and agent with the files that it
 * needs, and one file for each person.
 */
import { createPrivateKey } from "node:crypto";
import { mkdir, readdir, rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { IdentityKind } from "../../core/model/access.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { allAgents } from "../../core/model/lease.js";
import { certificatesIn, pathsIn, readTlsFile, TlsFileError } from "../../io/tls/credentials.js";
import { type Authority, contentsOf, createAuthority, hostsIn, sign } from "../../io/tls/issue.js";
import { DAY_MS, formatDate, isMachine } from "../../io/tls/verify.js";
import { hostsOf } from "../../io/tls/warnings.js";
import { CliError, EXIT } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";

/** How long certificates are valid unless `--days` is given. */
const DAYS = { authority: 3653, machine: 731, person: 365 } as const;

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
  /** Unit: ms since 1970. */
  readonly expiresWallMs: number;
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
  for (const subject of named.length > 0 ? named : await machinesIn(folder)) {
    const path = certificatePath(folder, subject);
    if (!(await pathExists(path)))
      throw new TlsFileError(
        `${path} does not exist: correct the name, or run \`pointsman tls issue ${subject.kind} ${subject.name}\``,
      );
    const [old] = certificatesIn(await readTlsFile(path), path);
    subjects.push(subject.hosts.length > 0 ? subject : { ...subject, hosts: hostsIn(String(old)) });
  }
  return writeAll(folder, authority, subjects, days);
}

/** Throws `CliError` if something is at that path. */
export async function refuseToReplace(path: string, remedy: string): Promise<void> {
  if (await pathExists(path))
    throw new CliError(EXIT.refused, "file_exists", `${path} exists, and nothing was written: ${remedy}`);
}

/** Writes a whole file, creating its folder. Throws `CliError`. */
export async function save(path: string, text: string, mode: number): Promise<void> {
  const draft = `${path}.${process.pid}.new`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeFile(draft, text, { mode, flag: "wx" });
    await rename(draft, path);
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
  const issued: Issued[] = [];
  for (const subject of subjects) {
    const { kind, name, hosts } = subject;
    const validity = {
      fromWallMs: Date.now(),
      days: wantedDays ?? DAYS[isMachine(kind) ? "machine" : "person"],
    };
    const { key, cert } = await sign(authority, contentsOf(authority.domain, kind, name, hosts), validity);
    const path = placeOf(folder, subject);
    if (isMachine(kind)) {
      const paths = pathsIn(path, kind);
      await save(paths.key, key, 0o600);
      await save(paths.cert, cert, 0o644);
      await save(paths.ca, authority.cert, 0o644);
    } else await save(path, key + cert + authority.cert, 0o600);
    issued.push({ ...subject, path, expiresWallMs: validity.fromWallMs + validity.days * DAY_MS });
  }
  return issued;
}

function placeOf(folder: string, { kind, name }: Subject): string {
  if (kind === "witness") return join(folder, name);
  return join(folder, kind === "agent" ? `agent-${name}` : `${kind}-${name}.pem`);
}

function certificatePath(folder: string, subject: Subject): string {
  const place = placeOf(folder, subject);
  return isMachine(subject.kind) ? pathsIn(place, subject.kind).cert : place;
}

async function machinesIn(folder: string): Promise<Subject[]> {
  const found: Subject[] = [];
  for (const entry of (await readdir(folder)).sort())
    for (const kind of ["witness", "agent"] as const)
      if (await pathExists(pathsIn(join(folder, entry), kind).cert))
        found.push({ kind, name: kind === "agent" ? entry.replace(/^agent-/, "") : entry, hosts: [] });
  return found;
}

async function readAuthority(folder: string): Promise<Authority> {
  const [keyPath, certPath] = [join(folder, "ca.key"), join(folder, "ca.crt")];
  const remedy = "give --dir the folder that `pointsman init` or `pointsman tls init` wrote";
  if (!(await pathExists(keyPath))) throw new TlsFileError(`${keyPath} does not exist: ${remedy}`);
  const key = await readTlsFile(keyPath);
  const [certificate] = certificatesIn(await readTlsFile(certPath), certPath);
  const domain = /^URI:spiffe:\/\/([a-z0-9-]+)$/.exec(certificate.subjectAltName ?? "")?.[1];
  const fits = (): boolean => {
    try {
      const own = createPrivateKey({ key, passphrase: "" });
      return own.asymmetricKeyDetails?.namedCurve === "prime256v1" && certificate.checkPrivateKey(own);
    } catch {
      return false;
    }
  };
  if (domain === undefined || !fits())
    throw new TlsFileError(`${keyPath} and ${certPath} are not one authority of Pointsman: ${remedy}`);
  const endMs = Date.parse(certificate.validTo);
  if (endMs < Date.now())
    throw new TlsFileError(
      `${certPath} expired on ${formatDate(endMs)}: replace the authority, as docs/security.md says`,
    );
  return { domain, key, cert: String(certificate) };
}
