/**
 * The Patroni process on this host, and what keeps it from promoting without the lease.
 *
 * A newly started Patroni starts PostgreSQL read-only, and runs `pre_promote` before any promotion. Ours waits for the
 * agent's signal. Without one it ends Patroni, which frees the leader lock for a member that has an agent: after a mere
 * refusal, Patroni would stay out of elections for `ttl`, and yet keep members with less log from winning them.
 * A stop ends Patroni too, because newer versions restart a crashed primary as a primary.
 */
import { readFile } from "node:fs/promises";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { run, stopUnit } from "../programs.js";
import { Service } from "../service.js";
import type { PatroniConfig } from "./file.js";

/** Identifies our `pre_promote`, as a setting and as a process. */
export const ASKS = "pointsman-pre-promote";
export const ASK_SECONDS = 10;
export const PRE_PROMOTE: string = `/bin/sh -c 'trap "exit 0" USR1; sleep ${ASK_SECONDS} & wait; echo Pointsman has not allowed this promotion: stopping Patroni >&2; kill $PPID; exit 1' ${ASKS}`;
const EXIT_MS = 10_000;

/** A script that prints the pid of the Patroni whose last argument is that file. */
export function findScript(config: string): string {
  const file = `f=$(tr '\\0' '\\n' < $p/cmdline | tail -n 1); case $f in /*) f=root$f;; *) f=cwd/$f;; esac`;
  return `for p in /proc/[0-9]*; do if read -r name < $p/comm && [ "$name" = patroni ]; then ${file}; [ ! "$p/$f" -ef '${config.replaceAll("'", "'\\''")}' ] || echo \${p#/proc/}; fi; done 2>/dev/null`;
}

/** Reads a file of /proc/PID. The text is empty once the process has ended. */
function readProcess(pid: string, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, "utf8").catch(() => "");
}

async function childrenOf(pid: string): Promise<string[]> {
  const threads = await list(`/proc/${pid}/task`).catch(() => []);
  const lists = await Promise.all(threads.map((thread) => readProcess(pid, `task/${thread}/children`)));
  return lists.join(" ").match(/\d+/g) ?? [];
}

export class Daemon extends Service {
  readonly #config: PatroniConfig;
  #pid: string | null = null;
  #ended: Promise<void> = Promise.resolve();

  constructor(config: PatroniConfig) {
    super({ name: "Patroni", owner: "postgres", processes: "patroni" }, config);
    this.#config = config;
  }

  get log(): string {
    const { unit, data } = this.#config;
    return unit === null ? `${data}.log` : `\`journalctl -u ${unit}\``;
  }

  /** Runs the script outside the data directory, which Patroni may have removed. */
  async #asOwner(what: string, script: string): Promise<string> {
    return run(what, [...(await this.owner()).prefix, "sh", "-c", script]);
  }

  async find(): Promise<string | null> {
    if (this.#pid === null || !(await readProcess(this.#pid, "cmdline")).includes("patroni"))
      this.#pid =
        /\d+/.exec(await this.#asOwner("finding Patroni", findScript(this.#config.config)))?.[0] ?? null;
    return this.#pid;
  }

  /** The names of the settings in Patroni's environment, except its log settings. */
  async variables(): Promise<string[]> {
    const pid = await this.find();
    if (pid === null) return [];
    const script = `grep -zo '^PATRONI_[A-Z0-9_]*' /proc/${pid}/environ | tr '\\0' ' '`;
    return (await this.#asOwner("reading Patroni's environment", script)).match(/PATRONI_(?!LOG)\w+/g) ?? [];
  }

  /** First waits for the exit that `end` has asked for. */
  override async isRunning(): Promise<boolean> {
    await this.#ended;
    return (await this.find()) !== null;
  }

  /** The pid of a program that Patroni is running. */
  async #child(command: string): Promise<string | null> {
    const pid = await this.find();
    for (const child of pid === null ? [] : await childrenOf(pid))
      if ((await readProcess(child, "cmdline")).match(command)) return child;
    return null;
  }

  /** Recognises pg_rewind, pg_basebackup and other methods of creating a replica by their arguments. */
  async isRebuilding(): Promise<boolean> {
    return (await this.#child("--source-server|--pgdata=|--role=replica")) !== null;
  }

  /** The pid of a waiting `pre_promote`. Once it has a child, it is ready for the signal. */
  async asking(): Promise<string | null> {
    const pid = await this.#child(ASKS);
    return pid !== null && (await childrenOf(pid)).length > 0 ? pid : null;
  }

  /** Patroni may not answer yet when this resolves. It adopts a server that is already running. */
  async start(signal: AbortSignal): Promise<void> {
    if (await this.isRunningAfterJob(signal)) return;
    const script = 'umask 077; exec setsid -f "$0" "$1" </dev/null >>"$2" 2>&1';
    await this.launch(
      async () => ["sh", "-c", script, await this.program("patroni"), this.#config.config, this.log],
      signal,
    );
    if (!(await poll(() => this.isRunning(), signal, 3000)))
      throw new DatabaseError(`Patroni did not start with ${this.#config.config}: see ${this.log}`);
  }

  /** Tells Patroni to exit, which also disarms its watchdog and frees its lock. A fence need not wait for the exit. */
  async end(): Promise<void> {
    const pid = await this.find();
    if (pid === null) return;
    const { unit } = this.#config;
    const kill = (words: string): Promise<string> => this.#asOwner("stopping Patroni", `kill ${words} || :`);
    await kill(`${pid} ${(await this.#child(ASKS)) ?? ""}`);
    const isGone = async (): Promise<boolean> => (await readProcess(pid, "cmdline")) === "";
    const awaitExit = async (): Promise<void> => {
      if (unit !== null) await stopUnit(unit);
      if (!(await poll(isGone, new AbortController().signal, EXIT_MS))) await kill(`-KILL ${pid}`);
    };
    this.#ended = Promise.allSettled([this.#ended, awaitExit()]).then(() => {});
  }
}
