/**
 * Replaces this server's data with the source's, by a rewind or a copy. Its configuration files stay its own.
 *
 * While the directory is neither the old nor the new one, it is marked as half rebuilt, and only a copy can follow.
 */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { requireRoom, sizeText, usedBytes } from "../kept.js";
import { poll } from "../poll.js";
import { killScript, run } from "../programs.js";
import type { Source } from "./compare.js";
import { HALF_REBUILT } from "./installation.js";
import { findProcesses, removeStaleLocks } from "./processes.js";
import { type Server, SIGNAL } from "./server.js";
import { HOLD, type Settings, storeSettings } from "./settings.js";

/** A copy arrives inside the data directory, which may be a mount point. Backups skip this name. */
const STAGE = "pgsql_tmp.copy";
const PROGRESS = "pgsql_tmp.progress";
/** The entries that make up the database. All others, except for those of `NEITHER`, are this site's own files. */
const DATA =
  /^(base|global|pg_(?!log$)[a-z_]+|backup_.*|tablespace_map.*|\w+\.signal|promote|postmaster\.pid)$/;
const NEITHER = /^(PG_VERSION|lost\+found|pgsql_tmp.*)$/;

export class Rebuild {
  readonly #server: Server;
  readonly #from: SiteId;
  readonly #source: Source;
  readonly #signal: AbortSignal;
  readonly #report: (progress: string) => void;
  readonly #ownFiles: string;

  constructor(
    server: Server,
    from: SiteId,
    source: Source,
    signal: AbortSignal,
    report: (progress: string) => void,
  ) {
    this.#server = server;
    this.#from = from;
    this.#source = source;
    this.#signal = signal;
    this.#report = report;
    this.#ownFiles = join(server.place.stateDir, "own-files.tar");
  }

