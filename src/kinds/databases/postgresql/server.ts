/**
 * The server on this host: its connections, its start and its stop.
 *
 * A primary also has standby.signal, so that every start is read-only. The file's text then names the site, which may
 * resume its own timeline; a standby's file is empty.
 */
import { readFile, stat } from "node:fs/promises";
import type { SiteId } from "../../../core/base/ids.js";
import { abortAfter } from "../../../io/deadline.js";
import { exists } from "../../../io/files.js";
import { oneLine } from "../../../io/log/printable.js";
import type { HostPort } from "../../../io/net/host-port.js";
import type { DatabasePlace } from "../contract.js";
import { DatabaseError } from "../error.js";
import { addressOf, otherSites } from "../hosts.js";
import { poll } from "../poll.js";
import { detached, run, stopUnit } from "../programs.js";
import { readAdopted, saveAdopted } from "./adopted.js";
import { disableErrors } from "./config-errors.js";
import { formatOptions } from "./conninfo.js";
import { Installation } from "./installation.js";
import { lowLimits, overrideLimits } from "./limits.js";
import { OLD, removeOldData } from "./old-data.js";
import {
  findProcesses,
  isMemoryInUse,
  isRunning,
  KILL_SERVER,
  ownsMemory,
  type PidFile,
  PROMOTING,
  readPidFile,
  removeStaleLocks,
} from "./processes.js";
import { guardArchive, RECOVERY_SIGNAL, removeTargets } from "./recovery.js";
import { END_BLOCKERS } from "./replay.js";
import { Session } from "./session.js";
import { DETACHED, quoted, SETTINGS_FILE, type Settings, slotOf, storeSettings } from "./settings.js";
import { LOG, loggedError } from "./stops.js";

export const SIGNAL = "standby.signal";
/** A reload takes milliseconds, unless the server's files have an error. */
const RELOAD_MS = 300;
/** A read-only start may never end without a primary, and must not hold up the next job. */
const START_MS = 5000;

export class Server extends Installation {
  readonly place: DatabasePlace;
  readonly others: readonly SiteId[];
  /** The connection of jobs. */
  readonly sql: Session = this.local();
  /** SQL, in pg_stat_replication: the expression whose value is `slotOf(site)` for that site's stream. */
  readonly streamName: string = "application_name";
  /** SQL, in pg_stat_wal_receiver: the receiver is connected as the settings say, and through this site's slot. */
  readonly isUpstream: string;
  /** Patroni runs the server, and owns its recovery settings, its members' slots and synchronous_standby_names. */
  readonly isUnderPatroni: boolean = false;
  /** How an operator changes a setting. */
  readonly howToSet = (name: string, value: unknown): string =>
    `add \`${name} = ${value}\` to postgresql.conf`;
  /** libpq's options for connections to other sites, as of the last `loadSecurity`. */
  security: Settings = this.config.security;
  /** The database that a copy has replaced is still there. */
  #hasOldData = false;
  /** Identifies the last server that ran here, even if its directory is then moved or unreadable. */
  #lastSeen: PidFile | null = null;
  /** The last postmaster that /proc has shown. It may hide other users' processes. */
  #visiblePid: number | null = null;
  #unitStopped: Promise<unknown> = Promise.resolve();

  constructor(config: Installation["config"], place: DatabasePlace) {
    super(config);
    this.place = place;
    this.others = otherSites(config, place);
    this.isUpstream = `slot_name = '${slotOf(place.site)}' AND slot_name = current_setting('primary_slot_name')
  AND starts_with(current_setting('primary_conninfo'), format('host=%s port=%s ', sender_host, sender_port))`;
  }

