/**
 * Makes a copy with the user's own command, such as a restore from a backup.
 *
 * Its exit code proves little, and a backup may be days old. So a private server, which takes no connections, replays
 * the copy where it has arrived, up to a record that the source has just written. PostgreSQL itself thereby checks that
 * the copy is consistent, is part of the source's history, and lacks no log. The old data is not touched.
 */
import { readFile } from "node:fs/promises";
import { getPriority } from "node:os";
import { join } from "node:path";
import { DatabaseError } from "../error.js";
import type { Source } from "./compare.js";
import { Installation } from "./installation.js";
import { SCRATCH, STAGE } from "./old-data.js";
import { WRITE } from "./primary.js";
import { findProcesses } from "./processes.js";
import { restoreCommand } from "./recovery.js";
import type { Server } from "./server.js";
import { storeSettings } from "./settings.js";
import { createSlots } from "./slots.js";
import { linkedTablespaces, ownTablespaces, type Tablespace } from "./tablespaces.js";
import { historyFile } from "./wal.js";

/** A prefix that ends the command and its children when the agent dies. */
const WHILE_AGENT_LIVES = `exec setpriv --pdeathsig TERM sh -c 'trap "kill -KILL 0" TERM; "$@" & wait $!' sh`;
/** These override the copy's postgresql.auto.conf, which was written for another host and a real server. */
const PRIVATE_SERVER = [
  `config_file=../${SCRATCH}/replay.conf`,
  `hba_file=../${SCRATCH}/hba.conf`,
  "ident_file=/dev/null",
  `unix_socket_directories=../${SCRATCH}`,
  "listen_addresses=",
  "hot_standby=off",
  "ssl=off",
  "shared_buffers=128MB",
  "logging_collector=off",
  "update_process_title=on",
  "archive_mode=off",
  "archive_cleanup_command=",
  "primary_slot_name=",
  "recovery_min_apply_delay=0",
  "recovery_target_action=shutdown",
];
/** SQL: the source's settings without which its log cannot be replayed. */
const LIMITS = `SELECT name || ' = ' || setting FROM pg_settings
  WHERE name IN ('max_prepared_transactions', 'max_replication_slots', 'max_active_replication_origins')`;

export class CopyCommand {
  readonly #server: Server;
  readonly #source: Source;
  readonly #copy: Installation;

  constructor(server: Server, source: Source) {
    this.#server = server;
    this.#source = source;
    this.#copy = new Installation({ ...server.config, data: server.path(STAGE) });
  }

