/**
 * The last resort: a timer in hardware or kernel (`/dev/watchdog`) that resets the host when nobody feeds it.
 *
 * It is fed as long as the agent can say that all is well: its leases are renewed, or it has released them. An agent
 * that hangs, or that can neither renew nor shut its gate, stops feeding; the host is reset, and serves nothing.
 * Closing the device after writing `V` disarms it (drivers loaded with `nowayout` keep running, and reset the host
 * anyway).
 */
import { closeSync, constants, openSync, writeSync } from "node:fs";
import { HostError } from "./host-error.js";

export class Watchdog {
  readonly #device: string;
  #file: number | null = null;

  constructor(device: string) {
    this.#device = device;
  }

  /** The timer runs from here on. Throws `hands_no_watchdog`. */
  start(): void {
    try {
      this.#file = openSync(this.#device, constants.O_WRONLY | constants.O_NONBLOCK);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const remedy =
        "Load a driver (modprobe softdog), make sure that no other program uses the device, and run as root";
      throw new HostError("hands_no_watchdog", `the watchdog cannot be used: ${reason}. ${remedy}`, error);
    }
  }

  /** Restarts the timer. */
  feed(): void {
    if (this.#file !== null) write(this.#file, ".");
  }

  /** Disarms the watchdog. Call it only after everything was released. */
  stop(): void {
    if (this.#file === null) return;
    write(this.#file, "V");
    closeSync(this.#file);
    this.#file = null;
  }
}

/** Has no effect when the device is busy or gone: the timer keeps running, as if nobody had written. */
function write(file: number, text: string): void {
  try {
    writeSync(file, text);
  } catch {
    // The device is busy or gone.
  }
}
