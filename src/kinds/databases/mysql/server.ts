/** This host's server: its files and connections, and how it is started and kept from writing. */
import { realpath, rm } from "node:fs/promises";
import { relative, resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import type { Branch } from "../../../core/model/database/history.js";
import { abortAfter, withDeadline } from "../../../io/deadline.js";
import { exists } from "../../../io/files.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { resolveSecret } from "../../../io/secrets/secret.js";
import type { DatabasePlace, ServerConfig } from "../contract.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { addressOf, otherSites } from "../hosts.js";
import { poll } from "../poll.js";
import { run } from "../programs.js";
import { Service } from "../service.js";
import { clientTls, type DatabaseTls } from "../tls.js";
import type { Dialect } from "./dialect.js";
import { OUTPUT, watchErrorLog } from "./error-log.js";
import { OldTables } from "./old-tables.js";
import { codeOf, isRefusal, quote, type Row, Session } from "./session.js";
import { readState, type State } from "./state.js";

export interface MysqlConfig<Kind = string> extends ServerConfig {
  readonly kind: Kind;
  readonly secretFile: string;
  readonly config: string | null;
  readonly readOnlyFile?: string;
  readonly bin: string | null;
  readonly user: string;
  readonly tls?: Omit<DatabaseTls, "mode"> & { readonly mode?: "verify-full" | "require" | undefined };
}

/** The agent's marker file in the data directory. */
export const MARK = ".pointsman";
/** MySQL does not look for tablespaces in a hidden directory. */
export const OLD = ".pointsman-old";

export interface Mark {
  /** `replica`: read-only, and not about to be opened. `held`: promoted, but still read-only. */
  readonly role?: "replica" | "held" | "primary" | "rebuilding";
  /** While `rebuilding`: the files are those of the old database, not of a copy. */
  readonly hasOldFiles?: boolean;
  /** The source, at a time when it had everything that this server had. */
  readonly source?: { readonly site: SiteId; readonly origin: string; readonly executed: string };
  /** How far the server had got in that source's log when it was detached. */
  readonly position?: number;
  /** The `source` that it had before it became the primary. */
  readonly predecessor?: Mark["source"];
  /** The id of a binary log, if possible the last, of the process that the agent last let take writes. */
  readonly openedIn?: string | null;
  /** So many of the server's own GTIDs are known to mean the same at the source. A rejoin may erase the evidence. */
  readonly trusted?: number;
  /** The server's GTIDs do not describe its tables. Further starts or a purge could hide that again. */
  readonly isRewritten?: true;
  /** What only this server has logged may have changed data. The evidence for that does not always last. */
  readonly hasOwnChanges?: true;
  /** An unfinished reset of the binary log: the GTIDs that it must keep, and whether the applier is to run again. */
  readonly reset?: { readonly gtids: string; readonly resumes: boolean };
  /** The number of transactions before the last test write, and the activity until then. */
  readonly testWrite?: { readonly after: number; readonly activity: string };
  /** The accepted restore for which its origin was renewed. MariaDB cannot store a `server_id` itself. */
  readonly restore?: { readonly abandons: readonly Branch[]; readonly serverId?: string };
}

/** Files in the data directory that belong to the host, and outlast a copy. */
const HOST_FILES = /^(\.|lost\+found$|mysqld-auto\.cnf$)|\.(pem|flag)$/;
/** Logs for people, also rotated ones. They outlast a copy too: they say why the server failed. */
const LOG_FILES = /^(?!tc\.log|ddl[_.]|undo_).*\.(log|err)([.-](\d+|old|gz|xz|zst))*$/;
const LOG_OPTIONS =
  /^(log_error|(general_log|slow_query_log|log_slow_query|audit_log)_file|server_audit_file_path)$/;

/** /proc/locks names a file as major:minor:inode. */
const HOLDS_LOCK = `stat -Lc '%d %i' ibdata1 aria_log_control | while read -r d i; do printf ' %s %02x:%02x:%s \\n' \${p#/proc/} $((d >> 8 & 4095)) $((d & 255 | d >> 20 << 8)) $i; done | grep -qFf - /proc/locks`;

export function isOn(value = ""): boolean {
  return /^(1|on|true)$/i.test(value);
}

/** Reads what `--print-defaults` prints. */
export function parseOptions(printed: string): Record<string, string> {
  const values: Record<string, string> = {};
  for (const option of printed.split(/\s--(?:loose[-_])?/).slice(1)) {
    const [, negation, name = "", value = "ON"] =
      /^(skip[-_]|disable[-_])?([\w-]*)(?:=(.*))?/.exec(option) ?? [];
    const key = name.replaceAll("-", "_");
    if (key === "plugin_load_add") values[key] = `${values[key] ?? ""};${value}`;
    else values[key] = negation ? "OFF" : value;
  }
  return values;
}

export class Server extends Service {
  /** By the last check, it has the settings with which a crash loses no commit. */
  hasSafeSettings = false;
  readonly dialect: Dialect;
  readonly config: MysqlConfig;
  readonly place: DatabasePlace;
  readonly others: readonly SiteId[];
  /** The session that jobs use. */
  readonly sql: Session;
  readonly oldTables: OldTables = new OldTables(this);
  /** This process has opened the server, and has not stopped it since. On a full disk, the mark may be outdated. */
  isOpened = false;
  #options: { readonly atMs: number; readonly values: Row } | null = null;

  constructor(dialect: Dialect, config: MysqlConfig, place: DatabasePlace) {
    super({ ...dialect, orElse: isHiddenServer(config.unit) }, config);
    this.dialect = dialect;
    this.config = config;
    this.place = place;
    this.others = otherSites(config, place);
    this.sql = this.session();
  }

  async password(): Promise<string> {
    return (
      await resolveSecret({ kind: "file", path: this.config.secretFile }, {}, "password")
    ).bytes.toString();
  }

  /** A session at `at`, or else through this server's socket. `name`: the name that the certificate must have. */
  session(at?: HostPort, name = at?.host): Session {
    const { tls } = this.config;
    return new Session(`${this.dialect.name}${at ? ` at ${at.host}` : ""}`, async () => ({
      address: at ?? { path: await this.socket() },
      user: this.config.user,
      password: await this.password(),
      ...(tls &&
        name && { tls: { ...(await clientTls({ ...tls, mode: tls.mode ?? "verify-full" }, name)), name } }),
    }));
  }

  /** `at`: a site, or another address of this server. */
  async remote<T>(at: SiteId | HostPort, use: (session: Session) => Promise<T>): Promise<T> {
    const session =
      typeof at === "string"
        ? this.session(addressOf(this.config, at))
        : this.session(at, addressOf(this.config, this.place.site).host);
    return use(session).finally(() => session.end());
  }

  async state(signal?: AbortSignal, session = this.sql): Promise<State> {
    const state = await readState(this, session, signal);
    if ((await realpath(state.directory)) === (await realpath(this.path()))) return state;
    throw new DatabaseError(
      `\`data\` is ${this.path()}, but the server uses ${state.directory}: correct \`data\` or \`config\``,
      "database_setup",
    );
  }

  /** A program that reads the server's option files. */
  async command(name = this.dialect.program): Promise<string[]> {
    const { config } = this.config;
    return [await this.program(name), ...(config === null ? [] : [`--defaults-file=${config}`])];
  }

  /** What the next start would use, including MySQL's SET PERSIST. */
  async options(maxAgeMs = 5000): Promise<Row> {
    if (this.#options !== null && performance.now() - this.#options.atMs < maxAgeMs)
      return this.#options.values;
    const command = [...(await this.owner()).prefix, ...(await this.command()), "--print-defaults"];
    const printed = await run("reading the server's options", command, { timeoutMs: 5000 });
    const values = parseOptions(printed);
    JSON.parse((await this.text("mysqld-auto.cnf")) || "{}", (name, entry) => {
      if (typeof entry?.Value === "string") values[name] = entry.Value;
      return entry;
    });
    this.#options = { atMs: performance.now(), values };
    return values;
  }

  async socket(): Promise<string> {
    const { socket } = await this.options();
    if (socket?.startsWith("/")) return socket;
    throw new DatabaseError(
      "the server's option file names no socket: add `socket =` with its full path",
      "database_setup",
    );
  }

  async startsReadOnly(maxAgeMs?: number): Promise<boolean> {
    const options = await this.options(maxAgeMs);
    return isOn(options[this.dialect.readOnly]) && isOn(options["read_only"] ?? "ON");
  }

  /** A command that writes `readOnlyFile`, unless that is there. */
  get sealCommand(): string[] {
    const script = `[ -z "$0" ] || [ -s "$0" ] || { umask 022; printf '[mysqld]\\n%s = ON\\n' "$1" > "$0.$$" && sync -d "$0.$$" && mv "$0.$$" "$0" && sync -d "\${0%/*}"; }`;
    return ["/bin/sh", "-c", script, this.config.readOnlyFile ?? "", this.dialect.readOnly];
  }

  /** Whether `readOnlyFile` has yet to be written, as it has while the group is only observed. */
  async lacksSeal(): Promise<boolean> {
    const { readOnlyFile } = this.config;
    return readOnlyFile !== undefined && !(await exists(readOnlyFile));
  }

  async seal(): Promise<void> {
    if (!(await this.lacksSeal())) return;
    await run(`writing ${this.config.readOnlyFile}`, this.sealCommand);
    this.#options = null;
  }

  /** Removes `readOnlyFile`. The operator's own option file may still make the server start read-only. */
  async allowWritableStart(): Promise<void> {
    const { readOnlyFile } = this.config;
    if (readOnlyFile !== undefined) await rm(readOnlyFile, { force: true });
    this.#options = null;
  }

  async requireReadOnlyStart(): Promise<void> {
    const { name, readOnly } = this.dialect;
    const { readOnlyFile } = this.config;
    const line = readOnlyFile === undefined ? `${readOnly} = ON` : `!include ${readOnlyFile}`;
    if (!(await this.startsReadOnly(0)))
      throw new DatabaseError(
        `${name} would start writable: add \`${line}\` to its option file, and remove any setting that turns read-only off`,
        "database_setup",
      );
  }

  async mark(): Promise<Mark> {
    const text = await this.text(MARK);
    try {
      return JSON.parse(text ?? "{}");
    } catch {
      // The file may have said that the database is half rebuilt, so it cannot count as missing.
      throw new DatabaseError(
        `${this.path(MARK)} is damaged: on the primary, delete it; on a standby, stop the server and move everything out of that directory`,
        "database_setup",
      );
    }
  }

  async setMark(mark: Mark): Promise<void> {
    const stdinText = JSON.stringify(mark);
    if (stdinText === (await this.text(MARK))) return;
    const script = 'cat >"$1.new"; sync -d "$1.new"; mv "$1.new" "$1"; sync -d .';
    await this.shell(`writing ${MARK}`, script, [MARK], { stdinText });
  }

  async dataFiles(): Promise<string[]> {
    const names = await this.#entries();
    if (names.length === 0) return [];
    const logs = Object.entries(await this.options())
      .filter(([key]) => LOG_OPTIONS.test(key))
      .map(([, path = ""]) => relative(this.path(), resolve(this.path(), path)).split("/")[0]);
    return names.filter((name) => name === "mysql" || !logs.includes(name));
  }

  async #entries(): Promise<string[]> {
    return (await list(this.path())).filter((name) => !HOST_FILES.test(name) && !LOG_FILES.test(name));
  }

  async contents(): Promise<"database" | "empty" | "half rebuilt"> {
    const isRebuilding = async (): Promise<boolean> => (await this.mark()).role === "rebuilding";
    if (await isRebuilding()) return "half rebuilt";
    if ((await this.#entries()).includes("mysql")) return "database";
    if ((await this.dataFiles()).length === 0) return "empty";
    // A copy may have begun while a check was listing the files.
    if (await isRebuilding()) return "half rebuilt";
    throw new DatabaseError(
      `\`data\` is ${this.path()}, which has files but no database: correct it, or empty it`,
      "database_setup",
    );
  }

  /** Starts a whole database, unless it is running. */
  async start(signal: AbortSignal): Promise<State> {
    const contents = await this.contents();
    if (contents !== "database")
      throw new DatabaseError(`${this.path()} is ${contents}`, "database_failed", false);
    return this.state(signal).catch(() => this.boot(signal));
  }

  /** Waits for an answer for as long as the process lives: crash recovery has no limit. */
  async boot(signal: AbortSignal): Promise<State> {
    const isNew = !(await this.isRunningAfterJob(signal));
    let loggedErrors = async (): Promise<string | null> => null;
    if (isNew) {
      await this.seal();
      await this.requireReadOnlyStart();
      await this.#markReadOnly();
      // MySQL does not start while the pid in this file exists, even as a zombie.
      const unlock = 'if grep -qs "^State:.Z" "/proc/$(cat "$1")/status"; then rm -f "$1" || :; fi';
      await this.shell("removing a lock file", unlock, [`${await this.socket()}.lock`]);
      loggedErrors = await watchErrorLog(this, (await this.options())["log_error"]);
      const fork = ["sh", "-c", `cd "$0" && exec setsid -f "$@" </dev/null >>${OUTPUT} 2>&1`, this.path()];
      await this.launch(async () => [...fork, ...(await this.command())], signal);
      await poll(() => this.isRunning(), signal, 1000);
    }
    const waitOrFail = async (error: Error): Promise<false> => {
      if (isRefusal(error) || "retriable" in error) throw error;
      if (await (isNew ? this.isRunning() : this.isRunningAfterJob(signal))) return false;
      const why = (await loggedErrors()) ?? "see its error log";
      throw new DatabaseError(`${this.dialect.name} does not start: ${why}`);
    };
    await poll(() => this.state(signal).then(() => true, waitOrFail), signal);
    const state = await this.state(signal);
    if (isNew) await this.refuseWrites(signal);
    if (!isNew || !state.isWritable) return state;
    await this.halt(0, signal);
    throw new DatabaseError(
      `${this.dialect.name} started writable despite its option file: correct its unit or its init_file`,
      "database_setup",
    );
  }

  /** Makes the server read-only, or kills it if that takes too long, as it can behind a running statement. */
  async stop(graceMs: number, signal: AbortSignal): Promise<string> {
    this.isOpened = false;
    if (!(await exists(this.path()))) return "there is no database";
    const { role } = await this.mark().catch((): Mark => ({}));
    let isReplica = role === "replica" || role === "rebuilding";
    const limitMs = Math.ceil(Math.max(graceMs, role === "primary" ? 100 : 1000));
    const demote = async (soon: AbortSignal): Promise<boolean> => {
      const { isWritable, upstream } = await this.state(soon);
      isReplica = !isWritable && (isReplica || upstream !== null);
      if (!isReplica) await this.closeClients(soon);
      await this.refuseWrites(soon);
      if (!isReplica) await this.closeClients(soon);
      return true;
    };
    const hasAnswered = await withDeadline(
      demote(abortAfter(limitMs)).catch(() => false),
      limitMs,
      false,
    );
    // The mark may be from before a restart or a restore.
    if (!hasAnswered) isReplica &&= await this.startsReadOnly().catch(() => false);
    if (!hasAnswered && !isReplica) await this.halt(0, signal);
    // A full disk must not fail the fence.
    await this.#markReadOnly().catch(() => {});
    return `${this.dialect.name} is ${hasAnswered || isReplica ? "not writable" : "stopped"}`;
  }

  /** A pool would otherwise keep its connections to a server whose role has changed. */
  closeClients(signal: AbortSignal): Promise<void> {
    const spared = `'system user', 'unauthenticated user', ${quote(this.config.user)}`;
    return this.killThreads(`command NOT RLIKE 'Binlog Dump|Daemon' AND user NOT IN (${spared})`, signal);
  }

  async killThreads(condition: string, signal: AbortSignal): Promise<void> {
    const ids = await this.sql.column(
      `SELECT id FROM information_schema.processlist WHERE ${condition}`,
      signal,
    );
    for (const id of ids)
      await this.sql.run(`KILL ${id}`, signal).catch((error: Error) => {
        if (codeOf(error) !== "ER_NO_SUCH_THREAD") throw error;
      });
  }

  async refuseWrites(signal: AbortSignal): Promise<void> {
    const { readOnly } = this.dialect;
    await this.sql.run(`SET GLOBAL ${readOnly} = ON`, signal);
    // An event has its definer's privileges, which may pass plain read_only.
    if (readOnly === "read_only" && isOn((await this.sql.column("SELECT @@event_scheduler", signal))[0]))
      await this.sql.run("SET GLOBAL event_scheduler = OFF", signal);
  }

  async #markReadOnly(): Promise<void> {
    if ((await this.contents()) === "database")
      await this.setMark({ ...(await this.mark()), role: "replica" });
  }
}

/**
 * Recognises a server whose working directory its own user cannot see. The kernel hides it if the server has changed
 * its user, or has a capability, as under Debian's unit.
 * Returns a shell condition for `finder`.
 */
export function isHiddenServer(unit: string | null): string {
  const isInUnit =
    unit === null ? "false" : `grep -qF '/${unit.replace(/\.service$/, "")}.service' $p/cgroup`;
  return `{ [ ! -e $p/cwd ] && { ${isInUnit} || ${HOLDS_LOCK}; }; }`;
}
