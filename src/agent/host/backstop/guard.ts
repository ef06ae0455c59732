/**
 * A shell outside the agent that adds a group's policies (policies.ts) when its lease ends. A flush of the firewall
 * takes the lease's timer with it, and a dead or frozen agent installs no other.
 *
 * Under systemd it is a transient unit, because everything in the agent's own unit dies with the agent. It reads
 * everything from files, so a successor takes it over by writing those. It is bash, which can sleep without starting a
 * program: it waits on a named pipe, through which the agent also wakes it, and sees that it runs.
 *
 * An agent of 0.5.0 would never remove the policies. So the guard stays while the host has any, and removes them if it
 * finds an agent that has not written its files.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  closeSync,
  constants,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { uptime } from "node:os";
import { baseEnvironment } from "../../../io/exec/run-command.js";
import { listedName } from "../name-socket.js";
import { hostMs } from "../route.js";
import { LEASE_DIRECTORY } from "../systemd/service-deadline.js";
import { hasSystemd } from "../systemd/systemctl.js";
import { tryTool } from "../tools.js";
import { FLAG } from "./policies.js";

/** Its arguments: its folder, the agent's network namespace, name and priorities. Times are hundredths of uptime. */
const SCRIPT = `[ "$(readlink /proc/self/ns/net)" = "$2" ] && cd "$1" && { [ -p wake ] || mkfifo -m 600 wake; } || exit 0
exec 3<> wake
declare -A ended
strangers=0
while [ -e agent ]; do
  pause=100
  read -r agent < agent
  if [ ! -e "/proc/$agent" ] && { read -rd '' sockets < /proc/net/unix; [[ $sockets == *" $3"* ]]; }; then
    # A successor takes the name a moment before it writes the files.
    if ((++strangers == 3)); then
      for priority in "\${@:4}"; do ip xfrm policy deleteall priority $priority ${FLAG}; done
      exec rm -r "$1"
    fi
    pause=50
  else
    strangers=0
    while read -r group end; do
      read -r now _ < /proc/uptime
      left=$((end - 10#\${now/./}))
      if ((left > 0)); then
        ((left < pause)) && pause=$left
      elif [ "\${ended[$group]}" != "$end" ]; then
        ip -batch "shut-$group" || ip -batch "shut-$group"
        ended[$group]=$end
      fi
    done < leases
  fi
  read -rt $((pause / 100)).$((pause / 10 % 10))$((pause % 10)) -u 3 _
done
exit 0
`;
/** Without default dependencies, the guard's unit keeps running during a shutdown. */
const PROPERTIES =
  "DefaultDependencies=no IgnoreOnIsolate=yes Restart=on-failure Nice=-10 OOMScoreAdjust=-1000";
/** The time that a guard has to start. It doubles with each start that fails. Unit: ms. */
const START_MS = 2000;
/** The uptime is rounded down, twice. Unit: hundredths of a second. */
const ROUNDING = 2;

export class BackstopGuard {
  readonly #folder: string;
  readonly #args: readonly string[];
  #onFailed: ((why: string) => void) | null;
  /** By group: the uptime at which its lease ends. Unit: hundredths of a second. */
  readonly #ends = new Map<string, number>();
  /** By group: the commands that its file has, or is about to get. */
  readonly #commands = new Map<string, string>();
  readonly #unwritten = new Set<string>();
  /** The first of the ends that were ahead at the last `write`. */
  #nextEnd = Number.POSITIVE_INFINITY;
  #isNews = false;
  #starts = 0;
  #startAtMs = 0;

  /** `onFailed` is told, once, why there is no guard. */
  constructor(
    cluster: string,
    agent: string,
    priorities: readonly number[],
    onFailed: (why: string) => void,
  ) {
    // An agent's name is unique only within its network namespace.
    const network = process.platform === "linux" ? readlinkSync("/proc/self/ns/net") : "";
    this.#folder = `${LEASE_DIRECTORY}/${cluster}.${agent}.${network.replace(/\D/g, "")}.backstop`;
    this.#args = [this.#folder, network, listedName(`${cluster}/${agent}`), ...priorities.map(String)];
    this.#onFailed = onFailed;
  }

