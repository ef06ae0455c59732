/** One connection. It never reconnects, so all its answers come from the same process. */
import type { Redis } from "ioredis";
import { DATABASE_REPLY_BYTES_MAX } from "../../../io/limits/databases.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { DatabaseError } from "../error.js";
import { sizeText } from "../kept.js";
import type { ClientTls } from "../tls.js";

export type Command = readonly [string, ...(string | number)[]];
export type Fields = Readonly<Record<string, string>>;

export interface Info {
  /** Identifies the process. */
  readonly run: string;
  readonly isPrimary: boolean;
  readonly isLoading: boolean;
  /** A replica that streams. */
  readonly isLinked: boolean;
  /** A replica in a full sync. */
  readonly isCopying: boolean;
  /** Whether `timeline` and `position` describe a replica's data. A restart loses them. */
  readonly hasPosition: boolean;
  readonly timeline: string;
  readonly position: number;
  readonly fields: Fields;
}

export const INFO: Command = ["INFO", "server", "persistence", "replication", "keyspace"];

/** Reads the answer to `INFO`. */
export function parseInfo(answer: unknown): Info {
  const fields: Fields = Object.fromEntries(
    [...String(answer).matchAll(/^(\w+):(.*)/gm)].map((line) => line.slice(1)),
  );
  return {
    run: (fields["run_id"] ?? "").slice(0, 8),
    isPrimary: fields["role"] === "master",
    isLoading: fields["loading"] === "1" || fields["async_loading"] === "1",
    isLinked: fields["master_link_status"] === "up",
    isCopying: fields["master_sync_in_progress"] === "1",
    hasPosition: fields["repl_backlog_active"] === "1",
    timeline: (fields["master_replid"] ?? "").slice(0, 12),
    position: Number(fields["master_repl_offset"]),
    fields,
  };
}

/** The server refuses every client's writes. At `maxmemory` it still takes those that free memory. */
export class WritesRefused extends DatabaseError {
  readonly reply: string;

  constructor(message: string, reply: string) {
    super(message);
    this.reply = reply;
  }
}

/** Remedies, by Node's code for a failed handshake. The first match counts. */
const TLS_REMEDIES = [
  [/ALTNAME/, "its certificate must name its address in `hosts`"],
  [/ALERT/, "set `tls.certFile` and `tls.keyFile` to a valid client certificate from its `tls-ca-cert-file`"],
  [/^ERR_OSSL/, "`tls.certFile` and `tls.keyFile` must be a pair, in PEM and without a passphrase"],
  [/^ERR_SSL/, "`hosts` must name its `tls-port`"],
  [/CERT|^UNABLE_TO|^INVALID_/, "give it a valid certificate, and put that server's CA in `tls.caFile`"],
] as const;

export class Session {
  readonly #client: Redis;
  readonly #where: string;
  /** The connection's first error. Failed commands only say that the connection is closed. */
  #cause: Error | undefined;
  /** The bytes received since the last whole reply. */
  #receivedBytes = 0;

  private constructor(client: Redis, where: string) {
    this.#client = client.on("error", (error: Error) => (this.#cause ??= error));
    this.#where = where;
  }