  /** Resolves with null, or with the reason why only a copy can help. */
  async rewind(): Promise<string | null> {
    const [server, signal, { session, timeline, conninfo }] = [this.#server, this.#signal, this.#source];
    this.#report("rewinding");
    await this.#awaitRelease();
    // pg_rewind takes the source's timeline from its last checkpoint.
    if (!(await session.holds(`timeline_id = ${timeline} FROM pg_control_checkpoint()`, signal)))
      await session.run("CHECKPOINT", signal, 0);
    // A missing grant must show before anything is changed.
    await session.run(
      "SELECT pg_ls_dir('pg_twophase', true, false), pg_stat_file('.', true), pg_read_binary_file('PG_VERSION')",
      signal,
    );
    const [postgres, rewind] = [await server.program("postgres"), await server.program("pg_rewind")];
    await server.halt(0, signal);
    await removeStaleLocks(server);
    await this.#saveOwnFiles();
    signal.throwIfAborted();
    try {
      // pg_rewind would do this recovery itself, but its checkpoint would recycle the log that the rewind needs.
      const recover = [
        postgres,
        "--single",
        "-D",
        server.config.data,
        ...(await server.serverArguments()),
        "-c",
        "wal_keep_size=1000TB",
        "template1",
      ];
      await server.shell(
        "recovery",
        `trap 'touch ${SIGNAL}' EXIT; rm -f ${SIGNAL}; "$@" >/dev/null`,
        recover,
      );
      await this.#mark();
      await server.shell("pg_rewind", 'exec "$@"', [
        rewind,
        "-D",
        ".",
        "--no-ensure-shutdown",
        "--source-server",
        conninfo,
      ]);
      if ((await server.text("backup_label")) === null) return "pg_rewind saw no difference";
    } catch (error) {
      return (error as Error).message;
    }
    // pg_rewind leaves some segments of the abandoned timeline, which would pass for the newest.
    const abandoned = (await list(server.path("pg_wal"))).filter(
      (name) => /^[0-9A-F]{24}/.test(name) && Number.parseInt(name.slice(0, 8), 16) > timeline,
    );
    await server.shell("removing the abandoned log", 'cd pg_wal; rm -f "$@"', abandoned);
    await this.#restoreOwnFiles();
    await this.#finish({});
    return null;
  }

  /** The old data stays usable until the copy is whole, if there is room for both. `keep` gets its entries. */
  async copy(keep: ((names: readonly string[]) => Promise<void>) | null): Promise<void> {
    const [server, signal, { session, version }] = [this.#server, this.#signal, this.#source];
    const { data } = server.config;
    const { prefix } = await server.owner();
    this.#report("copying");
    const installed = await run("postgres", [...prefix, await server.program("postgres", version), "-V"]);
    if (/\d+/.exec(installed)?.[0] !== version)
      throw new DatabaseError(
        `site ${this.#from} runs PostgreSQL ${version}, but this host has ${installed}: install that version, and set \`bin\``,
        "database_setup",
      );
    await run(`creating ${data}`, [...prefix, "sh", "-ec", 'mkdir -pm 700 "$0"; chmod g-w,o= "$0"', data]);
    const contents = await server.contents();
    // The programs of a killed agent may still be writing.
    await poll(async () => (await findProcesses(server, "pg_rewind")).length === 0, signal);
    await this.#removeStage();
    if (contents === "half rebuilt") await this.#restoreOwnFiles();
    await rm(this.#ownFiles, { force: true });

    const bytes = Number(
      await session.run(
        "SELECT sum(pg_database_size(oid)) FROM pg_database WHERE has_database_privilege(oid, 'CONNECT')",
        signal,
        0,
      ),
    );
    const isTight = await requireRoom(data, bytes, "a copy").then(
      () => false,
      () => true,
    );
    if (isTight)
      await requireRoom(data, bytes - (keep === null ? await usedBytes([`${data}/`], signal) : 0), "a copy");
    if (isTight || contents === "half rebuilt") await this.#clear();
    try {
      await this.#fetch();
      await server.halt(0, signal);
      await keep?.((await list(data)).filter((name) => name === "PG_VERSION" || !NEITHER.test(name)));
      const isConfigured =
        (await list(data)).includes("postgresql.conf") ||
        !(await exists(server.path(STAGE, "postgresql.conf")));
      const settings = isConfigured ? {} : await this.#ownAddress();
      await this.#clear();
      const move = `rm -f ${STAGE}/server.log; if [ -L pg_wal ]; then mv ${STAGE}/pg_wal/* pg_wal/; sync -f pg_wal/; fi; for f in ${STAGE}/*; do [ -e "\${f#*/}" ] || mv "$f" .; done`;
      await server.shell("moving the copy into place", move);
      await this.#finish(settings);
    } finally {
      await this.#removeStage();
    }
  }

  async #fetch(): Promise<void> {
    const server = this.#server;
    await this.#awaitRelease();
    const slot = server.upstream(this.#from)["primary_slot_name"];
    const command = [
      await server.program("pg_basebackup", this.#source.version),
      "-D",
      ".",
      "-d",
      this.#source.conninfo,
      ...(slot ? ["-S", slot] : []),
      "-wP",
      "-c",
      "fast",
      "--no-manifest",
    ];
    let isRunning = true;
    const timer = setInterval(async () => {
      const [, done, all] =
        [
          ...((await server.text(PROGRESS).catch(() => null)) ?? "").slice(-200).matchAll(/(\d+)\/(\d+) kB/g),
        ].at(-1) ?? [];
      if (isRunning && all !== undefined)
        this.#report(`copying: ${sizeText(Number(done) * 1024)} of ${sizeText(Number(all) * 1024)}`);
    }, 500);
    const script = `mkdir -m 700 ${STAGE}; cd ${STAGE}; "$@" 2>../${PROGRESS} || { grep -v ' kB \\|removing' ../${PROGRESS}; exit 1; }`;
    await server.shell("pg_basebackup", script, command, { signal: this.#signal }).finally(() => {
      isRunning = false;
      clearInterval(timer);
    });
  }

  /** A new primary cannot release its commits during an immediate checkpoint. */
  async #awaitRelease(): Promise<void> {
    await poll(
      () =>
        this.#source.session.holds(`current_setting('synchronous_standby_names') <> '${HOLD}'`, this.#signal),
      this.#signal,
      2000,
    );
  }

  /** What must differ in a configuration that came from the source. */
  async #ownAddress(): Promise<Settings> {
    const [ours, theirs] = [this.#server.address(this.#server.place.site), this.#server.address(this.#from)];
    const listen = (await this.#source.session.run("SHOW listen_addresses", this.#signal)).split(/\s*,\s*/);
    return {
      ...(ours.port === theirs.port ? {} : { port: `${ours.port}` }),
      ...(ours.host !== theirs.host && listen.includes(theirs.host)
        ? { listen_addresses: listen.map((host) => (host === theirs.host ? ours.host : host)).join() }
        : {}),
    };
  }

  async #removeStage(): Promise<void> {
    await this.#server.shell(
      "removing an unfinished copy",
      `if [ -d ${STAGE} ]; then (cd ${STAGE}; ${killScript("pg_basebackup", "QUIT")}); fi; rm -rf ${STAGE} ${PROGRESS}`,
    );
  }

  #mark(): Promise<void> {
    return this.#server.write("PG_VERSION", `${HALF_REBUILT} ${this.#source.version}\n`);
  }

  async #clear(): Promise<void> {
    const server = this.#server;
    await server.halt(0, this.#signal);
    await this.#mark();
    const names = (await list(server.config.data)).filter((name) => DATA.test(name));
    await server.shell(
      "removing the old data",
      'for f; do if [ $f = pg_wal ] && [ -L $f ]; then rm -rf pg_wal/[0-9A-F]* pg_wal/archive_status pg_wal/summaries; else rm -rf "$f"; fi; done',
      names,
    );
  }

  async #finish(settings: Settings): Promise<void> {
    const server = this.#server;
    await storeSettings(server, {
      ...settings,
      ...server.upstream(this.#from),
      synchronous_standby_names: HOLD,
    });
    await server.write(SIGNAL, "");
    await server.write("PG_VERSION", `${this.#source.version}\n`);
  }

  /** pg_rewind replaces them with the source's. Entries above 64 MB can only be logs, and are given up. */
  async #saveOwnFiles(): Promise<void> {
    const server = this.#server;
    const names: string[] = [];
    for (const name of await list(server.config.data))
      if (
        !DATA.test(name) &&
        !NEITHER.test(name) &&
        (await usedBytes([server.path(name)], this.#signal)) < 2 ** 26
      )
        names.push(name);
    await mkdir(server.place.stateDir, { recursive: true, mode: 0o700 });
    const tar = [...(await server.owner()).prefix, "tar", "-cC", server.config.data, "--", ...names];
    await run("saving the configuration", [
      "sh",
      "-ec",
      'umask 077; "$@" >"$0"; sync "$0" "$(dirname "$0")"',
      this.#ownFiles,
      ...tar,
    ]);
  }

  async #restoreOwnFiles(): Promise<void> {
    if (!(await exists(this.#ownFiles))) return;
    const { data } = this.#server.config;
    const extract = [
      ...(await this.#server.owner()).prefix,
      "sh",
      "-ec",
      'cd "$0"; tar -xp --recursive-unlink; sync -f .',
      data,
    ];
    await run("restoring the configuration", [
      "sh",
      "-ec",
      '"$@" <"$0"; rm "$0"',
      this.#ownFiles,
      ...extract,
    ]);
  }
}
