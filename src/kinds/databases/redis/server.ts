/** This host's server, and the way to those of the other sites. */
import type { SiteId } from "../../../core/base/ids.js";
import { DATABASE_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { resolveSecret } from "../../../io/secrets/secret.js";
import type { DatabasePlace, ServerConfig } from "../contract.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { addressOf, otherSites } from "../hosts.js";
import { poll } from "../poll.js";
import { finder, killScript, run } from "../programs.js";
import { Service } from "../service.js";
import { clientTls, type DatabaseTls } from "../tls.js";
import { isEmpty } from "./marker.js";
import { asBoth, NOWHERE, PROCESSES, readSeal, STANDBY, writeSeal } from "./seal.js";
import { type Fields, INFO, type Info, isRefused, parseInfo, Session } from "./session.js";

export interface RedisConfig extends ServerConfig {
  readonly kind: "redis" | "valkey";
  readonly bin: string | null;
  readonly config: string;
  readonly user: string;
  readonly secretFile: string | null;
  readonly tls?: DatabaseTls;
}

/** A replica as its primary lists it. */
interface Listed {
  readonly position: number;
  /** The time since the replica last confirmed its position. */
  readonly lagSeconds: number;
  /** False: it waits for a snapshot, or is receiving one. */
  readonly isOnline: boolean;
}

export const NAMES = { redis: "Redis", valkey: "Valkey" } as const;

/** The user as which a site replicates. A rejoin creates it at the source, and a restart or a promotion removes it. */
export const replicaUser = (site: SiteId): string => `pointsman-replica-${site}`;

export class Server extends Service {
  readonly config: RedisConfig;
  readonly place: DatabasePlace;
  readonly others: readonly SiteId[];

  constructor(config: RedisConfig, place: DatabasePlace) {
    super({ name: NAMES[config.kind], owner: config.kind, processes: PROCESSES }, config);
    this.config = config;
    this.place = place;
    this.others = otherSites(config, place);
  }

  address(site = this.place.site): HostPort {
    return addressOf(this.config, site);
  }

  async password(): Promise<string> {
    const path = this.config.secretFile;
    return path === null
      ? ""
      : (await resolveSecret({ kind: "file", path }, {}, "password")).bytes.toString();
  }

  /** `via`: another address of that server, which its certificate need not name. */
  async connect(
    signal?: AbortSignal,
    { host, port, via = host }: HostPort & { via?: string } = this.address(),
    timeoutMs = DATABASE_QUERY_MS_MAX,
  ): Promise<Session> {
    const tls = this.config.tls && (await clientTls(this.config.tls, host));
    const session = await Session.open({ host: via, port }, timeoutMs, signal, tls);
    try {
      await session.call("AUTH", this.config.user, await this.password());
      return session;
    } catch (error) {
      session.end();
      throw error;
    }
  }

  /** What a rejoin sets, besides the password. */
  linkSettings(): Fields {
    const { host, port } = this.address();
    return {
      masteruser: replicaUser(this.place.site),
      "replica-announce-ip": host,
      "replica-announce-port": `${port}`,
      ...(this.config.tls && { "tls-replication": "yes" }),
    };
  }

  /** The site that a replica is told to follow. */
  upstream({ fields }: Info): SiteId | undefined {
    return this.others.find((site) => {
      const { host, port } = this.address(site);
      return fields["master_host"] === host && fields["master_port"] === `${port}`;
    });
  }

  /** A primary's connections that announce that site's address. Some may be dead, or those of a clone. */
  listed({ fields }: Info, site: SiteId): Listed[] {
    const { host, port } = this.address(site);
    return Object.values(fields)
      .filter((line) => line.startsWith(`ip=${host},port=${port},`))
      .map((line) => ({
        position: Number(/offset=(\d+)/.exec(line)?.[1] ?? 0),
        lagSeconds: Number(/lag=(\d+)/.exec(line)?.[1] ?? 0),
        isOnline: line.includes("state=online"),
      }));
  }

  async hasFiles(): Promise<boolean> {
    return (await list(this.path())).some((name) => name !== "lost+found");
  }

  override async isRunning(): Promise<boolean> {
    const script = asBoth(this.path(), `${finder(PROCESSES)}; scan; echo $found`);
    return (await run("listing processes", ["sh", "-c", script])) !== "";
  }

  async kill(signal: AbortSignal): Promise<void> {
    if (!(await this.isRunning())) return;
    await run(`stopping ${this.product.name}`, [
      "sh",
      "-c",
      asBoth(this.path(), killScript(PROCESSES, "KILL")),
    ]);
    await this.halt(0, signal);
  }

  listens(signal: AbortSignal): Promise<boolean> {
    return this.connect(signal).then(
      () => true,
      (error) => !isRefused(error),
    );
  }

  /** Starts the server read-only unless it is running, and waits until it has loaded its data. */
  async start(signal: AbortSignal): Promise<Session> {
    const session = await this.#load(signal);
    if (!(await this.hasFailedSync(session))) return session;
    // The files still have the data from before the sync. A clean stop would save the empty data set.
    await this.kill(signal);
    return this.#load(signal);
  }

  /** Whether a full sync has closed the append-only file, and perhaps emptied the memory, without loading the copy. */
  async hasFailedSync(session: Session): Promise<boolean> {
    const [answer, setting] = await session.atOnce(INFO, ["CONFIG", "GET", "appendonly"]);
    const info = parseInfo(answer);
    const { isPrimary, isLinked, isLoading, isCopying, fields } = info;
    const isClosed = fields["aof_enabled"] === "0" && (setting as string[])[1] === "yes";
    // The server tries again at once, so a failure may only show in the empty memory.
    return isClosed && !isPrimary && !isLinked && !isLoading && (!isCopying || isEmpty(info, null));
  }

  async #load(signal: AbortSignal): Promise<Session> {
    const { kind, config } = this.config;
    if (!(await this.listens(signal))) {
      if (!(await this.isRunningAfterJob(signal))) {
        await writeSeal(config, STANDBY);
        await this.launch(
          async () => [await this.program(`${kind}-server`), config, "--daemonize", "yes"],
          signal,
        );
      }
      await poll(() => this.listens(signal), signal, 3000);
    }
    const session = await this.connect(signal).catch((error: Error) => {
      throw isRefused(error) ? new DatabaseError(`${error.message}: see the server's log`) : error;
    });
    await poll(async () => !(await session.info()).isLoading, signal);
    return session;
  }

  /** Ends all writes. The server keeps its position, and still sends its replicas what they lack. */
  async demote(session: Session): Promise<void> {
    await session.atOnce(
      ["CONFIG", "SET", "replica-read-only", "yes"],
      ["REPLICAOF", ...NOWHERE],
      // Pools would keep their connections. This also drops a promotion that is still on its way.
      ["CLIENT", "KILL", "TYPE", "normal"],
      ["CLIENT", "KILL", "TYPE", "pubsub"],
    );
  }

  async stop(graceMs: number, signal: AbortSignal): Promise<string> {
    const { config } = this.config;
    const { isSealed, isStandby } = await readSeal(config).catch(() => ({
      isSealed: false,
      isStandby: false,
    }));
    const isPromoted = isSealed && !isStandby;
    let mayWrite = !isStandby;
    try {
      const session = await this.connect(signal, this.address(), isPromoted ? Math.max(graceMs, 150) : 1000);
      mayWrite = isPromoted || (await session.info()).isPrimary;
      if (mayWrite) await this.demote(session);
    } catch {
      if (mayWrite) await this.kill(signal);
    }
    // A full disk must not fail the fence of a server that starts read-only anyway.
    if (isPromoted) await writeSeal(config, STANDBY).catch(() => {});
    else if (!isStandby) await writeSeal(config, STANDBY);
    return `${this.product.name} takes no writes`;
  }
}
