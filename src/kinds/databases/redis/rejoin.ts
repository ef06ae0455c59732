/** Makes the server a replica. It gets a login at the source only after the writes that only it has are saved. */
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
import {
  AOF_FAILS,
  decideRejoin,
  type RejoinDecision,
  type RejoinFacts,
  sharesMarker,
  startOfOwnWrites,
} from "./rejoin-decision.js";
import { NOWHERE } from "./seal.js";
import { replicaUser, type Server } from "./server.js";
import { covers, type Info, type Session } from "./session.js";
import { NO_TLS } from "./tls.js";

const NOTHING: Tail = { transactions: 0, ranges: [] };
const FLUSH_MS = 5000;

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** Throws if the decision is a refusal. */
function decide(facts: RejoinFacts): RejoinDecision {
  const decision = decideRejoin(facts);
  if (decision.kind === "refuse") throw new DatabaseError(decision.why);
  if (decision.kind === "refuse_tls") throw new DatabaseError(NO_TLS, "database_setup", false);
  return decision;
}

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
    const session = started ?? (await this.#replaceUnloadable(theirs));
    const decision = decide(await this.#gatherRunning(session, theirs));
    if (decision.kind === "detach") {
      await session.call("REPLICAOF", ...NOWHERE);
      await this.#keepOwn(session, source);
    }
    if ((await this.#kept.last())?.isWaiting) await this.#kept.record(null);
    await this.#follow(session, source, report);
    return `${server.product.name} replicates from site ${from}`;
  }

  async #gatherRunning(session: Session, theirs: Info): Promise<RejoinFacts> {
    const [server, { from }] = [this.#server, this.#job];
    const usesTls = (await session.settings("tls-replication"))["tls-replication"] === "yes";
    const ours = await session.info();
    return {
      round: "running",
      from,
      isSourcePrimary: theirs.isPrimary,
      lacksTls: usesTls && !server.config.tls,
      hasWriteError: ours.fields["aof_last_write_status"] === "err",
      isAttached:
        (usesTls || !server.config.tls) &&
        server.upstream(ours) === from &&
        (ours.isLinked || ours.isCopying) &&
        server.listed(theirs, server.place.site).length > 0,
    };
  }

  async #gatherDetached(
    session: Session,
    source: Session,
  ): Promise<{ facts: RejoinFacts; marker: Marker | null; tail: Tail | null }> {
    const [info, marker] = await Promise.all([session.info(), readMarker(session)]);
    const [theirInfo, theirs] = await Promise.all([source.info(), readMarker(source)]);
    const known = {
      round: "detached",
      from: this.#job.from,
      isSourcePrimary: theirInfo.isPrimary,
      sourceHasAll: covers(theirInfo, info),
      isEmpty: isEmpty(info, marker),
      isSourceMarked: theirs?.branch.startsWith(theirInfo.run) === true,
    } as const;
    // Counting reads the log and the append-only file, which may be huge.
    const needsCount = decideRejoin({ ...known, ownTransactions: "unknown" }).kind === "keep_all_and_follow";
    const tail = needsCount ? await this.#ownTail(session, marker, theirs) : null;
    return { facts: { ...known, ownTransactions: tail?.transactions ?? "unknown" }, marker, tail };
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
    const { facts, marker, tail } = await this.#gatherDetached(session, source);
    const { kind } = decide(facts);
    if (kind === "follow") return;
    if (kind === "keep_snapshot_and_follow") return this.#keepSnapshot(session);
    if (kind === "keep_tail_and_follow" && tail !== null) return this.#keepTail(marker, tail);
    return this.#keepAll(session);
  }

  async #keepTail(marker: Marker | null, tail: Tail): Promise<void> {
    const [server, kept, signal] = [this.#server, this.#kept, this.#signal];
    const { transactions } = tail;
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
  async #ownTail(session: Session, ours: Marker | null, theirs: Marker | null): Promise<Tail | null> {
    const isFlushed = async (): Promise<boolean> =>
      !Number((await session.info()).fields["aof_buffer_length"]);
    if (!(await poll(isFlushed, this.#signal, FLUSH_MS))) throw new DatabaseError(AOF_FAILS);
    const common = ours && theirs && commonPoint(ours, theirs);
    if (ours === null || common === null) return null;
    const wasWritable = sharesMarker(ours, common)
      ? await this.#wasWritable(session, ours, common)
      : "unknown";
    const point = startOfOwnWrites(ours, common, wasWritable);
    if (point === "none") return NOTHING;
    const files = await logFiles(session, this.#server.path());
    const after = (start: Point): Promise<Tail | null> =>
      tailAfter(files, start, this.#signal).catch(() => null);
    // Until the rewrite that follows a full sync has succeeded, the files are those from before it.
    const tail = (await after([ours.branch, ours.beat, 0])) && (await after(point));
    this.#signal.throwIfAborted();
    return tail;
  }

  /** Whether somebody has promoted the server by hand since its last marker. */
  async #wasWritable(session: Session, ours: Marker, [, beat]: Point): Promise<boolean | "unknown"> {
    const asReplica = await hasOwnWrites(this.#server, session, ours);
    return asReplica === false && beat > ours.beat
      ? wasPromotedAgain(this.#server, session, ours)
      : asReplica;
  }

  /** A server that has lost its append-only file ignores its snapshot, and a full sync would overwrite that. */
  async #keepSnapshot(session: Session): Promise<void> {
    const file = this.#server.path((await session.settings("dbfilename"))["dbfilename"] ?? "");
    if (!(await exists(file))) return;
    const found = await stat(file);
    const note = "A snapshot that an empty server had not loaded.";
    await this.#kept.copy(`snapshot-${Math.round(found.mtimeMs)}`, [file], note, this.#signal);
  }

  /** The data stays in place until an operator agrees, and is then copied. Without `session`, it cannot be loaded. */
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

  async #replaceUnloadable({ isPrimary }: Info): Promise<Session> {
    decide({ round: "unloadable", from: this.#job.from, isSourcePrimary: isPrimary });
    await this.#keepAll(null);
    await this.#server.shell(
      "removing the append-only file",
      'for f in */*.manifest; do rm -r -- "$(dirname "$f")"; done',
    );
    return this.#server.start(this.#signal);
  }
}
