/**
 * Replaces the CA of a folder (tls-folder.ts) in three stages. Machines at neighbouring stages accept each other.
 *
 *   trust    next-ca.pem holds the new CA and its key; ca.crt has both CAs; ca.key is still the old key
 *   issue    ca.key is the new key, and has signed every certificate
 *   finish   ca.crt has the new CA alone; next-ca.pem is gone
 *
 * Invariants: the stage is read from these files, and one rename enters it, so a repeated command completes an
 * interrupted one; the folder is copied to before-ca.HASH/STAGE before a stage changes it.
 */
import type { X509Certificate } from "node:crypto";
import { cp, mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { authorityName, isOwnAuthority } from "../../io/tls/chain.js";
import { certificatesIn, readTlsFile, TlsFileError } from "../../io/tls/credentials.js";
import { contentsOf, createAuthority, sign } from "../../io/tls/issue.js";
import { DAY_MS, isMachine } from "../../io/tls/verify.js";
import { CA_STAGES, type CaChange, type CaStage } from "../../text/tls.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";
import {
  certificateOf,
  DAYS,
  domainOf,
  type Issued,
  isKeyOf,
  issuedIn,
  save,
  trustedIn,
  writePair,
} from "./tls-folder.js";

const NEXT = "next-ca.pem";
/** No witness has a dot in its name. */
const BACKUP = "before-ca.";

export interface Replaced extends CaChange {
  /** What to hand out. */
  readonly issued: readonly Issued[];
  /** The folder with the earlier files. */
  readonly backup: string;
}

interface NextAuthority {
  readonly key: string;
  readonly certificate: X509Certificate;
}

/** The stage that the folder has entered last; null: its CA has never been replaced. */
export async function changeIn(folder: string): Promise<CaChange | null> {
  const trusted = await trustedIn(folder);
  const next = await readNext(folder);
  const authority = authorityName(next?.certificate ?? trusted[0]);
  if (next === null)
    return (await pathExists(backupOf(folder, authority))) ? { stage: "finish", authority } : null;
  // The old key may be lost.
  const key = await readTlsFile(join(folder, "ca.key")).catch(() => "");
  if (!isKeyOf(key, next.certificate)) return { stage: "trust", authority };
  return { stage: trusted.length > 1 ? "issue" : "finish", authority };
}

/** Enters or repeats a stage. `confirm` gets the stage that is about to be left, and rejects to keep it. */
export async function replaceAuthority(
  folder: string,
  stage: CaStage,
  confirm: (left: CaChange) => Promise<void>,
): Promise<Replaced> {
  const [old] = await trustedIn(folder);
  const domain = domainOf(old);
  if (domain === undefined || !isOwnAuthority(authorityName(old)))
    throw new TlsFileError(
      `${join(folder, "ca.crt")} is not a CA of Pointsman: see "Use your company's CA" in docs/reference/security.md`,
    );
  const change = await changeIn(folder);
  const open = (await pathExists(join(folder, NEXT))) ? change : null;
  const due = open === null ? "trust" : (CA_STAGES[CA_STAGES.indexOf(open.stage) + 1] ?? "finish");
  if (stage !== due && stage !== change?.stage)
    throw usageError(
      `the next stage for ${folder} is not ${stage}, and nothing was written: run \`pointsman tls replace-ca ${due}\``,
    );
  if (open !== null && stage !== open.stage) await confirm(open);
  if (open === null && stage === "trust") {
    const { key, cert } = await createAuthority(domain, { fromWallMs: Date.now(), days: DAYS.authority });
    await save(join(folder, NEXT), key + cert, 0o600);
  }
  const next = await readNext(folder);
  const authority = authorityName(next?.certificate ?? old);
  const backup = backupOf(folder, authority);
  if (next !== null) {
    await backUp(folder, join(backup, stage));
    // The earlier stages may have been interrupted.
    const others = (await trustedIn(folder)).filter((one) => authorityName(one) !== authority);
    await writeTrust(folder, [...others, next.certificate]);
    if (stage !== "trust") await reissue(folder, next, domain);
    if (stage === "finish") {
      await writeTrust(folder, [next.certificate]);
      // Whoever locks ca.key away must not leave copies of it behind.
      for (const copy of ["finish/ca.key", ...CA_STAGES.map((one) => join(one, NEXT))])
        await rm(join(backup, copy), { force: true });
      await rm(join(folder, NEXT));
    }
  }
  const issued = (await issuedIn(folder)).filter(({ signedBy }) =>
    stage === "trust" ? signedBy !== null : signedBy === authority,
  );
  return { stage, authority, issued, backup };
}

async function writeTrust(folder: string, trusted: readonly X509Certificate[]): Promise<void> {
  await save(join(folder, "ca.crt"), trusted.join(""), 0o644);
  for (const one of await issuedIn(folder)) {
    if (one.signedBy === null) continue;
    if (isMachine(one.kind)) await save(join(one.path, "ca.crt"), trusted.join(""), 0o644);
    else {
      const pair = {
        key: keyIn(await readTlsFile(one.path)),
        cert: String(await certificateOf(folder, one)),
      };
      await writePair(folder, one, pair, trusted);
    }
  }
}

/** Nobody gains access: a certificate keeps its start, by which revocations go, and a person's also keeps its end. */
async function reissue(folder: string, { key, certificate }: NextAuthority, domain: string): Promise<void> {
  await save(join(folder, "ca.key"), key, 0o600);
  const trusted = await trustedIn(folder);
  for (const one of await issuedIn(folder)) {
    if (one.signedBy === null || one.signedBy === authorityName(certificate)) continue;
    const { validFrom, validTo } = await certificateOf(folder, one);
    const fromWallMs = Date.parse(validFrom);
    // Half a second keeps rounding from cutting off a whole one.
    const endMs = isMachine(one.kind) ? Date.now() + DAYS.machine * DAY_MS : Date.parse(validTo) + 500;
    if (endMs < Date.now()) continue;
    const contents = contentsOf(domain, one.kind, one.name, one.hosts);
    const validity = { fromWallMs, days: (endMs - fromWallMs) / DAY_MS };
    await writePair(folder, one, await sign({ key, cert: String(certificate) }, contents, validity), trusted);
  }
}

async function backUp(folder: string, to: string): Promise<void> {
  if (await pathExists(to)) return;
  const draft = `${to}.new`;
  try {
    await mkdir(draft, { recursive: true, mode: 0o700 });
    const issued = (await issuedIn(folder)).map(({ path }) => path);
    for (const entry of await readdir(folder))
      if (["ca.key", "ca.crt", NEXT].includes(entry) || issued.includes(join(folder, entry)))
        await cp(join(folder, entry), join(draft, entry), { recursive: true, dereference: true });
    await rename(draft, to);
  } catch (error) {
    if (error instanceof TlsFileError) throw error;
    throw new CliError(
      EXIT.usage,
      "unwritable",
      `${folder} cannot be copied to ${to} (${(error as Error).message}): correct that, and repeat the command`,
    );
  }
}

async function readNext(folder: string): Promise<NextAuthority | null> {
  const path = join(folder, NEXT);
  if (!(await pathExists(path))) return null;
  const text = await readTlsFile(path);
  const [certificate] = certificatesIn(text, path);
  if (isKeyOf(text, certificate)) return { key: keyIn(text), certificate };
  throw new TlsFileError(`${path} lacks the key of the new CA: restore it from ${join(folder, BACKUP)}*`);
}

function keyIn(text: string): string {
  return `${text.replace(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g, "").trim()}\n`;
}

function backupOf(folder: string, authority: string): string {
  return join(folder, BACKUP + authority.split(":")[1]);
}
