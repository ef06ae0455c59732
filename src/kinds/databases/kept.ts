/** What rejoins have set aside. Neither the agent nor a purge deletes it. Nothing is kept that would fill a disk. */
import { mkdir, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { DISCARD_MAX, type Diverged } from "../../core/model/database/data.js";
import { describeWaiting } from "../../core/model/database/text.js";
import { exists, replaceFile } from "../../io/files.js";
import { findPaths } from "../../io/wildcards.js";
import type { DatabasePlace, Rejoin } from "./contract.js";
import { type DataDirectory, nullIfMissing } from "./directory.js";
import { DatabaseError } from "./error.js";
import { run } from "./programs.js";

const SPARE_BYTES = 64 * 2 ** 20;

export function sizeText(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MB` : `${(bytes / 2 ** 30).toFixed(1)} GB`;
}

/** A file that has vanished counts as empty, but one that cannot be read is an error. */
export async function usedBytes(paths: readonly string[], signal: AbortSignal): Promise<number> {
  if (paths.length === 0) return 0;
  const total = `/^du: / && !/No such file/ { why = $0 } END { print why ? why : $1; exit why || $2 != "total" }`;
  return Number(
    await run("du", ["sh", "-c", `du -scB1 "$@" 2>&1 | awk '${total}'`, "sh", ...paths], { signal }),
  );
}

async function freeBytes(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory);
  return bavail * bsize;
}

/** Rejects if the free or the needed space is unknown. */
export async function hasRoom(directory: string, bytes: number): Promise<boolean> {
  if (Number.isNaN(bytes)) throw new DatabaseError(`the space that is needed in ${directory} is unknown`);
  return (await freeBytes(directory)) >= bytes + SPARE_BYTES;
}

export async function requireRoom(directory: string, bytes: number, purpose: string): Promise<void> {
  if (!(await hasRoom(directory, bytes)))
    throw new DatabaseError(
      `${purpose} needs ${sizeText(bytes + SPARE_BYTES)} in ${directory}, but ${sizeText(await freeBytes(directory))} are free: make room there`,
    );
}

type Place = Pick<DatabasePlace, "group" | "site" | "stateDir">;

export class Kept {
  readonly directory: string;
  readonly #place: Place;
  readonly #file: string;

  constructor(place: Place) {
    this.#place = place;
    this.directory = join(place.stateDir, "lost");
    this.#file = join(place.stateDir, "diverged.json");
  }

  /** A damaged record still shows that something was set aside. */
  async last(): Promise<Diverged | null> {
    const json = await readFile(this.#file, "utf8").catch(nullIfMissing);
    try {
      return JSON.parse(json ?? "null");
    } catch {
      return { id: "unknown", transactions: null, keptIn: this.directory, isWaiting: false };
    }
  }

  /** Every place that holds writes that were set aside, including `data` while a rejoin waits for consent. */
  async list(data: string | undefined): Promise<string[]> {
    const beside = data === undefined ? [] : findPaths(dirname(data), `${basename(data)}.kept-*`);
    const last = await this.last();
    const isThere = last !== null && last.keptIn !== this.directory && (await exists(last.keptIn));
    const recorded = isThere && (last.isWaiting || last.keptIn !== data) ? [last.keptIn] : [];
    return [...new Set([...findPaths(this.directory, "*"), ...beside, ...recorded])];
  }

  async record(diverged: Diverged | null): Promise<void> {
    if (diverged === null) return rm(this.#file, { force: true });
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    await replaceFile(this.#file, JSON.stringify(diverged));
  }

  /** Records what a rejoin has found only here, and rejects if discarding it needs consent that the job lacks. */
  async requireConsent(
    found: Omit<Diverged, "isWaiting">,
    { discard }: Rejoin,
    limit: number = DISCARD_MAX,
  ): Promise<void> {
    const { id, transactions, keptIn, tables } = found;
    const isWaiting = (transactions ?? Infinity) > limit && discard !== id;
    const diverged = { id, transactions, keptIn, isWaiting, ...(tables && { tables }) };
    await this.record(diverged);
    const { group, site } = this.#place;
    if (isWaiting)
      throw new DatabaseError(describeWaiting(diverged, group, site), "database_diverged", false);
  }

  /** Has `fill` write a directory, unless one of that name is complete. Returns its path once it is durable. */
  async save(
    name: string,
    note: string,
    fill: (draft: string) => Promise<unknown>,
    signal: AbortSignal,
  ): Promise<string> {
    const target = join(this.directory, name);
    if (await exists(target)) return target;
    const draft = join(this.directory, "unfinished");
    await rm(draft, { recursive: true, force: true });
    await mkdir(draft, { recursive: true, mode: 0o700 });
    await writeFile(join(draft, "README"), `${note}\n`);
    await fill(draft);
    const script = 'find "$0" ! -type l -exec sync -d {} +; mv "$0" "$1"; sync -d "$1/.."';
    await run(`saving ${target}`, ["sh", "-ec", script, draft, target], { signal });
    return target;
  }

  /** Root copies into a directory that only root can enter, so a link gains its maker nothing. */
  copy(name: string, paths: readonly string[], note: string, signal: AbortSignal): Promise<string> {
    const fill = async (draft: string): Promise<void> => {
      await requireRoom(this.directory, await usedBytes(paths, signal), "keeping what only this site has");
      await run(`copying to ${draft}`, ["cp", "-RH", ...paths, draft], { signal });
    };
    return this.save(name, note, fill, signal);
  }

  /** Keeps a stopped server's files, which must then be removed, not changed: where possible these are hard links. */
  async keepDirectory(
    server: DataDirectory,
    id: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<string> {
    const beside = `${server.path()}.kept-${id}`;
    const link =
      'to=$1; shift; rm -rf "$to"; mkdir -m 700 "$to"; for f; do if [ -d "$f" ]; then l=l; else l=; fi; cp -RH$l "$f" "$to" || { rm -rf "$to"; exit 1; }; done; sync -f "$to"';
    return server.shell("linking", link, [beside, ...names], { signal }).then(
      () => beside,
      () =>
        this.copy(
          `${id}-data`,
          names.map((name) => server.path(name)),
          "A data directory that a rejoin replaced.",
          signal,
        ),
    );
  }
}
