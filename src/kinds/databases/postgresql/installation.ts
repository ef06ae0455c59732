/** PostgreSQL's files and programs on this host. */
import { readFile, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { POSTGRESQL_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import type { ServerConfig } from "../contract.js";
import { DataDirectory, list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { run } from "../programs.js";

export interface PostgresqlConfig extends ServerConfig {
  readonly kind: "postgresql";
  /** The command that makes a copy. Default: pg_basebackup. */
  readonly copy?: readonly string[] | undefined;
  readonly bin: string | null;
  readonly user: string;
  readonly passFile: string | null;
  /** libpq's options for connections to other sites. */
  readonly security: Readonly<Record<string, string>>;
}

/** The start of pg_control, which is the same in all versions. */
interface Control {
  readonly system: string;
  readonly isInRecovery: boolean;
  /** The server ended as a primary, with a checkpoint. */
  readonly isShutDown: boolean;
  readonly isInCrashRecovery: boolean;
  /** The server has begun to replay its log, and has neither finished nor been shut down since. */
  readonly wasReplaying: boolean;
  readonly checkpoint: number;
}

/** Begins PG_VERSION during a rewind or copy. The server then refuses to start, and pg_rewind skips that file. */
export const HALF_REBUILT = "half rebuilt by Pointsman:";
/** What a directory without a database may hold. */
const NOT_DATA = /\.(conf|crt|key|pem|log|opts)$|^(conf\.d|lost\+found|pgsql_tmp.*|\..*)$/;

export class Installation extends DataDirectory {
  readonly config: PostgresqlConfig;
  /** By name, because two writes of one file would share its draft. */
  readonly #lastWrites = new Map<string, Promise<unknown>>();

  constructor(config: PostgresqlConfig) {
    super(config.data, "postgres");
    this.config = config;
  }

  /** Atomic and durable. Null removes the file. */
  write(name: string, text: string | null): Promise<void> {
    const written = Promise.resolve(this.#lastWrites.get(name)).then(() => this.#write(name, text));
    this.#lastWrites.set(
      name,
      written.catch(() => {}),
    );
    return written;
  }

  async #write(name: string, text: string | null): Promise<void> {
    if ((await this.text(name)) === text) return;
    // Base backups and rewinds skip names that begin with pgsql_tmp.
    const replace = 'dd of="pgsql_tmp.$1" conv=fsync status=none; mv -f "pgsql_tmp.$1" "$1"';
    await this.briefShell(
      `writing ${this.path(name)}`,
      `${text === null ? 'rm -f "$1"' : replace}; exec sync -d .`,
      [name],
      text ?? "",
    );
  }

  async contents(): Promise<"database" | "half rebuilt" | "empty"> {
    const version = await this.text("PG_VERSION");
    if (version !== null) return version.startsWith(HALF_REBUILT) ? "half rebuilt" : "database";
    const other = (await list(this.config.data)).find((name) => !NOT_DATA.test(name));
    if (other === undefined) return "empty";
    throw new DatabaseError(
      `\`data\` is ${this.config.data}, which has ${other} but no PG_VERSION: write what \`SHOW data_directory\` prints, or an empty directory`,
      "database_setup",
      false,
    );
  }

  /** Empty if there is no database. */
  async version(): Promise<string> {
    return /\d+/.exec((await this.text("PG_VERSION")) ?? "")?.[0] ?? "";
  }

  async control(): Promise<Control> {
    const bytes = await this.bytes("global/pg_control");
    if (bytes === null || bytes.length < 40)
      throw new DatabaseError(
        `${this.path("global/pg_control")} is missing or damaged: move the data directory's contents aside to get a new copy`,
      );
    const state = bytes.readUInt32LE(16);
    return {
      system: `${bytes.readBigInt64LE(0)}`,
      // A base backup has its source's state until it is first started.
      isInRecovery: state === 2 || state === 5 || (await this.text("backup_label")) !== null,
      isInCrashRecovery: state === 4,
      wasReplaying: state === 4 || state === 5,
      isShutDown: state === 1,
      checkpoint: Number(bytes.readBigUInt64LE(32)),
    };
  }

  /** The program and arguments of the last start. */
  async #lastStart(): Promise<string[]> {
    return ((await this.text("postmaster.opts")) ?? "").trim().replace(/"$/, "").split(/"? "/);
  }

  async program(name: string, wanted?: string): Promise<string> {
    const { bin } = this.config;
    const version = wanted ?? (await this.version());
    const installed = async (): Promise<string[]> =>
      [...(await list("/usr/lib/postgresql")), ...(await list("/usr"))].flatMap(
        (one) => /^(?:pgsql-)?(\d\d)$/.exec(one)?.[1] ?? [],
      );
    const candidates =
      bin !== null
        ? [bin]
        : [
            dirname((await this.#lastStart())[0] ?? ""),
            ...(version === "" ? (await installed()).reverse() : [version]).flatMap((one) => [
              `/usr/lib/postgresql/${one}/bin`,
              `/usr/pgsql-${one}/bin`,
            ]),
            ...(process.env["PATH"] ?? "").split(":"),
          ];
    for (const directory of candidates.filter((one) => one.startsWith("/")))
      if (await stat(join(directory, name)).catch(() => null)) return join(directory, name);
    const extra = name === "pg_waldump" ? " (on RHEL, also the package postgresql-contrib)" : "";
    throw new DatabaseError(
      `${name} was not found${bin === null ? "" : ` in ${bin}`}: install PostgreSQL${version && ` ${version}`}${extra}, or set \`bin\` to the directory of its programs`,
      "database_setup",
    );
  }

  /**
   * The value of a setting with which the server would start. Rejects with the error in its files.
   * `options`: those that find the configuration. With them, it needs no database.
   */
  async configured(name: string, options?: readonly string[]): Promise<string> {
    const words = options ?? ["-D", this.config.data, ...(await this.serverArguments())];
    // -C must come first, or `postgres` does not leave a running server's directory alone.
    const server = [await this.program("postgres"), "-C", name, ...words];
    const command = [...(await this.owner()).prefix, ...server, "--lc-messages=C", "--log-line-prefix="];
    return run(`reading PostgreSQL's ${name}`, command, { timeoutMs: POSTGRESQL_QUERY_MS_MAX });
  }

  /** The server's arguments: those of its last start, or else what finds its configuration. */
  async serverArguments(): Promise<string[]> {
    const { data } = this.config;
    // The target of a restore was meant for that start alone.
    const last = (await this.#lastStart())
      .slice(1)
      .filter(
        (word, at, all) => !/^(--|-c ?)?recovery.target/i.test(word === "-c" ? `${all[at + 1]}` : word),
      );
    // `-D` may be relative, or name a directory that has been moved or that only holds the configuration.
    const kept = last.filter((word, at) => word !== "-D" && last[at - 1] !== "-D");
    if (kept.some((word) => /config.file=/.test(word))) return kept;
    const directories = last.filter((_, at) => last[at - 1] === "-D");
    for (const version of await list("/etc/postgresql"))
      for (const name of await list(`/etc/postgresql/${version}`).catch(() => []))
        directories.push(`/etc/postgresql/${version}/${name}`);
    for (const file of directories.map((directory) => join(directory, "postgresql.conf"))) {
      const named = /^\s*data_directory\s*=?\s*'(.*?)'/m.exec(
        await readFile(file, "utf8").catch(() => ""),
      )?.[1];
      if (named !== undefined && resolve(named) === data) return [...kept, "-D", dirname(file)];
    }
    return kept;
  }
}
