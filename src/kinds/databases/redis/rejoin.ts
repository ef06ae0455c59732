/** Makes the server a replica. It gets a login at the source only when what a full sync would discard is kept. */
import { createHash, randomUUID } from "node:crypto";
import { stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { exists } from "../../../io/files.js";
import type { Rejoin } from "../contract.js";
import { list } from "../directory.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { type Kept, requireRoom } from "../kept.js";
import { poll } from "../poll.js";
import { bytesOf, commandsOf, logFiles, type Tail, tailAfter } from "./aof.js";
import { awaitStream } from "./full-sync.js";
import { commonPoint, isEmpty, type Marker, type Point, readMarker } from "./marker.js";
import { hasOwnWrites, wasPromotedAgain } from "./own-writes.js";
import { endHold } from "./primary.js";
import { NOWHERE } from "./seal.js";
import { replicaUser, type Server } from "./server.js";
import { covers, type Session } from "./session.js";
import { NO_TLS } from "./tls.js";

const AOF_FAILS = "the server cannot write its append-only file: see its log";
const NOTHING: Tail = { transactions: 0, ranges: [] };
const FLUSH_MS = 5000;

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

export class Rejoining {
  readonly #server: Server;
  readonly #kept: Kept;
  readonly #job: Rejoin;
  readonly #signal: AbortSignal;

  constructor(server: Server, kept: Kept, job: Rejoin, signal: AbortSignal) {
    this.#server = server;
    this.#kept = kept;
    this.#job = job;
    this.#signal = signal;
  }

  async run(report: Report): Promise<string> {
    const [server, signal, { from }] = [this.#server, this.#signal, this.#job];
    await server.stop(1000, signal);
    const started = await server.start(signal).catch(async (error: Error) => {
      if (!(await this.#isDamaged())) throw error;
    });
    const source = await server.connect(signal, server.address(from), 3000);
    const theirs = await source.info();
    if (!theirs.isPrimary) throw new DatabaseError(`site ${from} does not answer as a primary`);
    const session = started ?? (await this.#startEmpty());
    const usesTls = (await session.settings("tls-replication"))["tls-replication"] === "yes";
    if (usesTls && !server.config.tls) throw new DatabaseError(NO_TLS, "database_setup", false);
    const ours = await session.info();
    // A replica in that state crashes at the first write that it receives.
    if (ours.fields["aof_last_write_status"] === "err") throw new DatabaseError(AOF_FAILS);
    const isAttached =
      (usesTls || !server.config.tls) &&
      server.upstream(ours) === from &&
      (ours.isLinked || ours.isCopying) &&
      server.listed(theirs, server.place.site).length > 0;
    if (!isAttached) {
      await session.call("REPLICAOF", ...NOWHERE);
      await this.#keepOwn(session, source);
    }
    if ((await this.#kept.last())?.isWaiting) await this.#kept.record(null);
    await this.#follow(session, source, report);
    return `${server.product.name} replicates from site ${from}`;
  }

  async #follow(session: Session, source: Session, report: Report): Promise<void> {
    const [server, { from }] = [this.#server, this.#job];
    const [user, password] = [replicaUser(server.place.site), randomUUID()];
    const { host, port } = server.address(from);
    await source.call(
      "ACL",
      "SETUSER",
      user,
      "resetpass",
      "on",
      `#${sha256(password)}`,
      "+psync",
      "+sync",
      "+replconf",
      "+ping",
    );
    await endHold(session);
    await session.call(
      "CONFIG",
      "SET",
      ...Object.entries(server.linkSettings()).flat(),
      "masterauth",
      password,
    );
    await session.call("REPLICAOF", host, port);
    await awaitStream(server, source, from, report, this.#signal);
  }

  async #keepOwn(session: Session, source: Session): Promise<void> {
    const [server, kept, signal] = [this.#server, this.#kept, this.#signal];
    const [info, marker] = await Promise.all([session.info(), readMarker(session)]);
    const [theirInfo, theirs] = await Promise.all([source.info(), readMarker(source)]);
    if (covers(theirInfo, info)) return;
    if (isEmpty(info, marker)) return this.#keepSnapshot(session);
    if (!theirs?.branch.startsWith(theirInfo.run))
      throw new DatabaseError(`the agent at site ${this.#job.from} has not taken charge of its server yet`);
    const isFlushed = async (): Promise<boolean> =>
      !Number((await session.info()).fields["aof_buffer_length"]);
    if (!(await poll(isFlushed, signal, FLUSH_MS))) throw new DatabaseError(AOF_FAILS);
    const tail = marker && (await this.#ownTail(session, marker, theirs));
    if (tail === null) return this.#keepAll(session);
    const { transactions } = tail;
    if (transactions === 0) return;
    const id = sha256(JSON.stringify([marker, tail])).slice(0, 12);
    const note = `Writes that site ${this.#job.from} may lack. To repeat them: ${server.config.kind}-cli --pipe < commands.aof`;
    const fill = async (draft: string): Promise<void> => {
      await requireRoom(draft, bytesOf(tail), "keeping what only this site has");
      await writeFile(join(draft, "commands.aof"), commandsOf(tail), { signal });
    };
    await kept.requireConsent(
      { id, transactions, keptIn: await kept.save(id, note, fill, signal) },
      this.#job,
    );
  }

  /** Returns null if the tail cannot be determined. */
  async #ownTail(session: Session, ours: Marker, theirs: Marker): Promise<Tail | null> {
    let point = commonPoint(ours, theirs);
    if (point === null) return null;
    const [branch, beat] = point;
    if (branch === ours.branch && beat >= ours.beat) {
      const isOlder = beat > ours.beat;
      const isWrittenTo =
        (await hasOwnWrites(this.#server, session, ours)) ||
        (isOlder && (await wasPromotedAgain(this.#server, session, ours)));
      if (isWrittenTo) point = [branch, ours.beat, 0];
      else if (isOlder) return NOTHING;
    }
    const files = await logFiles(session, this.#server.path());
    const after = (start: Point): Promise<Tail | null> =>
      tailAfter(files, start, this.#signal).catch(() => null);
    // Until the rewrite that follows a full sync has succeeded, the files are those from before it.
    const tail = (await after([ours.branch, ours.beat, 0])) && (await after(point));
    this.#signal.throwIfAborted();
    return tail;
  }

  /** A server that has lost its append-only file ignores its snapshot, and a full sync would overwrite that. */
  async #keepSnapshot(session: Session): Promise<void> {
    const file = this.#server.path((await session.settings("dbfilename"))["dbfilename"] ?? "");
    if (!(await exists(file))) return;
    const found = await stat(file);
    const note = "A snapshot that an empty server had not loaded.";
    await this.#kept.copy(`snapshot-${Math.round(found.mtimeMs)}`, [file], note, this.#signal);
  }

  /** The data stays in place until an operator agrees, and is then copied. `session`: null if it cannot be loaded. */
  async #keepAll(session: Session | null): Promise<void> {
    const [server, kept, signal] = [this.#server, this.#kept, this.#signal];
    const files = await server.shell(
      "listing files",
      "stat -c '%n %s %Y' -- */*.manifest */*.aof 2>/dev/null || :",
    );
    const id = sha256(JSON.stringify([files, this.#job.epoch, session && (await readMarker(session))])).slice(
      0,
      12,
    );
    await kept.requireConsent({ id, transactions: null, keptIn: server.path() }, this.#job);
    if (session !== null) {
      // The files may lack what is in memory, and must not change during the copy.
      const isIdle = async (): Promise<boolean> => {
        const { fields } = await session.info();
        return fields["rdb_bgsave_in_progress"] === "0" && fields["aof_rewrite_in_progress"] === "0";
      };
      await poll(isIdle, signal);
      await session.call("BGSAVE");
      await poll(isIdle, signal);
      if ((await session.info()).fields["rdb_last_bgsave_status"] !== "ok")
        throw new DatabaseError("the server cannot save a snapshot of what only it has: see its log");
    }
    const names =
      session === null ? await list(server.path()) : Object.values(await session.settings("dbfilename"));
    const paths = names.map((name) => server.path(name));
    const keptIn = await kept.copy(id, paths, "The whole database, before a rejoin replaced it.", signal);
    await kept.requireConsent({ id, transactions: null, keptIn }, this.#job);
  }

  /** Whether a file that the manifest lists is missing. An operator may be able to repair other damage. */
  async #isDamaged(): Promise<boolean> {
    if (await this.#server.isRunning()) return false;
    const script = `for f in $(awk '/^file [^"].* type [bi]/ { print $2 }' */*.manifest); do ls */"$f" >&2 || echo "$f"; done`;
    return (await this.#server.shell("reading the manifest", script)) !== "";
  }

  async #startEmpty(): Promise<Session> {
    await this.#keepAll(null);
    await this.#server.shell(
      "removing the append-only file",
      'for f in */*.manifest; do rm -r -- "$(dirname "$f")"; done',
    );
    return this.#server.start(this.#signal);
  }
}
