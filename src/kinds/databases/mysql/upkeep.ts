/** Work outside a switch: scheduled events, a rotated log, and the agent's settings that somebody else has changed. */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts } from "../../../core/model/database/data.js";
import { abortAfter } from "../../../io/deadline.js";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { listed } from "../differences.js";
import { rotatedId } from "./binary-log.js";
import { changedStatuses, eventsToResume, resumeEvent, storeStatuses } from "./events.js";
import { followedSite } from "./replica.js";
import { isOn, type Server } from "./server.js";
import type { Session } from "./session.js";
import { lacksStreamOptions, unreadableFile } from "./tls.js";

const LOOK_EVERY_MS = 3000;

/** Resolves with a line for people. */
type Task = () => Promise<string>;

export class Upkeep {
  readonly #server: Server;
  /** A session of its own, so that a look for work holds up neither a reading nor a job. */
  readonly #session: Session;
  #isDue = false;
  #lookAtMs = 0;
  /** Counts the jobs, each of which outdates a look that is under way. */
  #runs = 0;
  /** The site that the server last followed. */
  #source: SiteId | undefined;

  constructor(server: Server) {
    this.#server = server;
    this.#session = server.session();
  }

  onRead(facts: DataFacts, isJobRunning: boolean): DataFacts {
    this.#source = facts.following ?? this.#source;
    if (facts.role !== "primary" && facts.role !== "standby") this.#isDue = false;
    else if (!isJobRunning && performance.now() >= this.#lookAtMs) void this.#look();
    return this.#isDue ? { ...facts, needsUpkeep: true } : facts;
  }

  async run(signal: AbortSignal): Promise<string> {
    this.#runs += 1;
    const results: (string | Error)[] = [];
    // One event that cannot be altered must not hold up the others.
    for (const task of await this.#tasks(this.#server.sql, signal))
      results.push(await task().catch((error: Error) => error));
    const failure = results.find((result) => result instanceof Error);
    if (failure !== undefined) throw failure;
    this.#isDue = false;
    return listed(results.map(String)) || "nothing was due";
  }

  close(): void {
    this.#session.end();
  }

  async #look(): Promise<void> {
    const runs = this.#runs;
    this.#lookAtMs = Number.POSITIVE_INFINITY;
    // After a failure the job looks again, and reports it.
    const tasks = await this.#tasks(this.#session, abortAfter(DATABASE_SLOW_QUERY_MS_MAX)).catch(() => null);
    if (runs === this.#runs) this.#isDue = tasks?.length !== 0;
    this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
  }

  async #tasks(session: Session, signal: AbortSignal): Promise<Task[]> {
    const server = this.#server;
    const [state, mark] = [await server.state(signal, session), await server.mark()];
    if (mark.role !== undefined && (await server.lacksSeal()))
      return [() => server.seal().then(() => "it starts read-only again")];
    if (state.isWritable) {
      if (mark.role !== "primary") return [];
      const events = await eventsToResume(server, session, this.#source, signal);
      const tasks = events.map((event) => () => resumeEvent(server, event, signal));
      const openedIn = mark.openedIn && (await rotatedId(server, session, state, mark.openedIn, signal));
      if (openedIn)
        tasks.push(async () => {
          await server.setMark({ ...(await server.mark()), openedIn });
          return "it is recorded which binary log the primary writes";
        });
      return tasks;
    }
    if (mark.role !== "replica") return [];
    const tasks: Task[] = [];
    const { readOnly } = server.dialect;
    const [[{ guard, scheduler } = {}] = []] = await session.run(
      `SELECT @@${readOnly} guard, @@event_scheduler scheduler`,
      signal,
    );
    if (readOnly === "read_only" ? isOn(scheduler) : !isOn(guard))
      tasks.push(() =>
        server.refuseWrites(signal).then(() => "it refuses the writes of events and clients again"),
      );
    const source = followedSite(state, mark);
    if (source === undefined) return tasks;
    // The check reports a source that does not answer or cannot be verified.
    const statuses = await changedStatuses(server, session, source, signal).catch(() => null);
    if (statuses !== null) tasks.push(() => storeStatuses(server, statuses));
    if (
      lacksStreamOptions(server.config, state.upstream?.status ?? {}) &&
      (await this.#canVerify(source, signal))
    )
      tasks.push(async () => {
        // A rejoin follows, as after any lost stream.
        await session.run("STOP REPLICA IO_THREAD", signal);
        return "replication is stopped, to restart it with the settings in `tls`";
      });
    return tasks;
  }

  async #canVerify(source: SiteId, signal: AbortSignal): Promise<boolean> {
    if ((await unreadableFile(this.#server)) !== null) return false;
    return (await this.#server.remote(source, (at) => at.run("DO 0", signal)).catch(() => null)) !== null;
  }
}
