/** A connection that stays open. Any error ends it, and the next query connects again. */
import type { Socket } from "node:net";
import type { Connection, QueryError } from "mysql2";
import {
  DATABASE_QUERY_MS_MAX,
  DATABASE_REPLY_BYTES_MAX,
  DATABASE_SLOW_QUERY_MS_MAX,
} from "../../../io/limits/databases.js";
import { oneLine } from "../../../io/log/printable.js";
import { type DialOptions, dial } from "../../../io/net/dial.js";
import type { ClientTls } from "../tls.js";

const CONNECT_MS = 3000;

export type Row = Readonly<Record<string, string | undefined>>;

export interface Login {
  readonly address: DialOptions["to"];
  readonly user: string;
  readonly password: string;
  /** Absent: TLS is used if the server offers it, and is not verified. */
  readonly tls?: ClientTls & { readonly name: string };
}

/** With another `sql_mode`, a backslash might not escape. */
export const PREAMBLE = "SET sql_mode = '', autocommit = 1, wait_timeout = 2000000";

/** A server goes on with a query whose client has left. Each product reads one of these comments. */
const SERVER_LIMIT = `/*M! , max_statement_time = ${DATABASE_SLOW_QUERY_MS_MAX / 1000} */ /*!80000 , max_execution_time = ${DATABASE_SLOW_QUERY_MS_MAX} */`;

export function quote(text: string): string {
  return `'${text.replace(/['\\]/g, "$&$&")}'`;
}

export function codeOf(error: unknown): string {
  const { code, sqlState } = error as Partial<QueryError>;
  return code ?? (sqlState === undefined ? "" : "ER_UNKNOWN_ERROR");
}

/** The server has answered, with an error. */
export function isRefusal(error: unknown): boolean {
  return codeOf(error).startsWith("ER_");
}

export class Session {
  isEncrypted = false;
  /** Counts its connections. While it stays the same, all answers come from one process. */
  connections = 0;
  readonly #name: string;
  readonly #login: () => Promise<Login>;
  #link: { readonly socket: Socket; readonly connection: Connection } | null = null;
  readonly #ended = new AbortController();
  #queue: Promise<unknown> = Promise.resolve();
  /** What has arrived since the last query was sent. */
  #replyBytes = 0;

  constructor(name: string, login: () => Promise<Login>) {
    this.#name = name;
    this.#login = login;
  }

  get isOpen(): boolean {
    return this.#link?.socket.readyState === "open";
  }

  /** The rows of each statement. A `timeoutMs` of 0 waits until the signal. */
  run(sql: string, signal?: AbortSignal, timeoutMs: number = DATABASE_QUERY_MS_MAX): Promise<Row[][]> {
    const answer = this.#queue.then(async () => {
      if (!this.isOpen) await this.#open(signal);
      return this.#ask(sql, signal, timeoutMs);
    });
    this.#queue = answer.catch(() => {});
    return answer;
  }

  /** The first column of one statement. */
  async column(sql: string, signal?: AbortSignal, timeoutMs?: number): Promise<string[]> {
    const [rows = []] = await this.run(sql, signal, timeoutMs);
    return rows.map((row) => Object.values(row)[0] ?? "");
  }

  /** Closes it for good, also if it is just connecting. */
  end(): void {
    this.#ended.abort();
    // The server logs a warning for a client that leaves without a word.
    if (this.isOpen) this.#link?.connection.end(() => {});
    setImmediate(() => this.#link?.socket.destroy());
  }

  async #open(signal: AbortSignal | undefined, mayEncrypt = true): Promise<void> {
    const [{ address, tls, ...account }, mysql] = await Promise.all([this.#login(), import("mysql2")]);
    const socket = await this.#await<Socket>(signal, CONNECT_MS, (finish) =>
      dial({ to: address, timeoutMs: CONNECT_MS }, finish),
    );
    this.isEncrypted = mayEncrypt && "port" in address;
    const connection = mysql.default.createConnection({
      ...account,
      ...("path" in address && { socketPath: address.path }),
      ...(this.isEncrypted && {
        ssl: tls ? { ...tls, verifyIdentity: tls.rejectUnauthorized } : { rejectUnauthorized: false },
      }),
      // The library hands Node no IP address to verify, and Node then takes the name from the socket.
      ...(tls && { host: tls.name }),
      stream: Object.assign(socket, tls && { _host: tls.name }),
      connectTimeout: 0,
      multipleStatements: true,
      typeCast: (field) => field.string("utf8") ?? "",
    });
    connection.on("error", () => socket.destroy());
    const count = ({ length }: Buffer): void => {
      this.#replyBytes += length;
      if (this.#replyBytes > DATABASE_REPLY_BYTES_MAX)
        socket.destroy(new Error(`a reply is larger than ${DATABASE_REPLY_BYTES_MAX / 2 ** 20} MiB`));
    };
    socket.on("data", count);
    connection.once("connect", () => {
      // The library has replaced the socket, and its listeners, for TLS.
      if (this.isEncrypted) (connection as Connection & { stream: Socket }).stream.on("data", count);
    });
    this.connections += 1;
    this.#link = { socket, connection };
    await this.#ask(`${PREAMBLE} ${SERVER_LIMIT}`, signal, CONNECT_MS).catch((error: Error) => {
      if (codeOf(error) === "HANDSHAKE_NO_SSL_SUPPORT" && !tls) return this.#open(signal, false);
      if (codeOf(error) !== "ER_PLUGIN_IS_NOT_LOADED") throw error;
      // To hide which accounts exist, MySQL 8.4 gives an unknown one a random plugin, even one that is turned off.
      const message = `${error.message}: the account ${account.user} does not exist, or needs that plugin`;
      throw Object.assign(new Error(message), { code: "ER_ACCESS_DENIED_ERROR" });
    });
  }

  #ask(sql: string, signal: AbortSignal | undefined, timeoutMs: number): Promise<Row[][]> {
    const link = this.#link;
    this.#replyBytes = 0;
    return this.#await(signal, timeoutMs, (finish) => {
      // With a second statement, the result is always a list of results.
      link?.connection.query(`${sql}; DO 0`, (error, results) => finish(error ?? (results as Row[][])));
      return () => link?.socket.destroy();
    });
  }

  /** `begin` returns what abandons its work. */
  #await<T>(
    signal: AbortSignal | undefined,
    timeoutMs: number,
    begin: (finish: (end: T | Error) => void) => () => void,
  ): Promise<T> {
    const signals = signal === undefined ? [this.#ended.signal] : [this.#ended.signal, signal];
    return new Promise((resolve, reject) => {
      const finish = (end: T | Error): void => {
        clearTimeout(timer);
        for (const one of signals) one.removeEventListener("abort", giveUp);
        if (!(end instanceof Error)) return resolve(end);
        abandon();
        // The library's own error holds the statement, which may hold the password.
        reject(
          Object.assign(new Error(`${this.#name}: ${oneLine(end.message, 250)}`), { code: codeOf(end) }),
        );
      };
      const giveUp = (): void => finish(new Error("no answer"));
      const timer = timeoutMs === 0 ? undefined : setTimeout(giveUp, timeoutMs);
      let abandon = (): void => void this.#link?.socket.destroy();
      if (signals.some(({ aborted }) => aborted)) return giveUp();
      for (const one of signals) one.addEventListener("abort", giveUp);
      abandon = begin(finish);
    });
  }
}
