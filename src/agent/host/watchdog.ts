/**
 * The last resort: a timer in hardware or kernel (`/dev/watchdog`) that resets the host when nobody feeds it.
 *
 * It is fed as long as the agent can say that all is well: its leases are renewed, or it has released them. An agent
 * that hangs, or that can neither renew nor shut its gate, stops feeding; the host is reset, and serves nothing.
 * Closing the device after writing `V` disarms it (drivers loaded with `nowayout` keep running, and reset the host
 * anyway).
 */
import { accessSync, closeSync, constants, openSync, readFileSync, realpathSync, writeSync } from "node:fs";
import { basename } from "node:path";
import { HostError } from "./host-error.js";

/** Only one process can open the device, and one that was killed takes a moment to close it. */
const BUSY = { tries: 20, pauseMs: 10 } as const;

/** What most drivers begin with. */
const USUAL_TIMEOUT_MS = 60_000;

/** How long the device waits before it resets the host. */
export function watchdogTimeoutMs(device: string): number {
  try {
    const name = basename(realpathSync(device)).replace(/^watchdog$/, "watchdog0");
    return 1000 * Number(readFileSync(`/sys/class/watchdog/${name}/timeout`, "utf8")) || USUAL_TIMEOUT_MS;
  } catch {
    return USUAL_TIMEOUT_MS;
  }
}

export class Watchdog {
  /** Why it could not be fed the last time; null: it could. */
  failure: HostError | null = null;
  readonly #device: string;
  #file: number | null = null;

  constructor(device: string) {
    this.#device = device;
  }

  /** Throws `hands_no_watchdog` if the device is missing. Does not open it. */
  rehearse(): void {
    try {
      accessSync(this.#device, constants.W_OK);
    } catch (error) {
      throw unusable(error);
    }
  }

  /** The timer runs from here on. Rejects with `hands_no_watchdog`. */
  async start(): Promise<void> {
    for (let attempt = 1; this.#file === null; attempt++) {
      try {
        this.#file = openSync(this.#device, constants.O_WRONLY | constants.O_NONBLOCK);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EBUSY" || attempt === BUSY.tries)
          throw unusable(error);
        await new Promise((resolve) => setTimeout(resolve, BUSY.pauseMs));
      }
    }
  }

  /** Restarts the timer. */
  feed(): void {
    if (this.#file !== null) this.failure = write(this.#file, ".");
  }

  /** Disarms the watchdog. Call it only after everything was released. */
  stop(): void {
    if (this.#file === null) return;
    write(this.#file, "V");
    closeSync(this.#file);
    this.#file = null;
  }

  /** Leaves the timer running, with all its time, for a successor to feed. */
  leave(): void {
    if (this.#file === null) return;
    this.feed();
    closeSync(this.#file);
    this.#file = null;
  }
}

function unusable(error: unknown): HostError {
  const reason = error instanceof Error ? error.message : String(error);
  const remedy =
    "Load a driver (modprobe softdog), make sure that no other program uses the device, and run as root";
  return new HostError("hands_no_watchdog", `the watchdog cannot be used: ${reason}. ${remedy}`, error);
}

/** Has no effect when the device is busy or gone: the timer keeps running, as if nobody had written. */
function write(file: number, text: string): HostError | null {
  try {
    writeSync(file, text);
    return null;
  } catch (error) {
    return unusable(error);
  }
}