  /** `timeoutMs` limits each command. The session ends on `signal`. */
  static async open(
    { host, port }: HostPort,
    timeoutMs: number,
    signal?: AbortSignal,
    tls?: ClientTls,
  ): Promise<Session> {
    const { Redis } = await import("ioredis");
    signal?.throwIfAborted();
    const client = new Redis({
      host,
      port,
      ...(tls && { tls }),
      protocol: 2,
      lazyConnect: true,
      retryStrategy: null,
      enableReadyCheck: false,
      disableClientInfo: true,
      connectTimeout: Math.min(timeoutMs, 2000),
      commandTimeout: timeoutMs,
      disconnectTimeout: 0,
    });
    const session = new Session(client, `${host}:${port}`);
    const end = (): void => session.end();
    signal?.addEventListener("abort", end);
    client.once("end", () => signal?.removeEventListener("abort", end));
    await client.connect().catch((error: Error) => session.#fail("connecting", error));
    client.stream.on("data", (piece: Buffer) => session.#count(piece));
    return session;
  }

  #count({ length }: Buffer): void {
    this.#receivedBytes += length;
    if (this.#receivedBytes > DATABASE_REPLY_BYTES_MAX)
      this.#client.stream.destroy(
        new Error(`the reply is larger than ${sizeText(DATABASE_REPLY_BYTES_MAX)}`),
      );
  }

  async call<T = string>(...[name, ...words]: Command): Promise<T> {
    try {
      const answer = await this.#client.call(name, ...words);
      this.#receivedBytes = 0;
      return answer as T;
    } catch (error) {
      if (!(error as Error).message.startsWith("MASTERDOWN")) this.#fail(name, error as Error);
      // The user's setting is lifted for this command alone.
      const stale = ["CONFIG", "SET", "replica-serve-stale-data"] as const;
      return (await this.atOnce([...stale, "yes"], [name, ...words], [...stale, "no"]))[1] as T;
    }
  }

  /** Sends one packet, which the server runs without turning to another client. An error skips no command. */
  async atOnce(...commands: Command[]): Promise<unknown[]> {
    const pipeline = this.#client.pipeline();
    for (const [name, ...words] of commands) pipeline.call(name, ...words);
    const answers = ((await pipeline.exec()) ?? []).map(([error, answer], at) =>
      error === null ? answer : this.#fail(commands[at]?.[0] ?? "", error),
    );
    this.#receivedBytes = 0;
    return answers;
  }

  async settings(...names: string[]): Promise<Fields> {
    const words = await this.call<string[]>("CONFIG", "GET", ...names);
    return Object.fromEntries(
      words.flatMap((word, at) => (at % 2 === 0 ? [[word, words[at + 1] ?? ""]] : [])),
    );
  }

  async info(...furtherSections: string[]): Promise<Info> {
    const info = parseInfo(await this.call(...INFO, ...furtherSections));
    const mode = info.fields["redis_mode"] ?? info.fields["server_mode"];
    if (mode !== "standalone")
      throw new DatabaseError(
        `${this.#where} runs in ${mode} mode, which is not supported`,
        "database_setup",
        false,
      );
    return info;
  }

  end(): void {
    this.#client.disconnect();
  }

  #fail(what: string, error: Error): never {
    const { message, code = "" } = (this.#cause ?? error) as NodeJS.ErrnoException;
    const remedy = TLS_REMEDIES.find(([pattern]) => pattern.test(code))?.[1];
    // OpenSSL's own text differs from one process to the next.
    if (remedy)
      throw new DatabaseError(`TLS with ${this.#where} failed (${code}): ${remedy}`, "database_setup");
    // The server repeats the arguments of a command that it does not know.
    const text = `${what} at ${this.#where} failed: ${message.replace(/, with args.*/s, "") || code}`;
    if (/^ERR (unknown command|Command .* not found)/.test(message))
      throw new DatabaseError(`${text}: remove its \`rename-command\``, "database_setup");
    // Earlier versions take only one section.
    if (what === "INFO" && message.startsWith("ERR syntax"))
      throw new DatabaseError(
        `Redis at ${this.#where} is too old: install version 7 or later`,
        "database_setup",
      );
    // Where only one end speaks TLS, the other hangs up or waits.
    if (what === "AUTH" && /ECONNRESET|EPIPE/.test(code))
      throw new DatabaseError(`${text}: if that is a \`tls-port\`, set \`tls\`, with a client certificate`);
    if (code === "ETIMEDOUT" && this.#client.options.tls)
      throw new DatabaseError(`${text}: if it is running, check that \`hosts\` names its \`tls-port\``);
    if (/^(MISCONF|NOREPLICAS) /.test(message)) throw new WritesRefused(text, message);
    if (!/^(NOAUTH|WRONGPASS|NOPERM|DENIED)/.test(message)) throw new DatabaseError(text);
    throw new DatabaseError(`${text.slice(0, 150)}: check \`user\` and \`secretFile\``, "database_setup");
  }
}

export function isRefused(error: unknown): boolean {
  return (error as Error).message.includes("ECONNREFUSED");
}

/** Whether the server has refused a write because of `maxmemory`. */
export function isFull(error: unknown): boolean {
  return (error as Error).message.includes(": OOM ");
}

/** Whether the server has refused a command because a script has been running for long. */
export function isBusy(error: unknown): boolean {
  return (error as Error).message.includes(": BUSY ");
}

/** Whether the replication offsets prove that one server has all the writes of another. */
export function covers(one: Info, { hasPosition, timeline, position }: Info): boolean {
  if (!hasPosition || !one.hasPosition) return false;
  if (one.timeline === timeline) return position <= one.position;
  const { master_replid2: previous = "", second_repl_offset: fork } = one.fields;
  return previous.startsWith(timeline) && position < Number(fork);
}
