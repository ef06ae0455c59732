/**
 * Runs a unit file as systemd would, without systemd. Commands, signals, delays, priority, environment and folders come
 * from the file, which is read anew for each action. Sandboxing is left out, and a process that ends by itself is
 * not restarted, so that it cannot go unnoticed.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { chownSync, closeSync, mkdirSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../support/until.js";
import type { Host } from "./host.js";

/** Settings that would change what an action does, and that are not followed here. */
const NOT_FOLLOWED =
  /^(Exec(?!Start=|Reload=)\w+=|ReloadSignal=|RuntimeDirectory=|WatchdogSec=|Type=(?!simple$|exec$)|KillMode=(?!mixed$)).*/m;

/** It only enables a unit for the next boot, and these hosts boot no units. */
const ENABLES_FENCE = /^ExecStartPre=.*systemctl enable .* pointsman-fence\.service$/m;

export class Unit {
  /** What its processes printed. */
  readonly log: string;
  /** What was installed at its last start. */
  startedFrom = "";
  readonly #host: Host;
  readonly #name: string;
  readonly #file: () => string;
  /** After a reload it is no child of this process. */
  #mainPid: number | null = null;

  constructor(host: Host, name: string, file: () => string) {
    this.#host = host;
    this.#name = name;
    this.#file = file;
    this.log = join(host.directory, `${name}.log`);
  }

  get isRunning(): boolean {
    return this.#mainPid !== null && isAlive(this.#mainPid);
  }

  /** `systemctl start`: resolves when the process exists, not when it is ready. */
  async start(): Promise<void> {
    assert.ok(!this.isRunning, `${this.#name} runs already`);
    assert.equal(
      NOT_FOLLOWED.exec(this.#file().replace(ENABLES_FENCE, ""))?.[0],
      undefined,
      `${this.#name} has a setting that is not followed`,
    );
    const child = this.#run(this.#setting("ExecStart") ?? "");
    await once(child, "spawn");
    this.#mainPid = child.pid ?? null;
    this.startedFrom = this.#host.root;
  }

  /** `systemctl stop`. */
  stop(): Promise<void> {
    return this.#end(this.#setting("KillSignal") ?? "SIGTERM");
  }

  /** `systemctl restart`, which does not wait for RestartSec. */
  async restart(): Promise<void> {
    await this.#end(this.#setting("RestartKillSignal") ?? this.#setting("KillSignal") ?? "SIGTERM");
    await this.start();
  }

  /** `systemctl reload-or-restart`. */
  async reload(): Promise<void> {
    const line = this.#setting("ExecReload");
    if (line === undefined) return this.restart();
    const before = this.pid();
    const [exit] = await once(this.#run(line.replaceAll("$MAINPID", String(before))), "exit");
    assert.equal(exit, 0, `the reload of ${this.#name} failed`);
    this.#mainPid = Number(readFileSync(this.#host.outside(this.#setting("PIDFile") ?? ""), "utf8"));
    assert.notEqual(this.pid(), before, `the reload of ${this.#name} left the old process`);
    await until(`the old process of ${this.#name} is gone`, () => !isAlive(before));
  }

  /** kill -9 of the main process, and the restart that follows. */
  async crash(): Promise<void> {
    assert.match(this.#setting("Restart") ?? "no", /^(always|on-failure)$/);
    await this.#end("SIGKILL");
    await sleep(timeSpanMs(this.#setting("RestartSec") ?? "100ms"));
    await this.start();
  }

  /** Ends it at once and for good, if it runs. */
  async powerOff(): Promise<void> {
    if (this.isRunning) await this.#end("SIGKILL");
  }

  /** `systemctl kill --kill-whom=main`. */
  signal(signal: NodeJS.Signals): void {
    process.kill(this.pid(), signal);
  }

  pid(): number {
    assert.ok(this.#mainPid !== null && this.isRunning, `${this.#name} does not run`);
    return this.#mainPid;
  }

  #setting(key: string): string | undefined {
    return [...this.#file().matchAll(new RegExp(`^${key}=(.*)$`, "gm"))].at(-1)?.[1];
  }

  #run(line: string): ChildProcess {
    const pairs = wordsOf(this.#setting("Environment") ?? "").map((word) => word.split(/=(.*)/, 2));
    const state = this.#setting("StateDirectory");
    const uid = this.#setting("User") === undefined ? 0 : this.#host.witnessUid;
    if (state !== undefined) {
      const folder = this.#host.outside(`/var/lib/${state}`);
      mkdirSync(folder, { recursive: true, mode: this.#setting("StateDirectoryMode") ?? "0755" });
      chownSync(folder, uid, uid);
    }
    const user = uid === 0 ? [] : ["setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"];
    const nice = this.#setting("Nice");
    const words = [...(nice === undefined ? [] : ["nice", "-n", nice]), ...user, ...wordsOf(line)];
    const output = openSync(this.log, "a");
    const env = Object.fromEntries(pairs) as Record<string, string>;
    const child = this.#host.spawn(words, { stdio: ["ignore", output, output], env, detached: true });
    closeSync(output);
    return child;
  }

  /** KillMode=mixed: the signal goes to the main process, and what it leaves is killed. */
  async #end(signal: string): Promise<void> {
    const pid = this.pid();
    process.kill(pid, signal);
    const timeoutMs = timeSpanMs(this.#setting("TimeoutStopSec") ?? "90");
    await until(`${this.#name} ends after ${signal}`, () => !isAlive(pid), { everyMs: 2, timeoutMs });
    try {
      process.kill(-pid, "SIGKILL");
    } catch {
      // It has left nothing.
    }
    this.#mainPid = null;
    const pidFile = this.#setting("PIDFile");
    if (pidFile !== undefined) rmSync(this.#host.outside(pidFile), { force: true });
  }
}

/** A zombie is not, once its last thread has let go of files and ports. */
function isAlive(pid: number): boolean {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    return !(/^State:\s+Z/m.test(status) && /^Threads:\s+1$/m.test(status));
  } catch {
    return false;
  }
}

function wordsOf(line: string): string[] {
  return [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
}

function timeSpanMs(text: string): number {
  const [, number, unit] =
    /^(\d+)(ms|s)?$/.exec(text) ?? assert.fail(`the time span ${text} is not understood`);
  return Number(number) * (unit === "ms" ? 1 : 1000);
}
