/** Finds out why a primary takes no writes, without a transaction of its own, and how far it got before. */
import { stat } from "node:fs/promises";
import type { DataFacts } from "../../../core/model/database/data.js";
import { exists } from "../../../io/files.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { positionOf } from "./state.js";

/** The states of a thread that waits for the disk, or for another one that does. Locks have other names. */
const COMMITTING = /^(waiting for handler commit|commit|writing to binlog)$/i;

export class Writes {
  readonly #server: Server;
  readonly #session: Session;
  #executed = "";

  constructor(server: Server, session: Session) {
    this.#server = server;
    this.#session = session;
  }

  async writeFailure(): Promise<string | null> {
    const { isWritable, executed } = await this.#server.state(undefined, this.#session);
    if (!isWritable) return "read_only is ON";
    const hasCommitted = executed !== this.#executed;
    this.#executed = executed;
    if (hasCommitted) return null;
    const [threads = []] = await this.#session.run("SHOW PROCESSLIST");
    const states = threads.map(({ State = "" }) => State);
    if (states.some((state) => /semi-sync ACK/i.test(state))) return null;
    const stuck = states.find((state) => COMMITTING.test(state));
    return stuck === undefined ? null : `commits hang in the state "${stuck}"`;
  }
}

/**
 * A commit that waits for room holds the lock on the binary log, so the server cannot say where that ends, and no
 * replica would count as fit. The file's size says it too: nothing is acknowledged before it is written there.
 * Null: the server has begun another file since `last` was read.
 */
export async function readFromLog(last: DataFacts, logFile: string): Promise<DataFacts | null> {
  const { size } = await stat(logFile);
  const next = logFile.replace(/\d+$/, (number) => `${Number(number) + 1}`.padStart(number.length, "0"));
  const position = positionOf(logFile, `${size}`);
  return position < last.position || (await exists(next)) ? null : { ...last, position };
}
