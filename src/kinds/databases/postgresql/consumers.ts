/**
 * Keeps the primary's other streams from holding up a planned move. PostgreSQL writes its last record only when they
 * have taken all before it, and refuses clients meanwhile.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { oneLine } from "../../../io/log/printable.js";
import { poll } from "../poll.js";
import type { Server } from "./server.js";
import { slotOf } from "./settings.js";

const CATCH_UP_MS = 10_000;
const STALL_MS = 1000;
/** A replica that was current is probably only waiting for the last record. */
const REPLICA_MS = 3000;
const SENDERS = "pg_stat_replication LEFT JOIN pg_replication_slots ON active_pid = pid";
/** Prints the pids that still ran. After the first signal, a sender with a full socket hangs in sending its error. */
const END =
  "for pause in 0.05 0; do for p; do [ /proc/$p/cwd -ef . ] && kill $p && echo $p; done; sleep $pause; done";

interface Sender {
  readonly pid: number;
  readonly name: string;
  readonly graceMs: number;
}

export class Consumers {
  readonly #server: Server;
  readonly #to: SiteId;
  readonly #ended = new Set<string>();
  #senders: readonly Sender[] = [];
  #shutdownAtMs = 0;

  constructor(server: Server, to: SiteId) {
    this.#server = server;
    this.#to = to;
  }

  /** Lets logical consumers work off their backlog while clients can still write, as long as any makes progress. */
  async catchUp(signal: AbortSignal): Promise<void> {
    const { sql } = this.#server;
    const position = await sql.run("SELECT pg_current_wal_flush_lsn()", signal);
    // Within a large transaction, only the wait event changes.
    const progress = `SELECT sent_lsn, write_lsn, coalesce(wait_event, now()::text)
      FROM ${SENDERS} JOIN pg_stat_activity USING (pid) WHERE slot_type = 'logical' AND sent_lsn < '${position}'`;
    let [last, movedAtMs] = ["", 0];
    const isOver = async (): Promise<boolean> => {
      const now = await sql.run(progress, signal);
      if (now !== last) [last, movedAtMs] = [now, performance.now()];
      return now === "" || performance.now() - movedAtMs > STALL_MS;
    };
    await poll(isOver, signal, CATCH_UP_MS);
  }

  /** A stopping server answers no query. `position`: what a current replica has been sent by now. */
  async beforeShutdown(position: string, signal: AbortSignal): Promise<void> {
    this.#senders = await this.#server.sql.rows<Sender>(
      `pid, coalesce(slot_name, application_name) AS name,
      CASE WHEN plugin IS NULL AND sent_lsn >= '${position}' THEN ${REPLICA_MS} ELSE ${STALL_MS} END AS "graceMs"
      FROM ${SENDERS} WHERE slot_name IS DISTINCT FROM '${slotOf(this.#to)}'`,
      signal,
    );
    this.#shutdownAtMs = performance.now();
  }

  async endOverdue(): Promise<void> {
    const overdue = this.#senders.filter(({ graceMs }) => performance.now() > this.#shutdownAtMs + graceMs);
    if (overdue.length === 0) return;
    const pids = overdue.map(({ pid }) => `${pid}`);
    const ended = (await this.#server.shell("ending WAL senders", END, pids)).split("\n");
    for (const { pid, name } of overdue) if (ended.includes(`${pid}`)) this.#ended.add(name);
  }

  /** For the end of the job's message. */
  get note(): string {
    const names = oneLine([...this.#ended].sort().join(", "), 200);
    return this.#ended.size === 0 ? "" : `; disconnected before they had confirmed it: ${names}`;
  }
}