  local({ onlyReads = false, database = "postgres" } = {}): Session {
    return new Session("PostgreSQL", this, async () => {
      const file = await readPidFile(this);
      const { pid, host, port, status } = file;
      if (status !== "ready")
        throw new DatabaseError(
          `PostgreSQL is ${status === "standby" ? "running without hot_standby" : status || "not running"}`,
        );
      // A crash leaves the pid file, and a psql that is bound to fail would slow down the failover.
      if (await exists(`/proc/${pid}`)) this.#visiblePid = pid;
      else if (pid === this.#visiblePid) throw new DatabaseError("PostgreSQL's postmaster has ended");
      // The memory's key is the directory's inode, so a copied pid file does not count.
      if (((file.memory[0] ?? 0) | 0) === ((await stat(this.config.data)).ino | 0)) this.#lastSeen = file;
      this.#hasOldData = await exists(this.path(OLD));
      // `followed` needs these options. A failure shows at the next connection to another site.
      await this.loadSecurity().catch(() => {});
      return {
        onlyReads,
        conninfo: `host=${quoted(host)} port=${port} dbname=${quoted(database)} connect_timeout=3`,
        // A stale pid file may lead to another server. \gset fails unless there is one row.
        first: `SET log_statement = none; SET log_min_duration_statement = -1; SELECT 1 AS ours WHERE split_part(pg_read_file('postmaster.pid'), chr(10), 1) = '${pid}' \\gset\n`,
      };
    });
  }

  address(site: SiteId): HostPort {
    return addressOf(this.config, site);
  }

  membersAt(site: SiteId): HostPort[] {
    return [this.address(site)];
  }

  /** The name by which the other sites know this server. */
  protected get ownHost(): string {
    return this.address(this.place.site).host;
  }

  /** The agent's file overrides what was adopted. Patroni writes primary_conninfo itself, so nothing is adopted. */
  async loadSecurity(): Promise<Settings> {
    const adopted = this.isUnderPatroni ? {} : await readAdopted(this, this.place.stateDir);
    const options = Object.entries({ ...adopted, ...this.config.security });
    this.security = Object.fromEntries(options.filter(([, value]) => value !== ""));
    return this.security;
  }

  /** Saves the options of the user's primary_conninfo before a write that may lead to its replacement. */
  override async write(name: string, text: string | null): Promise<void> {
    const mayReplace = !this.isUnderPatroni && [SETTINGS_FILE, "PG_VERSION"].includes(name);
    if (mayReplace && text !== (await this.text(name))) await saveAdopted(this, this.place.stateDir);
    return super.write(name, text);
  }

  conninfo({ host, port }: HostPort, options: Settings = this.security): string {
    const { user, passFile } = this.config;
    const checksName = options["sslmode"] === "verify-full" || "service" in options;
    // The certificate need not name the address that moves.
    const isMoving = this.place.addresses.some((one) => one.split("/")[0] === host);
    return [
      checksName && isMoving ? `host=${this.ownHost} hostaddr=${host}` : `host=${host}`,
      `port=${port} user=${user} dbname=postgres`,
      "connect_timeout=3 keepalives_idle=5 keepalives_interval=2 keepalives_count=5 tcp_user_timeout=15000",
      ...formatOptions({ ...(passFile !== null && { passfile: passFile }), ...options }),
    ].join(" ");
  }

  /** The settings of a standby of `site`. */
  upstream(site: SiteId): Settings {
    const slot = slotOf(this.place.site);
    return {
      primary_conninfo: `${this.conninfo(this.address(site))} application_name=${slot}`,
      primary_slot_name: slot,
    };
  }

  /** The site that a standby with this primary_conninfo follows. */
  followed(conninfo: string): SiteId | undefined {
    // An interrupted rejoin must be repeated, or the old data would stay for ever.
    if (this.#hasOldData) return undefined;
    return this.others.find((site) => this.upstream(site)["primary_conninfo"] === conninfo);
  }

  /** Call this only once the server follows. */
  async removeOldData(): Promise<void> {
    await removeOldData(this);
    this.#hasOldData = false;
  }

  async remote<T>(address: HostPort, work: (session: Session) => Promise<T>, more = ""): Promise<T> {
    const session = new Session(`PostgreSQL at ${address.host} port ${address.port}`, this, async () => ({
      conninfo: `${this.conninfo(address, await this.loadSecurity())} ${more}`,
    }));
    return work(session).finally(() => session.end());
  }

  async proveReplicationLogin(site: SiteId, signal: AbortSignal): Promise<void> {
    await this.remote(
      this.address(site),
      (session) => session.run("IDENTIFY_SYSTEM", signal),
      "replication=true",
    );
  }

  /** Whether a server there accepts connections, whatever it thinks of our login. */
  async isListening(address: HostPort, signal: AbortSignal): Promise<boolean> {
    const command = [
      ...(await this.owner()).prefix,
      await this.program("pg_isready"),
      "-d",
      // A failed TLS handshake would count as silence. So the server is not verified, and gets no password.
      this.conninfo(address, { passfile: "/nonexistent" }),
    ];
    return run("pg_isready", command, { signal }).then(
      () => true,
      () => false,
    );
  }

  /** Null: the server does not answer. */
  async role(signal: AbortSignal): Promise<"primary" | "standby" | null> {
    // An open connection may be left from before a restart.
    for (let tries = this.sql.isOpen ? 2 : 1; tries > 0; tries--) {
      const isStandby = await this.sql.holds("pg_is_in_recovery()", signal).catch(() => null);
      signal.throwIfAborted();
      if (isStandby !== null) return isStandby ? "standby" : "primary";
    }
    return null;
  }

  /** Stores the settings, and waits until the running server has loaded them. */
  async apply(settings: Settings, signal: AbortSignal): Promise<void> {
    const before = await this.text(SETTINGS_FILE);
    await storeSettings(this, settings);
    const isLoaded = Object.entries(settings)
      .map(([name, value]) => `current_setting('${name}') = E${quoted(value)}`)
      .join(" AND ");
    // An earlier reload may have shown the new file to this backend, but the old one to the checkpointer.
    if (before === (await this.text(SETTINGS_FILE)) && (await this.sql.holds(isLoaded, signal))) return;
    await this.reload(Object.keys(settings), isLoaded, signal);
  }

  /** Reloads, and waits for the SQL condition `isLoaded`, which is about the settings with these names. */
  async reload(names: readonly string[], isLoaded: string, signal: AbortSignal): Promise<void> {
    const loads = async (timeoutMs: number): Promise<boolean> => {
      await this.sql.run("SELECT pg_reload_conf()", signal);
      return poll(() => this.sql.holds(isLoaded, signal), signal, timeoutMs);
    };
    if (await loads(RELOAD_MS)) return;
    const failure = await disableErrors(this, this.sql, signal).catch((error: Error) => error);
    if (await loads(5000)) return;
    throw (
      failure ??
      new DatabaseError(
        `PostgreSQL does not load ${names.join(", ")}: look for errors in pg_file_settings, and for these settings on its command line`,
        "database_setup",
      )
    );
  }

  /** Ends what a standby's replay waits for: wal_retrieve_retry_interval, the start of a receiver, or readers. */
  async wake(signal: AbortSignal): Promise<void> {
    // PostgreSQL 15's postmaster can miss a request that comes as the last receiver exits, until the next signal.
    const lacksReceiver =
      "wait_event = 'RecoveryWalStream' AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walreceiver')";
    await this.sql.run(
      `SELECT pg_reload_conf() FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval' OR (${lacksReceiver}); ${END_BLOCKERS}`,
      signal,
    );
  }

  get #label(): string {
    return `Pointsman promotes this primary of site ${this.place.site} when the site has the ticket.\n`;
  }

  /** Whether this server wrote the end of its log itself. */
  async wasPrimary(): Promise<boolean> {
    if (await this.isRestoring()) return false;
    return (
      !(await this.control()).isInRecovery ||
      ((await this.isSealed()) && (await this.text("backup_label")) === null)
    );
  }

  /** Whether the user has prepared or begun a recovery from a backup, which may end with a promotion. */
  async isRestoring(): Promise<boolean> {
    if ((await this.text(RECOVERY_SIGNAL)) === null) return false;
    // Some releases leave that file behind if standby.signal was there too.
    const isOpen = (await readPidFile(this)).status === "ready" && (await this.postmaster()) !== null;
    return !isOpen || (await this.control()).isInRecovery;
  }

  async #refuseIfRestoring(): Promise<void> {
    if (await this.isRestoring())
      throw new DatabaseError(
        `${this.path(RECOVERY_SIGNAL)} shows an unfinished restore: start PostgreSQL yourself to finish it, or remove that file`,
      );
  }

