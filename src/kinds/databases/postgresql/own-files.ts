/**
 * Takes this site's configuration and server logs through a rewind, which replaces them with the source's.
 *
 * pg_rewind spares nothing in the data directory. So large entries wait beside it, and all else in a tar file in the
 * agent's directory: large ones too, if the data directory is a mount point. That file exists until all are back.
 */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { requireRoom, usedBytes } from "../kept.js";
import { run } from "../programs.js";
import { DATA, NEITHER } from "./old-data.js";
import type { Server } from "./server.js";

const LARGE_BYTES = 2 ** 26;

export class OwnFiles {
  readonly #server: Server;
  readonly #tar: string;
  readonly #beside: string;

  constructor(server: Server) {
    this.#server = server;
    this.#tar = join(server.place.stateDir, "own-files.tar");
    this.#beside = `${server.config.data}.own-files`;
  }

  /** Why pg_rewind would fail; null: no known reason. A mount point's lost+found is the usual cause. */
  async rewindObstacle(): Promise<string | null> {
    const server = this.#server;
    const isLocked = "-type d ! -writable -print -quit";
    const locked =
      (await this.#find(isLocked)) ||
      (await server.shell("find", `find -L pg_tblspc -maxdepth 2 ${isLocked} || :`));
    if (locked === "") return null;
    return `pg_rewind cannot write to ${server.path(locked)}, so a former primary needs a full copy: \`chown\` that directory to the database's owner`;
  }

  /** Packs the files and leaves them in place. Resolves with the large entries, which need `moveAside` instead. */
  async save(signal: AbortSignal): Promise<string[]> {
    const server = this.#server;
    const { stateDir } = server.place;
    const obstacle = await this.rewindObstacle();
    if (obstacle !== null) throw new DatabaseError(obstacle);
    // A link succeeds where a rename would. What an earlier directory has left there must not pass for ours.
    const probe = `[ ! -e "$1" ] || mv "$1" "$1-$(date +%s)"; if ln PG_VERSION "$1"; then rm "$1"; echo yes; fi`;
    const canMove = (await server.shell("linking", probe, [this.#beside])) === "yes";
    const [moved, packed]: [string[], string[]] = [[], []];
    let packedBytes = 0;
    for (const name of await this.#names()) {
      const bytes = await usedBytes([server.path(name)], signal);
      if (canMove && bytes >= LARGE_BYTES) moved.push(name);
      else {
        packed.push(name);
        packedBytes += bytes;
      }
    }
    await mkdir(stateDir, { recursive: true, mode: 0o700 });
    if (packedBytes >= LARGE_BYTES) await requireRoom(stateDir, packedBytes, "saving the server's logs");
    const tar = [...(await server.owner()).prefix, "tar", "-cC", server.path(), "--", ...packed];
    const script = 'umask 077; rm -f "$0"; "$@" >"$0"; sync -d "$0" "$(dirname "$0")"';
    await run("saving the configuration", ["sh", "-ec", script, this.#tar, ...tar], { signal });
    return moved;
  }

  async moveAside(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    const script = 'to=$1; shift; mkdir -m 700 "$to"; mv -- "$@" "$to"; sync -f .';
    await this.#server.shell("moving the server's logs aside", script, [this.#beside, ...names]);
  }

  /** pg_rewind would fail halfway at a file that it cannot overwrite, such as root's key. */
  async makeWritable(): Promise<void> {
    const replace = 'for f; do install -m 600 "$f" pgsql_tmp.file; mv -f pgsql_tmp.file "$f"; done';
    await this.#find(`-type f ! -writable -exec sh -ec '${replace}' sh {} +`);
  }

  /** PostgreSQL lets a group read a key only if root owns it, and what is copied or restored is no longer root's. */
  async protectKeys(): Promise<void> {
    const isKey = "-size -100k -exec grep -q 'PRIVATE KEY-----' {} ';'";
    await this.#find(`! -readable -prune -o -type f -uid $(id -u) -perm /077 ${isKey} -exec chmod go= {} +`);
  }

  /** May be repeated. Only for a half rebuilt directory: otherwise what was saved may be outdated or incomplete. */
  async restore(): Promise<void> {
    const server = this.#server;
    if (!(await exists(this.#tar))) return;
    const back = 'from=$1; shift; for f; do rm -rf "./$f"; mv "$from/$f" .; done; rmdir "$from"';
    if (await exists(this.#beside))
      await server.shell("moving the server's logs back", back, [
        this.#beside,
        ...(await list(this.#beside)),
      ]);
    const script = 'cd "$0"; tar -xp --recursive-unlink; sync -f .';
    const extract = [...(await server.owner()).prefix, "sh", "-ec", script, server.path()];
    await run("restoring the configuration", ["sh", "-ec", '"$@" <"$0"', this.#tar, ...extract]);
    await this.protectKeys();
    await this.forget();
  }

  forget(): Promise<void> {
    return rm(this.#tar, { force: true });
  }

  async #names(): Promise<string[]> {
    return (await list(this.#server.path())).filter((name) => !DATA.test(name) && !NEITHER.test(name));
  }

  async #find(expression: string): Promise<string> {
    const paths = (await this.#names()).map((name) => `./${name}`);
    return this.#server.shell("find", `[ $# = 0 ] || find "$@" -ignore_readdir_race ${expression}`, paths);
  }
}
