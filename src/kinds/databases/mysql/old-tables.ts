/**
 * Recognises a restore of `data` without its binary logs, which are elsewhere: the GTIDs stay current, but InnoDB's
 * position goes back. The witnesses keep that position only for the source, so this process remembers its own server's.
 */
import { fileId, isLogElsewhere, redoBytes, startedAt } from "./binary-log.js";
import { isWithin } from "./gtids.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import type { State } from "./state.js";

export class OldTables {
  /** Why the last reading could not tell; null: it could. */
  failure: string | null = null;
  readonly #server: Server;
  /** InnoDB's position when the server was first seen with these GTIDs. */
  #last: (Pick<State, "logged" | "logFile"> & { readonly id: string; readonly redo: number }) | null = null;
  /** The start of the process whose tables were found too old. Further writes soon hide the evidence. */
  #foundIn: number | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  /** For readings: a failure must not keep a standby from taking over. A rejoin looks again, and insists on it. */
  async areSeen(session: Session, state: State): Promise<boolean> {
    const answer = await this.areFound(session, state).catch((error: Error) => error);
    this.failure = answer instanceof Error ? answer.message : null;
    return answer === true;
  }

  /** Whether the tables are known to be older than the binary log. Each call also takes a sample. */
  async areFound(session: Session, state: State): Promise<boolean> {
    const [server, last, { logged, logFile }] = [this.#server, this.#last, state];
    if (!(await isLogElsewhere(server, state))) return false;
    const redo = await redoBytes(session);
    // A copy, or a restore that includes the logs, replaces or shortens them.
    if (last !== null && isWithin(last.logged, logged) && (await fileId(last.logFile)) === last.id) {
      if (redo < last.redo) this.#foundIn = await startedAt(server, session);
      if (this.#foundIn !== null && this.#foundIn === (await startedAt(server, session))) return true;
      if (logged === last.logged && logFile === last.logFile) return false;
    }
    const id = await fileId(logFile);
    this.#last = id === null ? null : { logged, logFile, id, redo };
    this.#foundIn = null;
    return false;
  }
}
