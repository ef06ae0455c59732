/**
 * Keeps a standby leader that has lost its stream from reconnecting until a rejoin has compared the logs and wakes it.
 *
 * A standby that reconnects fetches its current segment again. Patroni's crash recovery pads a restored server's log to
 * the end of a segment, so that padding would replace the standby's newest writes.
 */
import { SETTINGS_FILE } from "../postgresql/settings.js";
import { asksAgent } from "./cluster.js";
import type { Member } from "./member.js";

/** An odd value, so that it is not mistaken for the user's. It also bounds the pause if the agent dies. */
const PAUSE = "wal_retrieve_retry_interval = '3599s'";

export class Reconnects {
  readonly #member: Member;
  #change: Promise<void> | null = null;
  #jobs = 0;

  constructor(member: Member) {
    this.#member = member;
  }

  /** Takes each reading of a running server. A change that fails is repeated with the next one. */
  onRead(hasLostStream: boolean): void {
    if (this.#jobs > 0) return;
    this.#change ??= this.#set(hasLostStream)
      .catch(() => {})
      .finally(() => {
        this.#change = null;
      });
  }

  /** Jobs write the same file. */
  async whileUnchanged<T>(job: () => Promise<T>): Promise<T> {
    this.#jobs++;
    await this.#change;
    return job().finally(() => this.#jobs--);
  }

  async #set(hasLostStream: boolean): Promise<void> {
    const member = this.#member;
    const pauses = hasLostStream && asksAgent(await member.cluster.loaded());
    const lines = (await member.text(SETTINGS_FILE))?.trimEnd().split("\n") ?? [];
    if (pauses === lines.includes(PAUSE)) return;
    // The last line wins, so the user's own value can stay.
    const changed = pauses ? [...lines, PAUSE] : lines.filter((line) => line !== PAUSE);
    await member.write(SETTINGS_FILE, `${changed.join("\n")}\n`);
    const pid = await member.postmaster();
    if (pid !== null) process.kill(pid, "SIGHUP");
  }
}
