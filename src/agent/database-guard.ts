/**
 * A shell outside the agent that stops a database at its deadline (service-deadline.ts), and then exits.
 *
 * Under systemd it is a transient unit, because everything in the agent's own unit dies with the agent. It reads the
 * deadline and the command from files, so a successor takes it over by writing those. Without them it does nothing.
 *
 * A standby has a spare guard, so that a promotion need not wait for a start. The spare sleeps until there is a
 * deadline, or ends with its agent. It counts only once it has written its pid like any other guard.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { HostConfig } from "../config/host-config.js";
import { baseEnvironment } from "../io/exec/run-command.js";
import { oneLine } from "../io/log/printable.js";
import { DeadlineFile, hasTimeLeft, LEASE_DIRECTORY } from "./host/systemd/service-deadline.js";
import { hasSystemd } from "./host/systemd/systemctl.js";
import { tryTool } from "./host/tools.js";

/** `$1` is the deadline's file. Sleeps are short because they do not count while the machine is suspended. */
const SCRIPT = `if [ ! -e "$1" ] && [ -e "$1.agent" ] && read -r agent < "$1.agent"; then
  trap : USR1
  echo $$ > "$1.spare" || exit 0
  until [ -e "$1" ]; do
    [ -e /proc/$agent ] && read -r pid < "$1.spare" && [ "$pid" = $$ ] || exit 0
    sleep 1 & wait
  done
fi
echo $$ > "$1.pid" || exit
tries=0
while [ $tries -lt 20 ] && read -r pid < "$1.pid" && [ "$pid" = $$ ]; do
  if ${hasTimeLeft('"$1"')}; then
    tries=0
    [ $left -lt 25 ] || left=25
    sleep 0.$((left / 10))$((left % 10))
  elif [ -e "$1" ] && echo "The lease has ended: stopping the database" && ! /bin/sh "$1.stop"; then
    tries=$((tries + 1))
    sleep 0.1
  else
    ${hasTimeLeft('"$1"')} || exit 0
  fi
done
`;
/** Without default dependencies, the guard's unit keeps running during a shutdown. */
const PROPERTIES =
  "DefaultDependencies=no IgnoreOnIsolate=yes Restart=on-failure Nice=-10 OOMScoreAdjust=-1000";
/** The wait for a new guard, which is also the pause before the next attempt. */
const START = { tries: 1500, pauseMs: 2 } as const;
/** After so many pauses, a spare that has not woken is not waited for. */
const WAKE_TRIES = 50;
/** The pause between two starts of a spare. Unit: ms. */
const PREPARE_EVERY_MS = 10_000;

/** An agent's name is unique only within its network namespace. */
function prefixOf({ cluster, agent }: HostConfig): string {
  return `${cluster}.${agent}.${statSync("/proc/self/ns/net").ino}.`;
}

/** The groups for which any process of this agent has left a deadline. */
export function guardedGroups(config: HostConfig): readonly string[] {
  try {
    const prefix = prefixOf(config);
    return readdirSync(LEASE_DIRECTORY)
      .filter((name) => name.startsWith(prefix) && name.endsWith(".database"))
      .map((name) => name.slice(prefix.length, -".database".length));
  } catch {
    // An agent that cannot read the directory has left no deadline in it.
    return [];
  }
}

export class DatabaseGuard {
  readonly deadline: DeadlineFile;
  readonly #group: string;
  #command = "";
  #starting: Promise<void> | null = null;
  #prepareAtMs = 0;

  constructor(config: HostConfig, group: string) {
    this.#group = group;
    this.deadline = new DeadlineFile(`${prefixOf(config)}${group}.database`);
  }

  /** Moves the deadline before it returns. Resolves when a guard is running, or rejects with the reason. */
  async set(untilMonoMs: number, stopCommand: readonly string[]): Promise<void> {
    const { file } = this.deadline;
    this.deadline.write(untilMonoMs);
    const command = `exec ${stopCommand.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ")}\n`;
    const isRunning = this.#pid() !== null;
    if (command !== this.#command || !isRunning) replace(`${file}.stop`, command);
    this.#command = command;
    if (isRunning) return;
    this.#starting ??= this.#start().finally(() => {
      this.#starting = null;
    });
    await this.#starting;
  }

  /** Starts a spare, unless there is one, or a deadline. A failure only costs the next `set` its usual time. */
  prepare(): void {
    if (performance.now() < this.#prepareAtMs) return;
    this.#prepareAtMs = performance.now() + PREPARE_EVERY_MS;
    if (this.deadline.read() === null && this.#pid("spare") === null) this.#startSpare().catch(() => {});
  }

  /** Ends the guard, and any stop command under way, which could otherwise hit the database once it is a standby. */
  dismiss(): void {
    const pids = new Set([this.#pid(), this.#pid("spare")]);
    for (const suffix of ["", ".pid", ".stop", ".sh", ".agent", ".spare"])
      rmSync(this.deadline.file + suffix, { force: true });
    for (const pid of pids) if (pid !== null) signal(-pid, "SIGTERM");
    this.#prepareAtMs = 0;
  }

  #pid(of: "pid" | "spare" = "pid"): number | null {
    const { file } = this.deadline;
    try {
      const pid = Number(readFileSync(`${file}.${of}`, "utf8"));
      return readFileSync(`/proc/${pid}/cmdline`, "utf8").endsWith(`.sh\0${file}\0`) ? pid : null;
    } catch {
      return null;
    }
  }

  async #startSpare(): Promise<void> {
    mkdirSync(LEASE_DIRECTORY, { recursive: true, mode: 0o755 });
    replace(`${this.deadline.file}.agent`, `${process.pid}\n`);
    await this.#launch();
  }

  async #start(): Promise<void> {
    const spare = this.#pid("spare");
    if (spare !== null) {
      signal(spare, "SIGUSR1");
      await this.#appears(WAKE_TRIES);
      if (this.#pid() !== null || this.deadline.read() === null) return;
    }
    const why = await this.#launch();
    if (!(await this.#appears(START.tries))) throw new Error(why);
  }

  /** Waits for a guard, but only while the deadline is ahead. False: the tries are used up. */
  async #appears(triesMax: number): Promise<boolean> {
    for (let tries = 0; this.#pid() === null && (this.deadline.read() ?? 0) > performance.now(); tries++) {
      if (tries === triesMax) return false;
      await sleep(START.pauseMs);
    }
    return true;
  }

  /** Resolves with the reason to give if no guard appears. */
  async #launch(): Promise<string> {
    const { file } = this.deadline;
    replace(`${file}.sh`, SCRIPT);
    const args = [`${file}.sh`, file];
    let why = "its guard did not start";
    if (hasSystemd()) {
      const { exitCode, output } = await tryTool("systemd-run", [
        ...["--collect", "--no-ask-password", `--unit=pointsman-guard-${randomUUID().slice(0, 8)}`],
        `--description=Pointsman's lease on the database of ${this.#group}`,
        ...PROPERTIES.split(" ").map((property) => `--property=${property}`),
        ...["/bin/sh", ...args],
      ]);
      if (exitCode !== 0) why = `systemd-run failed: ${oneLine(output, 80)}`;
    } else
      spawn("/bin/sh", args, { cwd: "/", env: baseEnvironment(), detached: true, stdio: "ignore" })
        .on("error", () => undefined)
        .unref();
    return why;
  }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The guard has just exited.
  }
}

function replace(file: string, text: string): void {
  writeFileSync(`${file}.new`, text, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}
