/**
 * Replaces this server's data with the source's, by a rewind or a copy. Its configuration files stay its own.
 *
 * While the directory is neither the old nor the new one, it is marked as half rebuilt, and only a copy can follow.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { exists } from "../../../io/files.js";
import { oneLine } from "../../../io/log/printable.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { hasRoom, requireRoom } from "../kept.js";
import { ownAddressesOf, resolved } from "../listening.js";
import { poll } from "../poll.js";
import { finder, run } from "../programs.js";
import type { Source } from "./compare.js";
import { HALF_REBUILT } from "./installation.js";
import { eraseData, eraseOldData, outsideLogBytes, STAGE, setDataAside } from "./old-data.js";
import { OwnFiles } from "./own-files.js";
import { WRITE } from "./primary.js";
import { findProcesses, removeStaleLocks } from "./processes.js";
import { type CopyPlan, proveCopy } from "./proof.js";
import { RECOVERY_SIGNAL, removeTargets } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";
import { HOLD, SETTINGS_FILE, type Settings, storeSettings } from "./settings.js";
import { createSlots } from "./slots.js";
import { Stage } from "./stage.js";
import { unlessStalled } from "./stall.js";
import { ownTablespaces, TABLESPACE_LIST, type Tablespace } from "./tablespaces.js";

/** Prints a checksum that changes with any file. */
const FINGERPRINT = "find -L . -printf '%p %s %C@\\n' 2>&1 | sha256sum";
/**
 * Prints a number that grows whenever pg_rewind reads, writes or wakes up. Its own progress report would not do: that
 * is silent while it reads the log, lists the files and syncs them.
 */
const REWIND_ACTIVITY = `${finder("pg_rewind")}; scan; for p in $found; do cat /proc/$p/io /proc/$p/status || :; done |
  awk '/^[rw]char:|ctxt_switches:/ { n += $2 } END { printf "%.0f", n }'`;