  /** Whether the agent has made it a primary, and no rejoin has compared its log since. */
  async isSealed(): Promise<boolean> {
    return (await this.text(SIGNAL)) === this.#label;
  }

  /** Whether its next start is the read-only one that the agent has arranged. */
  async startsAsStandby(): Promise<boolean> {
    return (await this.text(SIGNAL)) !== null && (await this.text(RECOVERY_SIGNAL)) === null;
  }

  async isPromoting(): Promise<boolean> {
    return (await this.text(SIGNAL)) === PROMOTING || (await this.text("promote")) !== null;
  }

  /** Makes the next start read-only. A former primary must read no other log before its own has been compared. */
  async seal(isPrimary?: boolean): Promise<void> {
    const wasPrimary = isPrimary ?? (await this.wasPrimary());
    if (wasPrimary) await storeSettings(this, DETACHED);
    await this.write(SIGNAL, wasPrimary ? this.#label : "");
    // An error here must not fail a fence or a promotion. The check reports what is left, and `launch` tries again.
    await this.#disarm(isPrimary === true).catch(() => {});
  }

  async #disarm(isRunning: boolean): Promise<void> {
    if (await this.isRestoring()) return;
    await this.write(RECOVERY_SIGNAL, null);
    await removeTargets(this);
    // An agent that was killed during a start has left them.
    await overrideLimits(this, {});
    if ((await this.isSealed()) && (await guardArchive(this, "primary")) && isRunning) {
      const { at } = await this.sql.row<{ at: string }>("pg_conf_load_time() AS at, pg_reload_conf()");
      await poll(() => this.sql.holds(`pg_conf_load_time() <> '${at}'`), abortAfter(1000));
    }
  }

