/** A connection that stays open. Any error ends it, and the next query connects again. */
import { createConnection, type NetConnectOpts, type Socket } from "node:net";
import type { Connection, QueryError } from "mysql2";
import { oneLine } from "../../../io/log/printable.js";

export type Row = Readonly<Record<string, string | undefined>>;

export interface Login {
  readonly address: NetConnectOpts;
  readonly user: string;
  readonly password: string;
}

/** With another `sql_mode`, a backslash might not escape. */
export const PREAMBLE = "SET sql_mode = '', autocommit = 1, wait_timeout = 2000000";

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
  readonly #name: string;
  readonly #login: () => Promise<Login>;
  #link: { readonly socket: Socket; readonly connection: Connection } | null = null;
  #hasEnded = false;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(name: string, login: () => Promise<Login>) {
    this.#name = name;
    this.#login = login;
  }

  get isOpen(): boolean {
    return this.#link?.socket.readyState === "open";
  }

  /** The rows of each statement. A `timeoutMs` of 0 waits until the signal. */
  run(sql: string, signal?: AbortSignal, timeoutMs = 5000): Promise<Row[][]> {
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
    this.#hasEnded = true;
    this.#link?.socket.destroy();
  }

  /** Uses TLS if the server offers it. */
  async #open(signal: AbortSignal | undefined, mayEncrypt = true): Promise<void> {
    const [{ address, ...account }, mysql] = await Promise.all([this.#login(), import("mysql2")]);
    signal?.throwIfAborted();
    if (this.#hasEnded) throw new Error(`${this.#name}: the connection is closed`);
    this.isEncrypted = mayEncrypt && "port" in address;
    const socket = createConnection(address).setNoDelay();
    const connection = mysql.default.createConnection({
      ...account,
      ...("path" in address && { socketPath: address.path }),
      ...(this.isEncrypted && { ssl: { rejectUnauthorized: false } }),
      stream: socket,
      connectTimeout: 0,
      multipleStatements: true,
      typeCast: (field) => field.string("utf8") ?? "",
    });
    connection.on("error", () => socket.destroy());
    this.#link = { socket, connection };
    await this.#ask(PREAMBLE, signal, 3000).catch((error: Error) =>
      codeOf(error) === "HANDSHAKE_NO_SSL_SUPPORT" ? this.#open(signal, false) : Promise.reject(error),
    );
  }

  #ask(sql: string, signal: AbortSignal | undefined, timeoutMs: number): Promise<Row[][]> {
    signal?.throwIfAborted();
    const link = this.#link;
    return new Promise((resolve, reject) => {
      const finish = (error: Error | null, results?: unknown): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        if (error === null) return resolve(results as Row[][]);
        link?.socket.destroy();
        // The library's own error holds the statement, which may hold the password.
        reject(
          Object.assign(new Error(`${this.#name}: ${oneLine(error.message, 250)}`), { code: codeOf(error) }),
        );
      };
      const giveUp = (): void => finish(new Error("no answer"));
      const timer = timeoutMs === 0 ? undefined : setTimeout(giveUp, timeoutMs);
      signal?.addEventListener("abort", giveUp);
      // With a second statement, the result is always a list of results.
      link?.connection.query(`${sql}; DO 0`, finish);
    });
  }
}