  /** Tells a running guard that this process will write its files. The previous one's leases stay until `write`. */
  claim(): void {
    this.#try(() => {
      mkdirSync(LEASE_DIRECTORY, { recursive: true, mode: 0o755 });
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      this.#replace("agent", `${process.pid}\n`);
    });
  }

  /** At that time (`hostMs`), the guard runs these commands of `ip`. Takes effect with `write`, as does `forget`. */
  hold(group: string, untilMs: number, commands: string): void {
    const end = Math.floor(uptime() * 100 + (untilMs - hostMs()) / 10) + ROUNDING;
    this.#isNews ||= end < (this.#ends.get(group) ?? Number.POSITIVE_INFINITY) - ROUNDING;
    this.#ends.set(group, end);
    if (this.#commands.get(group) !== commands) this.#unwritten.add(group);
    this.#commands.set(group, commands);
  }

  forget(group: string): void {
    this.#ends.delete(group);
  }

  /** Writes the files, and starts a guard unless one runs. "late": it may have seen a lease end. Never throws. */
  write(): "in_time" | "late" {
    this.#try(() => {
      for (const group of this.#unwritten) this.#replace(`shut-${group}`, this.#commands.get(group) ?? "");
      this.#unwritten.clear();
      this.#replace("leases", [...this.#ends].map(([group, end]) => `${group} ${end}\n`).join(""));
    }, true);
    this.keepRunning();
    const now = uptime() * 100 + 1;
    const isLate = now >= this.#nextEnd;
    this.#nextEnd = Math.min(...[...this.#ends.values()].filter((end) => end > now));
    return isLate ? "late" : "in_time";
  }

  /** Call it after the first `write`. Never throws. */
  keepRunning(): void {
    if (this.#reach(this.#isNews)) this.#starts = 0;
    else if (performance.now() >= this.#startAtMs) this.#try(() => this.#start());
    this.#isNews = false;
  }

  /** Ends the guard. Never throws. */
  dismiss(): void {
    try {
      // The pipe goes last, so that the guard wakes up at once.
      for (const name of readdirSync(this.#folder)) if (name !== "wake") rmSync(`${this.#folder}/${name}`);
      this.#reach(true);
      rmSync(this.#folder, { recursive: true });
    } catch {
      // There is no guard.
    }
  }

  /** Whether a guard reads the pipe. */
  #reach(shouldWake: boolean): boolean {
    let pipe: number | undefined;
    try {
      pipe = openSync(`${this.#folder}/wake`, constants.O_WRONLY | constants.O_NONBLOCK);
      if (shouldWake) writeSync(pipe, "\n");
      return true;
    } catch {
      return pipe !== undefined;
    } finally {
      if (pipe !== undefined) closeSync(pipe);
    }
  }

  #start(): void {
    if (this.#starts > 1) this.#fail("it did not start; it needs bash");
    this.#startAtMs = performance.now() + START_MS * 2 ** this.#starts++;
    this.#replace("guard", SCRIPT);
    const args = [`${this.#folder}/guard`, ...this.#args];
    // If systemd refuses the unit, or runs it in another network, a child is better than nothing.
    if (hasSystemd() && process.getuid?.() === 0 && this.#starts % 2 === 1)
      void tryTool("systemd-run", [
        ...["--collect", "--no-ask-password", `--unit=pointsman-backstop-${randomUUID().slice(0, 8)}`],
        "--description=Pointsman's leases, in case the firewall is flushed",
        ...PROPERTIES.split(" ").map((property) => `--property=${property}`),
        ...["bash", ...args],
      ]);
    else
      spawn("bash", args, { cwd: "/", env: baseEnvironment(), detached: true, stdio: "ignore" })
        .on("error", () => undefined)
        .unref();
  }

  #fail(why: string): void {
    this.#onFailed?.(why);
    this.#onFailed = null;
  }

  #replace(name: string, text: string): void {
    writeFileSync(`${this.#folder}/new`, text);
    renameSync(`${this.#folder}/new`, `${this.#folder}/${name}`);
  }

  /** `isLeases`: a guard that is left with outdated leases would shut out the clients of a healthy primary. */
  #try(work: () => void, isLeases = false): void {
    try {
      work();
    } catch (error) {
      this.#fail((error as Error).message);
      if (!isLeases) return;
      // The next `write` begins afresh.
      this.dismiss();
      for (const group of this.#commands.keys()) this.#unwritten.add(group);
      this.claim();
    }
  }
}
