/** What rejoins have set aside. The agent never deletes it, and keeps nothing that would fill a disk. */
import { mkdir, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Diverged } from "../../../core/model/data.js";
import { exists, replaceFile } from "../../../io/files.js";
import { DatabaseError } from "../error.js";
import type { Surplus } from "./compare.js";
import { run } from "./installation.js";
import type { Server } from "./server.js";
import { formatLsn } from "./wal.js";

const SPARE_BYTES = 64 * 2 ** 20;

export function sizeText(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MB` : `${(bytes / 2 ** 30).toFixed(1)} GB`;
}

export async function usedBytes(paths: readonly string[], signal: AbortSignal): Promise<number> {
  return Number.parseInt(
    await run("du", ["sh", "-c", 'du -scB1 "$@" | tail -n 1', "sh", ...paths], { signal }),
    10,
  );
}

export async function requireRoom(directory: string, bytes: number, purpose: string): Promise<void> {
  const { bavail, bsize } = await statfs(directory);
  if (bavail * bsize < bytes + SPARE_BYTES)
    throw new DatabaseError(
      `${purpose} needs ${sizeText(bytes + SPARE_BYTES)} in ${directory}, but ${sizeText(bavail * bsize)} are free: make room there`,
    );
}

export class Kept {
  readonly directory: string;
  readonly #server: Server;
  readonly #file: string;

  constructor(server: Server) {
    this.#server = server;
    this.directory = join(server.place.stateDir, "lost");
    this.#file = join(server.place.stateDir, "diverged.json");
  }

  last(): Promise<Diverged | null> {
    return readFile(this.#file, "utf8")
      .then(JSON.parse)
      .catch(() => null);
  }

  async record(diverged: Diverged | null): Promise<void> {
    if (diverged === null) return rm(this.#file, { force: true });
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    await replaceFile(this.#file, JSON.stringify(diverged));
  }

  /** Root copies into a directory that only root can enter, so a link gains its maker nothing. */
  async #copy(name: string, paths: readonly string[], note: string, signal: AbortSignal): Promise<string> {
    const target = join(this.directory, name);
    if (await exists(target)) return target;
    const draft = join(this.directory, "unfinished");
    await rm(draft, { recursive: true, force: true });
    await mkdir(draft, { recursive: true, mode: 0o700 });
    await requireRoom(this.directory, await usedBytes(paths, signal), "keeping what only this site has");
    await writeFile(join(draft, "README"), `${note}\n`);
    const script =
      'to=$1; shift; cp -RH "$@" "$0"; find "$0" ! -type l -exec sync {} +; mv "$0" "$to"; sync "$to/.."';
    await run(`copying to ${target}`, ["sh", "-ec", script, draft, target, ...paths], { signal });
    return target;
  }

  keepLog({ id, files, fork, transactions }: Surplus, signal: AbortSignal): Promise<string> {
    const timeline = Number.parseInt(files[0]?.slice(-24, -16) ?? "1", 16);
    const note = `Transactions that only this site had: ${transactions}. To list them, for timeline ${timeline} and any later one here:\npg_waldump -p . -t ${timeline} -s ${formatLsn(fork)}`;
    return this.#copy(
      id,
      files.map((name) => this.#server.path(name)),
      note,
      signal,
    );
  }

  /** Keeps a stopped server's files, which must then be removed, not changed: where possible these are hard links. */
  async keepDirectory(id: string, names: readonly string[], signal: AbortSignal): Promise<string> {
    const server = this.#server;
    const beside = `${server.config.data}.kept-${id}`;
    const link =
      'to=$1; shift; rm -rf "$to"; mkdir -m 700 "$to"; for f; do if [ -d "$f" ]; then l=l; else l=; fi; cp -RH$l "$f" "$to" || { rm -rf "$to"; exit 1; }; done; sync -f "$to"';
    return server.shell("linking", link, [beside, ...names], { signal }).then(
      () => beside,
      () =>
        this.#copy(
          `${id}-data`,
          names.map((name) => server.path(name)),
          "A data directory that a rejoin replaced.",
          signal,
        ),
    );
  }
}
