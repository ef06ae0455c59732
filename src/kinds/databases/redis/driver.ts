/** Redis and Valkey, with asynchronous replication and an append-only file. */
import { readFile } from "node:fs/promises";
import { dirname } from "node:path";
import type { DataFacts } from "../../../core/model/database/data.js";
import type { DataHistory } from "../../../core/model/database/history.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { abortAfter, withDeadline } from "../../../io/deadline.js";
import type { Change, Database, DatabasePlace, LeaveNotes } from "../contract.js";
import { Driver, type Report, silent } from "../driver.js";
import { DatabaseError } from "../error.js";
import { type Exposure, findExposures } from "../exposure.js";
import { AOF_PROBLEMS, AofWatch } from "./aof-watch.js";
import { check } from "./check.js";
import { configuredList } from "./exposure.js";
import { Heartbeat } from "./heartbeat.js";
import { historyOf, isEmpty, readMarker } from "./marker.js";
import {
  drain,
  endHold,
  HOLD,
  inspect,
  MIN_REPLICAS,
  promote,
  release,
  verify,
  whyNoWritesUntried,
} from "./primary.js";
import { Rejoining } from "./rejoin.js";
import { Replica } from "./replica.js";
import { PROMOTED, readSeal, resealCommand, STANDBY, stopCommand, writeSeal } from "./seal.js";
import { NAMES, type RedisConfig, Server } from "./server.js";
import { type Info, isRefused, type Session } from "./session.js";

const READ_ONLY = "replica-read-only";
/** A slow disk must not cost a reading. */
const SEAL_MS = 200;

/** Gives `work` a signal that also fires at its end, which closes its sessions. */
function scoped<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const scope = new AbortController();
  return work(AbortSignal.any([signal, scope.signal])).finally(() => scope.abort());
}

export class Redis extends Driver implements Database {
  readonly whyAsynchronous: string;
  readonly stopCommand: readonly string[];
  readonly beforeStart: readonly string[];
  readonly writablePaths: readonly string[];
  readonly #server: Server;
  readonly #heartbeat: Heartbeat;
  readonly #aof: AofWatch;
  readonly #replicas: readonly Replica[];
  readonly #closing = new AbortController();
  /** The session that readings use. Null: the server has never answered. */
  #session: Session | null = null;

  constructor(config: RedisConfig, place: DatabasePlace) {
    super(NAMES[config.kind], place);
    this.whyAsynchronous = `${NAMES[config.kind]} acknowledges a write before any replica has it`;
    this.stopCommand = stopCommand(config.data, config.config);
    this.beforeStart = resealCommand(config.config);
    this.writablePaths = [config.data, dirname(config.config)];
    this.#server = new Server(config, place);
    this.#heartbeat = new Heartbeat(this.#server);
    this.#aof = new AofWatch(config.data);
    this.#replicas = this.#server.others.map((site) => new Replica(this.#server, site, this.#closing.signal));
  }

