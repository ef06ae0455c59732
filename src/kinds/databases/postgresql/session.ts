/** A connection that stays open, through a psql process. Any error ends it, and the next query connects again. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { baseEnvironment } from "../../../io/exec/run-command.js";
import {
  DATABASE_REPLY_BYTES_MAX,
  POSTGRESQL_QUERY_MS_MAX,
  POSTGRESQL_SLOW_QUERY_MS_MAX,
} from "../../../io/limits/databases.js";
import { oneLine } from "../../../io/log/printable.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";
import { DatabaseError } from "../error.js";
import type { Installation } from "./installation.js";

const END = "end of answer";
/** The defaults of a database or role must not cut the session off, or make it run their functions. */
const OPTIONS =
  "-c search_path=pg_catalog -c statement_timeout=0 -c idle_session_timeout=0 -c default_transaction_isolation=read\\ committed -c client_min_messages=error -c jit=off";

interface Login {
  readonly conninfo: string;
  /** Statements that begin each connection, and print nothing. */
  readonly first?: string;
  /** The session keeps the server's default_transaction_read_only, to see what clients get. */
  readonly onlyReads?: boolean;
}

export class Session {
  readonly #name: string;
  readonly #files: Installation;
  readonly #login: () => Promise<Login>;
  #child: ChildProcessWithoutNullStreams | null = null;
  #hasEnded = false;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(name: string, files: Installation, login: () => Promise<Login>) {
    this.#name = name;
    this.#files = files;
    this.#login = login;
  }

  get isOpen(): boolean {
    return this.#child !== null;
  }

  run(sql: string, signal?: AbortSignal, timeoutMs: number = POSTGRESQL_QUERY_MS_MAX): Promise<string> {
    const answer = this.#queue.then(() => this.#ask(sql, signal, timeoutMs));
    this.#queue = answer.catch(() => {});
    return answer;
  }

  runSlow(sql: string, signal: AbortSignal): Promise<string> {
    return this.run(sql, signal, POSTGRESQL_SLOW_QUERY_MS_MAX);
  }

  /** `select`: what follows SELECT. */
  async rows<Row>(select: string, signal?: AbortSignal): Promise<Row[]> {
    return JSON.parse(
      (await this.run(`SELECT json_agg(answer) FROM (SELECT ${select}) answer`, signal)) || "[]",
    );
  }

  async row<Row>(select: string, signal?: AbortSignal): Promise<Row> {
    const [row] = await this.rows<Row>(select, signal);
    if (row === undefined) throw new DatabaseError(`${this.#name}: the answer is empty`);
    return row;
  }

  async holds(condition: string, signal?: AbortSignal): Promise<boolean> {
    return (await this.run(`SELECT ${condition}`, signal)) === "t";
  }

  close(): void {
    this.#child?.kill("SIGKILL");
    this.#child = null;
  }

  /** Closes the connection for good, also if it is just connecting. */
  end(): void {
    this.#hasEnded = true;
    this.close();
  }

  async #open(): Promise<ChildProcessWithoutNullStreams> {
    const { conninfo, first = "", onlyReads } = await this.#login();
    const [program = "", ...args] = [
      ...(await this.#files.owner()).prefix,
      await this.#files.program("psql"),
    ];
    if (this.#hasEnded) throw new DatabaseError(`${this.#name}: the connection is closed`);
    const env = baseEnvironment({
      LC_ALL: "C",
      PGOPTIONS: onlyReads ? OPTIONS : `${OPTIONS} -c default_transaction_read_only=off`,
      PGCLIENTENCODING: "UTF8",
      PGAPPNAME: "pointsman",
    });
    const child = spawn(program, [...args, "-XAtqw", "-v", "ON_ERROR_STOP=1", "-d", conninfo], { env });
    const forget = (): void => {
      if (this.#child === child) this.#child = null;
    };
    child.on("error", forget).on("exit", forget);
    child.stdin.on("error", () => {}).write(first);
    this.#child = child;
    return child;
  }

  async #ask(sql: string, signal: AbortSignal | undefined, timeoutMs: number): Promise<string> {
    const child = this.#child ?? (await this.#open());
    signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const output = new BoundedBytes(DATABASE_REPLY_BYTES_MAX);
      let errors = "";
      const finish = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", fail);
        child.off("close", fail);
        for (const stream of [child.stdout, child.stderr]) stream.removeAllListeners("data");
      };
      const fail = (): void => {
        finish();
        this.close();
        const why = errors.replace(/^psql: error: (connection to .*? failed: )?/, "").split("\n")[0];
        reject(new DatabaseError(`${this.#name}: ${oneLine(why || "no answer")}`));
      };
      const timer = setTimeout(fail, timeoutMs);
      signal?.addEventListener("abort", fail);
      child.on("close", fail);
      child.stderr.on("data", (chunk: Buffer) => {
        errors = `${errors}${chunk}`.slice(0, 4096);
      });
      child.stdout.on("data", (chunk: Buffer) => {
        if (!output.add(chunk)) {
          errors = "the answer is too large";
          return fail();
        }
        if (output.bytes.subarray(-END.length - 1).toString() !== `${END}\n`) return;
        finish();
        resolve(
          output.bytes
            .subarray(0, -END.length - 1)
            .toString()
            .trim(),
        );
      });
      child.stdin.write(`${sql};\n\\echo ${END}\n`);
    });
  }
}