  async run(command: readonly string[], spaces: readonly Tablespace[], signal: AbortSignal): Promise<void> {
    const [data, scratch] = [this.#copy.path(), this.#server.path(SCRATCH)];
    const map = spaces.map(({ oid, path }) => `${oid}=${join(path, STAGE)}`);
    const environment = [
      `PGDATA=${data}`,
      `POINTSMAN_TABLESPACES=${map.join("\n")}`,
      `POINTSMAN_SOURCE=${this.#source.conninfo}`,
      // Override pg1-path, or pgBackRest restores over the old data.
      `PGBACKREST_PG1_PATH=${data}`,
      ...(map.length > 0 ? [`PGBACKREST_TABLESPACE_MAP=${map.join(":")}`] : []),
      `PGBACKREST_TABLESPACE_MAP_ALL=${scratch}`,
      "PGBACKREST_LINK_ALL=n",
    ];
    await this.#execute("the `copy` command", [...environment, ...command], signal);
    if ((await this.#copy.control().catch(() => null))?.system !== this.#source.system)
      throw new DatabaseError("the `copy` command left no copy of this database in $PGDATA");
    await this.#requireSeparate();
  }

  /** Replay would write to the old data through a link, or through a record that creates a tablespace. */
  async #requireSeparate(): Promise<void> {
    const wanted = (await ownTablespaces(this.#server)).map(({ path }) => join(path, STAGE));
    const found = (await linkedTablespaces(this.#copy)).map(({ path }) => path);
    if (found.sort().join("\0") !== wanted.sort().join("\0"))
      throw new DatabaseError("the `copy` command left other tablespaces than both sites have");
    const link = await this.#copy.shell("find", "find . -maxdepth 1 -type l -xtype d -print -quit");
    if (link !== "") throw new DatabaseError(`the \`copy\` command left ${link} as a link`);
  }

  /** Leaves a stopped standby that needs no more than the source's own log. */
  async replay(signal: AbortSignal): Promise<void> {
    const [server, copy, { session, timeline, history }] = [this.#server, this.#copy, this.#source];
    const restore = (await restoreCommand(copy)) || (await restoreCommand(server));
    // tablespace_map would link the tablespaces to the old data again.
    const prepare = `rm -f tablespace_map postmaster.pid recovery.signal; : >standby.signal; cd ../${SCRATCH}; cat >replay.conf; echo local all all reject >hba.conf`;
    await copy.shell("preparing the copy", prepare, [], {
      stdinText: `${await session.run(LIMITS, signal)}\nrestore_command = '${restore}'\n`,
    });
    if (history !== null)
      await copy.shell("preparing the copy", 'cat >"$1"', [historyFile(timeline)], { stdinText: history });
    // The source may give up the slot during a long replay.
    for (let isCurrent = false; !isCurrent;) {
      await createSlots(session, [server.place.site], signal);
      const target = await session.run("SELECT pg_current_wal_insert_lsn()", signal);
      await session.run(`BEGIN; SET LOCAL synchronous_commit = local; ${WRITE}; COMMIT`, signal);
      await this.#replayUntil(target, signal);
      const segment = `pg_stat_file('pg_wal/' || pg_walfile_name('${target}'), true)`;
      isCurrent = await session.holds(`(${segment}).size > 0`, signal);
    }
    // The real server would be started with the same arguments.
    await copy.write("postmaster.opts", null);
    if (restore.includes(STAGE)) await storeSettings(copy, { restore_command: null });
  }

  async #replayUntil(target: string, signal: AbortSignal): Promise<void> {
    const { conninfo, timeline, version } = this.#source;
    const settings = [
      ...PRIVATE_SERVER,
      `primary_conninfo=${conninfo}`,
      `recovery_target_timeline=${timeline}`,
      `recovery_target_lsn=${target}`,
    ];
    const postgres = [await this.#server.program("postgres", version), "-D", this.#copy.path()];
    const script = `"$@" >../${SCRATCH}/log 2>&1 || { grep -E 'FATAL|PANIC' ../${SCRATCH}/log | tail -n 2; exit 1; }`;
    const command = ["sh", "-c", script, "sh", ...postgres, ...settings.map((one) => `--${one}`)];
    await this.#execute(
      "replaying the copy",
      [`PGBACKREST_PG1_PATH=${this.#copy.path()}`, ...command],
      signal,
    );
  }

  /** The segment that is being replayed, by the title of the process. Empty if there is none. */
  async segment(): Promise<string> {
    const titles = (await findProcesses(this.#copy)).map((pid) =>
      readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => ""),
    );
    return /[0-9A-F]{24}/.exec((await Promise.all(titles)).join())?.[0] ?? "";
  }

  /** `words`: as for `env`. In the agent's sandbox, the usual places for temporary files are read-only. */
  async #execute(what: string, words: readonly string[], signal: AbortSignal): Promise<void> {
    const places = ["TMPDIR", "PGBACKREST_LOCK_PATH", "PGBACKREST_SPOOL_PATH", "PGBACKREST_LOG_PATH"].map(
      (name) => `${name}=${this.#server.path(SCRATCH)}`,
    );
    const script = `${WHILE_AGENT_LIVES} nice -n ${Math.max(0, -getPriority())} env "$@"`;
    await this.#copy.shell(what, script, [...places, ...words], { signal, leftovers: "kill" });
  }
}