export class Rebuild {
  readonly #server: Server;
  readonly #from: SiteId;
  readonly #source: Source;
  readonly #signal: AbortSignal;
  readonly #report: (progress: string) => void;
  readonly #ownFiles: OwnFiles;
  readonly #stage: Stage;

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
    this.#stage = new Stage(server, source, signal, report);
  }

  /** Proves that a copy would work, also before a rewind: if that fails halfway, only a copy can follow. */
  async prepare(): Promise<CopyPlan> {
    const [server, signal] = [this.#server, this.#signal];
    const { data } = server.config;
    const { prefix } = await server.owner();
    await run(`creating ${data}`, [...prefix, "sh", "-ec", 'mkdir -pm 700 "$0"; chmod g-w,o= "$0"', data]);
    // The programs of a killed agent may still be writing.
    await poll(async () => (await findProcesses(server, "pg_rewind|tar|mv|cp|rm")).length === 0, signal);
    await this.#stage.remove();
    return proveCopy(server, this.#from, this.#source.session, signal);
  }

  /** Resolves with null, or with the reason why only a copy can help. */
  async rewind(): Promise<string | null> {
    const [server, signal, { session, timeline }] = [this.#server, this.#signal, this.#source];
    // Such a tablespace would pass for one of this site's own files, and be put back as it was.
    if (this.#isAnyInside(await ownTablespaces(server))) return "a tablespace is inside the data directory";
    this.#report("rewinding");
    await this.#letHoldEnd();
    // pg_rewind takes the source's timeline from its last checkpoint.
    if (!(await session.holds(`timeline_id = ${timeline} FROM pg_control_checkpoint()`, signal)))
      await session.runSlow("CHECKPOINT", signal);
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
      await this.#ownFiles.makeWritable();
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
    // The server must replay up to the source's insert position, which may lie just past an idle log's last page.
    await session
      .run(`BEGIN; SET LOCAL synchronous_commit = local; ${WRITE}; COMMIT`, signal)
      .catch(() => {});
    return null;
  }

  /** Runs crash recovery. pg_rewind would too, but its checkpoint would recycle the log that the rewind needs. */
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
      const script = 'exec "$1" -D . --no-ensure-shutdown --source-server "$2"';
      // Cancelling the job does not end it, because an interrupted rewind costs a whole copy.
      await unlessStalled(
        "pg_rewind",
        (stalled) => server.shell("pg_rewind", script, [program, conninfo], { signal: stalled }),
        () => server.shell("watching pg_rewind", REWIND_ACTIVITY).then(Number),
      );
      if ((await server.text("backup_label")) === null)
        throw new DatabaseError("pg_rewind saw no difference");
    } catch (error) {
      // Most failures come before the first write, and leave the database intact.
      if ((await server.shell("listing the files", FINGERPRINT)) === before) {
        await this.#ownFiles.restore();
        await server.write("PG_VERSION", `${version}\n`);
      }
      throw error;
    }
  }

  /**
   * If there is room for both, the old data stays until the copy follows. `keep` is called when the server has stopped.
   * Resolves with null, or with the reason why pg_basebackup was used instead of the user's command.
   */
  async copy(plan: CopyPlan, keep: (() => Promise<void>) | null): Promise<string | null> {
    const [server, signal] = [this.#server, this.#signal];
    const { data } = server.config;
    this.#report("copying");
    const contents = await server.contents();
    await (contents === "half rebuilt" ? this.#ownFiles.restore() : this.#ownFiles.forget());
    signal.throwIfAborted();
    await server.write(
      TABLESPACE_LIST,
      JSON.stringify([...(await ownTablespaces(server)), ...plan.tablespaces]),
    );
    // With a tablespace in it, the directory would be neither empty nor a database.
    if (contents === "empty" && this.#isAnyInside(plan.tablespaces)) await this.#mark();
    if (keep !== null)
      for (const { directory, bytes } of plan.disks) await requireRoom(directory, bytes, "a copy");
    else if (!(await this.#hasRoomForBoth(plan))) await this.#makeRoom();
    try {
      const failure = await this.#fetch(plan);
      await server.halt(0, signal);
      await keep?.();
      const isConfigured =
        (await list(data)).includes("postgresql.conf") ||
        !(await exists(server.path(STAGE, "postgresql.conf")));
      const settings = isConfigured ? await this.#ownList() : await this.#ownAddress();
      const versionFile = (await server.text("PG_VERSION")) ?? "";
      await this.#mark();
      // Old data that `keep` has not archived is set aside until the copy follows.
      const isSetAside = keep === null && contents !== "empty";
      await (isSetAside ? setDataAside(server, versionFile) : eraseData(server));
      await this.#stage.moveIntoPlace();
      await this.#ownFiles.protectKeys();
      await this.#finish(settings);
      return failure;
    } finally {
      await this.#stage.remove();
    }
  }

  #isAnyInside(tablespaces: readonly Tablespace[]): boolean {
    return tablespaces.some(({ path }) => `${path}/`.startsWith(this.#server.path("/")));
  }

  async #hasRoomForBoth({ disks }: CopyPlan): Promise<boolean> {
    const logBytes = await outsideLogBytes(this.#server, this.#signal);
    const answers = disks.map(({ directory, bytes }, at) =>
      hasRoom(directory, bytes + (at === 0 ? logBytes : 0)),
    );
    return !(await Promise.all(answers)).includes(false);
  }

  async #makeRoom(): Promise<void> {
    const [server, signal] = [this.#server, this.#signal];
    await this.#letHoldEnd();
    await this.#stage.runTrial();
    await server.halt(0, signal);
    await this.#mark();
    await eraseData(server);
    await eraseOldData(server);
  }

  /** Falls back to pg_basebackup: the user's backup may be out of reach or useless, as after the loss of a site. */
  async #fetch(plan: CopyPlan): Promise<string | null> {
    const [server, signal] = [this.#server, this.#signal];
    await this.#letHoldEnd();
    let failure: string | null = null;
    if (server.config.copy !== undefined) {
      try {
        await this.#stage.runCommand(server.config.copy, plan);
        return null;
      } catch (error) {
        signal.throwIfAborted();
        failure = `with pg_basebackup, because ${(error as Error).message}`;
      }
      // The source may have given up the slot meanwhile.
      await createSlots(this.#source.session, [server.place.site], signal);
    }
    const slot = server.upstream(this.#from)["primary_slot_name"];
    await this.#stage.runBaseBackup(plan, slot, failure === null ? "" : `, ${oneLine(failure, 150)}`);
    return failure;
  }

  /** Gives a new primary up to 2 s to stop holding its commits, which it cannot do during a rewind's checkpoint. */
  async #letHoldEnd(): Promise<void> {
    await poll(
      () =>
        this.#source.session.holds(`current_setting('synchronous_standby_names') <> '${HOLD}'`, this.#signal),
      this.#signal,
      2000,
    );
  }

  /** A first copy brings the source's postgresql.auto.conf, whose `listen_addresses` would override this host's. */
  async #ownList(): Promise<Settings> {
    const server = this.#server;
    const copied = (await exists(server.path(SETTINGS_FILE)))
      ? null
      : await server.text(`${STAGE}/${SETTINGS_FILE}`);
    if (!/^listen_addresses\b/m.test(copied ?? "")) return {};
    const own = await server.configured("listen_addresses").catch(() => "localhost");
    return own === "localhost" ? this.#ownAddress() : { listen_addresses: own };
  }

  /** What must differ in a configuration that came from the source. */
  async #ownAddress(): Promise<Settings> {
    const [ours, theirs] = [this.#server.address(this.#server.place.site), this.#server.address(this.#from)];
    const listen = (await this.#source.session.run("SHOW listen_addresses", this.#signal)).split(/\s*,\s*/);
    // The list may have the address for which the name in `hosts` stands.
    const sources = [theirs.host, ...(await resolved(theirs.host))];
    const [own = ours.host] = await ownAddressesOf(ours.host);
    return {
      ...(ours.port === theirs.port ? {} : { port: `${ours.port}` }),
      ...(ours.host !== theirs.host && listen.some((host) => sources.includes(host))
        ? { listen_addresses: listen.map((host) => (sources.includes(host) ? own : host)).join() }
        : {}),
    };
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
