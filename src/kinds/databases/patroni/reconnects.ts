/**
 * Keeps a standby leader that has lost its stream from reconnecting until a rejoin has compared the logs and wakes it.
 *
 * A standby that reconnects fetches its current segment again. Patroni's crash recovery pads a restored server's log to
 * the end of a segment, so that padding would replace the standby's newest writes.
 *
 * A shorter interval cannot be renewed, because every reload makes the standby reconnect. So the pause is long, and a
 * process that outlives the agent ends it once the agent no longer touches a file.
 */
import { mkdir, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { SETTINGS_FILE } from "../postgresql/settings.js";
import { detached, run } from "../programs.js";
import { asksAgent } from "./cluster.js";
import type { Member } from "./member.js";

/** An odd value, so that it is not mistaken for the user's. */
const PAUSE = "wal_retrieve_retry_interval = '3599s'";
const HEARTBEAT_MS = 2000;
/** Long enough for the agent's restart. */
const LAPSE_SECONDS = 30;

/** Arguments: the heartbeat's file, the settings' file, the pause, and the command that ends it. */
const WATCH = `n=0; while grep -qsxF -D skip "$2" "$1"; do now=$(date -Ins -r "$0"); [ "$now" = "$seen" ] || n=0; seen=$now; n=$((n+1)); if [ $n -gt ${LAPSE_SECONDS} ]; then shift 2; exec "$@"; fi; sleep 1; done`;
/** Argument: the data directory. A stale pid file may name another process. */
const RESUME = `cd "$0" && sed -i "/^${PAUSE}/d" ${SETTINGS_FILE} && sync -d ${SETTINGS_FILE} && read -r pid < postmaster.pid && [ "/proc/$pid/cwd" -ef . ] && kill -HUP "$pid"`;

export class Reconnects {
  readonly #member: Member;
  #change: Promise<void> | null = null;
  #jobs = 0;
  /** Runs during jobs too. Null: this process has not had the pause watched. */
  #heartbeat: NodeJS.Timeout | null = null;

  constructor(member: Member) {
    this.#member = member;
  }

  /** Takes each reading of a running server. A change that fails is repeated with the next one. */
  onRead(isLeaderWithoutStream: boolean | "unknown"): void {
    if (this.#jobs > 0) return;
    this.#change ??= this.#set(isLeaderWithoutStream)
      .catch(() => {})
      .finally(() => {
        this.#change = null;
      });
  }

  /** Suspends these edits during a job, which also writes postgresql.auto.conf. */
  async whileUnchanged<T>(job: () => Promise<T>): Promise<T> {
    this.#jobs++;
    await this.#change;
    return job().finally(() => this.#jobs--);
  }

  /** A pause lapses afterwards, unless the next agent takes it over. */
  close(): Promise<void> {
    return this.whileUnchanged(async () => this.#stopHeartbeat());
  }

  async #set(isLeaderWithoutStream: boolean | "unknown"): Promise<void> {
    const member = this.#member;
    const lines = (await member.text(SETTINGS_FILE))?.trimEnd().split("\n") ?? [];
    const isPaused = lines.includes(PAUSE);
    const isWanted = isLeaderWithoutStream === "unknown" ? isPaused : isLeaderWithoutStream;
    const pauses = isWanted && asksAgent(await member.cluster.loaded());
    // A watcher ends with the pause that it was started for.
    if (!isPaused || !pauses) this.#stopHeartbeat();
    if (pauses !== isPaused) {
      // The last line wins, so the user's own value can stay.
      const changed = pauses ? [...lines, PAUSE] : lines.filter((line) => line !== PAUSE);
      await member.write(SETTINGS_FILE, `${changed.join("\n")}\n`);
      const pid = await member.postmaster();
      if (pid !== null) process.kill(pid, "SIGHUP");
    }
    if (pauses && this.#heartbeat === null) await this.#watch();
  }

  /** An earlier agent's watcher may still run, and then follows the same heartbeat. */
  async #watch(): Promise<void> {
    const member = this.#member;
    const { stateDir } = member.place;
    const file = join(stateDir, "reconnects-paused");
    await mkdir(stateDir, { recursive: true, mode: 0o700 });
    await writeFile(file, "");
    const resume = [...(await member.owner()).prefix, "sh", "-c", RESUME, member.config.data];
    const watcher = ["sh", "-c", WATCH, file, member.path(SETTINGS_FILE), PAUSE, ...resume];
    const fork = ["sh", "-c", 'cd /; exec setsid -f "$0" "$@" </dev/null >/dev/null 2>&1', ...watcher];
    await run("watching the pause of reconnects", await detached(fork, "SIGTERM"), { timeoutMs: 5000 });
    const touch = (): void => void utimes(file, new Date(), new Date()).catch(() => {});
    this.#heartbeat = setInterval(touch, HEARTBEAT_MS).unref();
  }

  #stopHeartbeat(): void {
    if (this.#heartbeat !== null) clearInterval(this.#heartbeat);
    this.#heartbeat = null;
  }
}