  protected async readServer(): Promise<DataFacts> {
    const server = this.#server;
    const facts = this.#session && (await this.#ask(this.#session).catch(() => null));
    if (facts !== null) return facts;
    try {
      const session = await server.connect(this.#closing.signal);
      this.#session?.end();
      this.#session = session;
      return await this.#ask(session);
    } catch (error) {
      const { isSealed, isStandby, startsWritable } = await readSeal(server.config.config);
      // A dead server's child may still be saving a snapshot.
      const isDown =
        isRefused(error) && ((isSealed && this.#session !== null) || !(await server.isRunning()));
      if (!isDown) return silent(isStandby ? "stopped" : "unknown", (error as Error).message);
      if (!(await server.hasFiles())) return silent("empty", `${server.path()} is empty`);
      return {
        ...silent("stopped", `${server.product.name} is not running`),
        ...(startsWritable && { startsWritable }),
      };
    }
  }

  async #ask(session: Session): Promise<DataFacts> {
    const server = this.#server;
    const link = server.linkSettings();
    const [info, settings, seal, aof] = await Promise.all([
      session.info(),
      session.settings(MIN_REPLICAS, READ_ONLY, ...Object.keys(link)),
      withDeadline(
        readSeal(server.config.config).catch(() => null),
        SEAL_MS,
        null,
      ),
      this.#aof.read(session),
    ]);
    const { timeline, position } = info;
    if (this.#heartbeat.isReplaced(info)) {
      this.#heartbeat.end();
      // The server has restarted without its seal. Reporting a stop makes the agent check its data before a promotion.
      if (info.isPrimary) return silent("stopped", "it has restarted");
    }
    if (info.isLoading) return silent(info.isPrimary ? "unknown" : "stopped", "it is loading its data");
    const marker = this.#heartbeat.last(info) ?? (await readMarker(session));
    const history = historyOf(marker, this.#heartbeat.onDisk(info));
    const needsUpkeep =
      (this.#sealFor(info) !== null && (seal?.isIntact === false || settings[READ_ONLY] !== "yes")) ||
      (aof === "damaged" && this.#mayRewrite(info));
    if (info.isPrimary) {
      const streams = await Promise.all(this.#replicas.map((replica) => replica.read(session, info)));
      const impostors = streams.flatMap(({ impostor }) => impostor ?? []);
      const holdsCommits = Number(settings[MIN_REPLICAS]) >= HOLD;
      return {
        role: "primary",
        timeline,
        position,
        history,
        ...(marker && { activity: `${marker.branch} ${marker.length ?? 0}` }),
        followers: streams.flatMap(({ follower }) => follower ?? []),
        ...(impostors.length > 0 && { impostors }),
        ...(holdsCommits && { holdsCommits }),
        ...(needsUpkeep && { needsUpkeep }),
      };
    }
    if (isEmpty(info, marker)) return { ...silent("empty", "it has no data"), history };
    const reached = info.hasPosition ? info : (marker ?? info);
    // An adopted replica needs one rejoin, which replaces its login. So does one whose settings were changed.
    const isAdmitted =
      Object.entries(link).every(([name, value]) => settings[name] === value) ||
      !(seal ?? (await readSeal(server.config.config))).isSealed;
    const following = info.isLinked && isAdmitted ? server.upstream(info) : undefined;
    const problem = info.isCopying ? "it is in the middle of a full sync" : AOF_PROBLEMS[aof];
    return {
      role: "standby",
      timeline: reached.timeline,
      position: reached.position,
      history,
      ...(following && { following }),
      ...(needsUpkeep && { needsUpkeep }),
      ...(problem && { problem }),
    };
  }

  /** The text that the included file should have. Null: the server is a primary that this agent has not promoted. */
  #sealFor(info: Info): string | null {
    if (!info.isPrimary) return STANDBY;
    return this.#heartbeat.last(info) ? PROMOTED : null;
  }

  /** Any other server has a rejoin ahead, which counts its own writes in the append-only file. */
  #mayRewrite(info: Info): boolean {
    return info.isLinked || this.#heartbeat.last(info) !== undefined;
  }

  /** Undoes changes that would let the server take writes without a promotion, and repairs its append-only file. */
  protected override upkeep(cancelled: AbortSignal): Promise<string> {
    const { config } = this.#server.config;
    return scoped(cancelled, async (signal) => {
      const session = await this.#server.connect(signal);
      await session.call("CONFIG", "SET", READ_ONLY, "yes");
      const info = await session.info();
      const text = this.#sealFor(info);
      const lines: string[] = [];
      if (text !== null && !(await readSeal(config)).isIntact) {
        await writeSeal(config, text);
        lines.push(
          `${config} ends with \`include "${config}.pointsman"\` again: add that line to any template of it`,
        );
      }
      if (this.#mayRewrite(info) && (await this.#aof.read(session)) === "damaged")
        lines.push(await this.#aof.repair(session));
      return lines.join("; ") || `${READ_ONLY} is on again`;
    });
  }

  async whyNoWrites(hasDiskFailed: boolean): Promise<string | null> {
    if (this.#heartbeat.isRunning) return this.#heartbeat.whyNoWrites();
    if (hasDiskFailed || this.#session === null)
      throw new DatabaseError("no marker has shown whether it takes writes");
    return whyNoWritesUntried(this.#session);
  }

  async directories(): Promise<readonly string[]> {
    return [this.#server.path(), this.#server.path("appendonlydir")];
  }

  /** No fingerprints are needed: lengths come from the agent's markers, so writes behind its back add nothing. */
  protected inspect(cancelled: AbortSignal): Promise<DataHistory> {
    return scoped(cancelled, (signal) => inspect(this.#server, this.#heartbeat, signal));
  }

  protected async staysReadOnly(): Promise<boolean> {
    return (await readSeal(this.#server.config.config)).isStandby;
  }

  protected carryOut(job: Change, cancelled: AbortSignal, report: Report): Promise<string> {
    const [server, heartbeat] = [this.#server, this.#heartbeat];
    return scoped(cancelled, async (signal) => {
      switch (job.kind) {
        case "promote":
          return promote(server, heartbeat, job, signal);
        case "sync":
          return endHold(await server.connect(signal));
        case "verify":
          return verify(server, heartbeat, signal);
        case "drain":
          return drain(server, job.to, signal);
        case "stop":
          heartbeat.end();
          return server.stop(job.graceMs, signal);
        case "start":
          return server.start(signal).then(() => `${server.product.name} is running`);
        case "rejoin":
          return new Rejoining(server, this.kept, job, signal).run(report);
        case "release":
          return release(server, heartbeat, signal);
      }
    });
  }

  check(_isSynchronous?: boolean | null, isFirst = false): Promise<readonly HostFault[]> {
    return scoped(abortAfter(5000), (signal) => check(this.#server, signal, isFirst));
  }

  exposures(): Promise<Exposure[]> {
    return findExposures(configuredList(this.#server.config.config), this.#server);
  }

  /** Logs in at once: the server would refuse the new certificate as a client's until it has loaded the new CA. */
  async prepareTlsReload(signal: AbortSignal): Promise<() => Promise<unknown>> {
    const session = await this.#server.connect(signal);
    const { "tls-cert-file": path = "" } = await session.settings("tls-cert-file");
    // Setting one file makes it read them all.
    return () => session.call("CONFIG", "SET", "tls-cert-file", path);
  }

  async describeLeave(): Promise<LeaveNotes> {
    const { config, user, secretFile } = this.#server.config;
    const hasLogin =
      secretFile === null || /^\s*(master|primary)auth\s/im.test(await readFile(config, "utf8"));
    const login = `after a restart, a replica needs \`masteruser ${user}\`, and \`masterauth\` with the password in ${secretFile}: add both to ${config}`;
    return {
      warnings: [
        `keep the line \`include "${config}.pointsman"\` in ${config}: it gives the server its role`,
        ...(hasLogin ? [] : [login]),
      ],
    };
  }

  /** The `release` job has stored the role. */
  async leave(): Promise<void> {}

  async close(): Promise<void> {
    this.#heartbeat.end();
    this.#closing.abort();
  }
}
