/**
 * Where this host keeps each tablespace.
 *
 * A tablespace's directory may be a mount point, and may be shared with other major versions. So a copy replaces only
 * the entry `PG_<version>_*` in it, and only if this database links to that directory.
 */
import { readlink, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { run } from "../programs.js";
import type { Installation } from "./installation.js";
import type { Session } from "./session.js";

/** Lists the tablespaces from the start of a copy until it follows, because their links are gone in between. */
export const TABLESPACE_LIST = "pgsql_tmp.tablespaces";

export interface Tablespace {
  readonly oid: string;
  readonly path: string;
}

export interface SourceTablespace extends Tablespace {
  /** The tablespace's directory at the source; `path` is its directory on this host. */
  readonly sourcePath: string;
  /** This host's database does not use that directory yet. */
  readonly isNew: boolean;
}

export async function linkedTablespaces(files: Installation): Promise<Tablespace[]> {
  const found: Tablespace[] = [];
  for (const oid of await list(files.path("pg_tblspc"))) {
    // An in-place tablespace is no link, and moves with the data directory.
    const target = await readlink(files.path("pg_tblspc", oid)).catch(() => null);
    if (target !== null) found.push({ oid, path: resolve(files.path("pg_tblspc"), target) });
  }
  return found;
}

/** The linked tablespaces, and then the tablespaces of an unfinished copy. */
export async function ownTablespaces(files: Installation): Promise<Tablespace[]> {
  const listed: Tablespace[] = JSON.parse((await files.text(TABLESPACE_LIST)) ?? "[]");
  const all = [...(await linkedTablespaces(files)), ...listed];
  return all.filter(({ path }, at) => all.findIndex((first) => first.path === path) === at);
}

/** A tablespace that this host keeps in another directory than the source stays there. */
export async function sourceTablespaces(
  files: Installation,
  source: Session,
  signal?: AbortSignal,
): Promise<SourceTablespace[]> {
  const select = "oid::text, path FROM pg_tablespace, pg_tablespace_location(oid) path WHERE path ~ '^/'";
  const [theirs, ours] = [await source.rows<Tablespace>(select, signal), await ownTablespaces(files)];
  const moved = ours.filter(({ path }) => !theirs.some((one) => resolve(one.path) === path));
  return theirs.map(({ oid, path: sourcePath }) => {
    const path = moved.find((one) => one.oid === oid)?.path ?? resolve(sourcePath);
    return { oid, path, sourcePath, isNew: !ours.some((one) => one.path === path) };
  });
}

/** The names of that version's data in a tablespace's directory. */
export async function versionEntries(path: string, version: string): Promise<string[]> {
  return (await list(path)).filter((name) => name.startsWith(`PG_${version}_`));
}

export async function nearestExisting(path: string): Promise<string> {
  return (await exists(path)) ? path : nearestExisting(dirname(path));
}

/** Rejects unless a copy can be written there. Changes nothing. */
export async function requireUsable(
  files: Installation,
  { path, isNew }: SourceTablespace,
  version: string,
): Promise<void> {
  const { name, prefix } = await files.owner();
  const [foreign] = isNew ? await versionEntries(path, version) : [];
  if (foreign !== undefined)
    throw new DatabaseError(
      `a tablespace needs ${join(path, foreign)}, which is not part of this host's database: move it away`,
      "database_setup",
    );
  await run("test", [...prefix, "test", "-w", await nearestExisting(path)]).catch(() => {
    throw new DatabaseError(
      `the agent cannot write to the tablespace directory ${path}: create it for the owner ${name}, run \`pointsman agent units\`, and reload the agent`,
      "database_setup",
    );
  });
}

/** Without its directory, a standby stops at the record that creates a tablespace. The check reports a failure. */
export async function createNewDirectories(files: Installation, source: Session): Promise<void> {
  for (const { path, isNew } of await sourceTablespaces(files, source))
    if (isNew) await files.shell(`creating ${path}`, 'mkdir -pm 700 "$1"', [path]).catch(() => {});
}

/** What the agent's sandbox must let it write to, for a copy of that source. */
export async function sandboxPaths(files: Installation, source: Session): Promise<string[]> {
  const { uid } = await files.owner();
  const paths: string[] = [];
  for (const { path } of await sourceTablespaces(files, source)) {
    const nearest = await nearestExisting(path);
    if ((await stat(nearest)).uid === uid) paths.push(nearest);
  }
  return paths;
}