  async requireDatabase(): Promise<void> {
    const contents = await this.contents();
    if (contents !== "database")
      throw new DatabaseError(
        `${this.config.data} is ${contents}: it needs a rejoin from a running primary`,
        "database_failed",
        false,
      );
  }

  /** The postmaster's pid. Null: there is no postmaster, although its backends may live. */
  async postmaster(): Promise<number | null> {
    const { pid } = await readPidFile(this);
    const isAlive = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")) !== "";
    return isAlive && (await findProcesses(this)).includes(pid) ? pid : null;
  }

  /** Waits for a server that is starting or stopping. Null: none of its processes is left. */
  async settle(signal: AbortSignal, timeoutMs = Infinity): Promise<"primary" | "standby" | null> {
    const role = await this.role(signal);
    if (role !== null) return role;
    const isChanging = async (): Promise<boolean> =>
      !["ready", "standby"].includes((await readPidFile(this)).status) && (await this.postmaster()) !== null;
    if (!(await poll(async () => !(await isChanging()), signal, timeoutMs)))
      throw new DatabaseError(`PostgreSQL is still ${(await readPidFile(this)).status || "starting"}`);
    // It may be between the stop and the start of somebody's restart.
    if ((await this.postmaster()) === null) await this.unitStarted(signal);
    if ((await this.postmaster()) === null) return this.halt(0, signal).then(() => null);
    // After a backend's crash, the pid file says "ready" throughout recovery.
    await poll(async () => (await this.role(signal)) !== null, signal, 3000);
    return (await this.sql.holds("pg_is_in_recovery()", signal)) ? "standby" : "primary";
  }

  async startReadOnly(signal: AbortSignal, timeoutMs = START_MS): Promise<void> {
    await this.requireDatabase();
    if ((await this.settle(signal, timeoutMs)) !== null) return;
    await this.#refuseIfRestoring();
    await this.seal();
    await this.launch(signal, timeoutMs);
  }

  /** Starts the stopped server as its files say, and waits until it answers. `source`: the settings of its primary. */
  async launch(signal: AbortSignal, timeoutMs = Infinity, source: Settings = {}): Promise<void> {
    await this.#unitStopped;
    await this.#refuseIfRestoring();
    await this.#disarm(false);
    await removeStaleLocks(this);
    // If the limits cannot be read, the start fails too, and says why.
    if (await this.startsAsStandby())
      await overrideLimits(this, await lowLimits(this, source).catch(() => ({})));
    try {
      await this.#start(signal, timeoutMs);
    } finally {
      await overrideLimits(this, {});
    }
  }

  async #start(signal: AbortSignal, timeoutMs: number): Promise<void> {
    const startedAtMs = Date.now();
    let ended: string | null = null;
    // The start command looks at the server only every 100 ms, so polling is quicker than waiting for it.
    void run("its start", await this.#startCommand(), { signal })
      .then(
        () => "",
        (error: Error) => error.message,
      )
      .then((text) => {
        ended = text;
      });
    if (!(await poll(async () => ended !== null || (await this.role(signal)) !== null, signal, timeoutMs)))
      throw new DatabaseError("PostgreSQL is still starting");
    if ((await this.settle(signal, timeoutMs)) !== null) return;
    const { unit } = this.config;
    const log = unit === null ? this.path(LOG) : `\`journalctl -u ${unit}\``;
    const logged = await loggedError(this, startedAtMs);
    throw new DatabaseError(
      `PostgreSQL did not start: ${logged ?? `${oneLine(ended || "it ended at once", 300)}; see ${log}`}`,
    );
  }

