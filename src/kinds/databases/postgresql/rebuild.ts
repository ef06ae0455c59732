/**
 * Replaces this server's data with the source's, by a rewind or a copy. Its configuration files stay its own.
 *
 * While the directory is neither the old nor the new one, it is marked as half rebuilt, and only a copy can follow.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { hasRoom, requireRoom, sizeText } from "../kept.js";
import { poll } from "../poll.js";
import { killScript, run } from "../programs.js";
import type { Source } from "./compare.js";
import { HALF_REBUILT } from "./installation.js";
import { eraseData, NEITHER, outsideLogBytes, removeOldData, STAGE, setDataAside } from "./old-data.js";
import { OwnFiles } from "./own-files.js";
import { findProcesses, removeStaleLocks } from "./processes.js";
import { proveCopy } from "./proof.js";
import { RECOVERY_SIGNAL, removeTargets } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";
import { HOLD, type Settings, storeSettings } from "./settings.js";

const PROGRESS = "pgsql_tmp.progress";
/** Prints a checksum that changes with any file. */
const FINGERPRINT = "find -L . -printf '%p %s %C@\\n' 2>&1 | sha256sum";

export class Rebuild {
  readonly #server: Server;
  readonly #from: SiteId;
  readonly #source: Source;
  readonly #signal: AbortSignal;
  readonly #report: (progress: string) => void;
  readonly #ownFiles: OwnFiles;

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
    this.#ownFiles = new OwnFiles(server);
  }

  /** Comes first, also before a rewind: if that fails halfway, only a copy can follow. Resolves with its size. */
  async prepare(): Promise<number> {
    const [server, signal] = [this.#server, this.#signal];
    const { data } = server.config;
    const { prefix } = await server.owner();
    await run(`creating ${data}`, [...prefix, "sh", "-ec", 'mkdir -pm 700 "$0"; chmod g-w,o= "$0"', data]);
    // The programs of a killed agent may still be writing.
    await poll(async () => (await findProcesses(server, "pg_rewind|tar|mv|cp|rm")).length === 0, signal);
    await this.#removeStage();
    return proveCopy(server, this.#from, this.#source.session, signal);
  }

  /** Resolves with null, or with the reason why only a copy can help. */
  async rewind(): Promise<string | null> {
    const [server, signal, { session, timeline }] = [this.#server, this.#signal, this.#source];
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
    const rewind = await server.program("pg_rewind");
    await server.halt(0, signal);
    await removeStaleLocks(server);
    try {
      const large = await this.#ownFiles.save(signal);
      signal.throwIfAborted();
      if (!(await server.control()).isShutDown) await this.#recover();
      await this.#mark();
      await this.#ownFiles.moveAside(large);
      await this.#runRewind(rewind);
    } catch (error) {
      return (error as Error).message;
    }
    // pg_rewind leaves some segments of the abandoned timeline, which would pass for the newest.
    const abandoned = (await list(server.path("pg_wal"))).filter(
      (name) => /^[0-9A-F]{24}/.test(name) && Number.parseInt(name.slice(0, 8), 16) > timeline,
    );
    await server.shell("removing the abandoned log", 'cd pg_wal; rm -f "$@"', abandoned);
    await this.#ownFiles.restore();
    await this.#finish({});
    return null;
  }

  /** pg_rewind would do this itself, but its checkpoint would recycle the log that the rewind needs. */
  async #recover(): Promise<void> {
    const server = this.#server;
    // Single-user mode refuses standby.signal, so after a power cut the server may start writable.
    await storeSettings(server, { synchronous_standby_names: HOLD });
    await server.shell("recovery", `trap 'touch ${SIGNAL}' EXIT; rm -f ${SIGNAL}; "$@" >/dev/null`, [
      await server.program("postgres"),
      ...["--single", "-D", server.config.data],
      ...(await server.serverArguments()),
      ...["-c", "wal_keep_size=1000TB", "template1"],
    ]);
  }

  async #runRewind(program: string): Promise<void> {
    const [server, { conninfo, version }] = [this.#server, this.#source];
    const before = await server.shell("listing the files", FINGERPRINT);
    try {
      await server.shell("pg_rewind", 'exec "$1" -D . --no-ensure-shutdown --source-server "$2"', [
        program,
        conninfo,
      ]);
      if ((await server.text("backup_label")) === null)
        throw new DatabaseError("pg_rewind saw no difference");
    } catch (error) {
      // Most failures come before the first write, and leave a whole database.
      if ((await server.shell("listing the files", FINGERPRINT)) === before) {
        await this.#ownFiles.restore();
        await server.write("PG_VERSION", `${version}\n`);
      }
      throw error;
    }
  }

  /** If there is room for both, the old data stays until the copy follows. `keep` gets its entries. */
  async copy(bytes: number, keep: ((names: readonly string[]) => Promise<void>) | null): Promise<void> {
    const [server, signal] = [this.#server, this.#signal];
    const { data } = server.config;
    this.#report("copying");
    const contents = await server.contents();
    await (contents === "half rebuilt" ? this.#ownFiles.restore() : this.#ownFiles.forget());
    signal.throwIfAborted();
    await this.#requireEmptyTablespaces();
    if (keep !== null) await requireRoom(data, bytes, "a copy");
    else if (!(await hasRoom(data, bytes + (await outsideLogBytes(server, signal))))) await this.#makeRoom();
    try {
      await this.#fetch();
      await server.halt(0, signal);
      await keep?.((await list(data)).filter((name) => name === "PG_VERSION" || !NEITHER.test(name)));
      const isConfigured =
        (await list(data)).includes("postgresql.conf") ||
        !(await exists(server.path(STAGE, "postgresql.conf")));
      const settings = isConfigured ? {} : await this.#ownAddress();
      const versionFile = (await server.text("PG_VERSION")) ?? "";
      await this.#mark();
      const isWorthKeeping = keep === null && contents !== "empty";
      await (isWorthKeeping ? setDataAside(server, versionFile) : eraseData(server));
      const move = `rm -f ${STAGE}/server.log; if [ -d pg_wal ]; then mv ${STAGE}/pg_wal/* pg_wal/; sync -f pg_wal/; fi; for f in ${STAGE}/*; do [ -e "\${f#*/}" ] || mv "$f" .; done`;
      await server.shell("moving the copy into place", move);
      await this.#finish(settings);
    } finally {
      await this.#removeStage();
    }
  }

  /** pg_basebackup writes each tablespace to the path that it has at the source. */
  async #requireEmptyTablespaces(): Promise<void> {
    const select = "pg_tablespace_location(oid) AS path FROM pg_tablespace";
    for (const { path } of await this.#source.session.rows<{ path: string }>(select, this.#signal))
      if (path.startsWith("/") && (await list(path)).length > 0)
        throw new DatabaseError(
          `a copy needs the tablespace directory ${path} to be empty: stop PostgreSQL, and move aside the contents of that directory and of ${this.#server.config.data}`,
          "database_setup",
        );
  }

  /** First the source makes a whole backup and discards it, which also finds bad sectors and checksums. */
  async #makeRoom(): Promise<void> {
    const [server, signal, { conninfo, version }] = [this.#server, this.#signal, this.#source];
    await this.#awaitRelease();
    await server.shell(
      "a trial backup",
      'exec "$1" -d "$2" -w -t blackhole -X fetch -c fast --no-manifest',
      [await server.program("pg_basebackup", version), conninfo],
      { signal },
    );
    await server.halt(0, signal);
    await this.#mark();
    await eraseData(server);
    await removeOldData(server);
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

  async #finish(settings: Settings): Promise<void> {
    const server = this.#server;
    await storeSettings(server, {
      ...settings,
      ...server.upstream(this.#from),
      synchronous_standby_names: HOLD,
    });
    await removeTargets(server);
    await server.write(RECOVERY_SIGNAL, null);
    await server.write(SIGNAL, "");
    await server.write("PG_VERSION", `${this.#source.version}\n`);
  }
}