  /** Waits for the unit's start. An earlier stop would fail an operator's or a package's `systemctl restart`. */
  async unitStarted(signal: AbortSignal): Promise<void> {
    const { unit } = this.config;
    if (unit === null) return;
    const state = (): Promise<string> =>
      run("systemctl", ["systemctl", "show", "-p", "ActiveState,Job", unit], { signal }).catch(() => "");
    await poll(async () => !/=activating|^Job=[1-9]/m.test(await state()), signal, 5000);
  }

  async #startCommand(): Promise<string[]> {
    const { unit, data } = this.config;
    // A restart, because systemd may not have noticed the server's end yet.
    if (unit !== null) return ["systemctl", "--no-ask-password", "restart", unit];
    const options = (await this.serverArguments()).flatMap((word) => [
      "-o",
      `'${word.replaceAll("'", "'\\''")}'`,
    ]);
    const start = [
      ...(await this.owner()).prefix,
      await this.program("pg_ctl"),
      "start",
      "-s",
      "-t",
      "1000000",
      "-D",
      data,
      "-l",
      this.path(LOG),
      ...options,
    ];
    return detached(start, "SIGINT");
  }

  /** Begins a fast shutdown, which disconnects a waiting commit without acknowledging it. False: none runs. */
  async shutDown(): Promise<boolean> {
    const pid = await this.postmaster();
    return pid !== null && process.kill(pid, "SIGINT");
  }

  /** Ends every process of the server, cleanly if `graceMs` is enough. */
  async halt(graceMs: number, signal: AbortSignal): Promise<void> {
    this.sql.close();
    if (graceMs > 0 && (await this.shutDown().catch(() => false))) {
      await poll(async () => !(await isRunning(this)), signal, graceMs);
    }
    await this.briefShell("stopping PostgreSQL", KILL_SERVER);
    await this.#haltLastSeen(signal);
    const { unit } = this.config;
    if (unit !== null) this.#unitStopped = stopUnit(unit);
    if (!(await poll(async () => !(await isMemoryInUse(this)), signal, 3000)))
      throw new DatabaseError(
        "PostgreSQL still runs: it must run with the user and the primary group of its data directory's owner",
      );
  }

  async #haltLastSeen(signal: AbortSignal): Promise<void> {
    const last = this.#lastSeen;
    if (last === null || !(await ownsMemory(last))) return;
    await run("kill", [
      "sh",
      "-c",
      `grep -qE '^post(gres|master)$' /proc/$0/comm && kill -QUIT $0 || :`,
      `${last.pid}`,
    ]);
    if (!(await poll(async () => !(await ownsMemory(last)), signal, 3000)))
      throw new DatabaseError(`PostgreSQL still runs: end process ${last.pid} and its children`);
  }

  async stop(graceMs: number, signal: AbortSignal): Promise<string> {
    const contents = await this.contents().catch(() => null);
    // A damaged directory must not keep a server from being stopped.
    const isRestoring = await this.isRestoring().catch(() => true);
    if (!isRestoring && (await this.staysReadOnly().catch(() => false))) return "PostgreSQL is read-only";
    await this.halt(graceMs, signal).catch((error: Error) => {
      // No script runs in a directory that is missing, unmounted or on a failed disk.
      if (contents !== "empty" && (contents !== null || this.#lastSeen === null)) throw error;
      return this.#haltLastSeen(signal);
    });
    if (contents === "empty") return "there is no database";
    // Without pg_control it cannot start at all.
    if (contents === "database" && (await exists(this.path("global/pg_control")))) {
      if (!isRestoring) await this.write(RECOVERY_SIGNAL, null);
      await this.seal();
    }
    return "PostgreSQL is stopped";
  }

  /** For a server that does not answer. A former primary's pg_control shows recovery only once its log is replayed. */
  async isStartingReadOnly(): Promise<boolean> {
    return (
      (await this.staysReadOnly()) ||
      ((await this.text(SIGNAL)) !== null && (await readPidFile(this)).status === "starting")
    );
  }

  /** Judges by the server's files. The order matters: a primary gets standby.signal only after it has left recovery. */
  async staysReadOnly(): Promise<boolean> {
    return (
      !(await this.isPromoting()) && (await this.text(SIGNAL)) !== null && (await this.control()).isInRecovery
    );
  }
}
