/**
 * The witnesses that have told an agent, over TLS, that they must never be reached without it.
 *
 * A forged reply could make a site serve beside the real primary, and an agent's own file cannot change without a
 * restart, which interrupts the service. So the agent learns it, and keeps an empty file for each such witness.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "../files.js";

const PREFIX = "tls-required.";

export class TlsPins {
  readonly #directory: string;
  readonly #pinned: Set<string>;
  readonly #onError: (message: string) => void;
  /** Resolves when the files match what was set. */
  saved: Promise<void> = Promise.resolve();

  private constructor(directory: string, pinned: readonly string[], onError: (message: string) => void) {
    this.#directory = directory;
    this.#pinned = new Set(pinned);
    this.#onError = onError;
  }

  /** Reads them from the agent's data directory; rejects if that cannot be read. */
  static async open(directory: string, onError: (message: string) => void): Promise<TlsPins> {
    const names = (await readdir(directory)).filter((name) => name.startsWith(PREFIX));
    return new TlsPins(
      directory,
      names.map((name) => name.slice(PREFIX.length)),
      onError,
    );
  }

  has(witness: string): boolean {
    return this.#pinned.has(witness);
  }

  /** Takes effect at once, and after a restart as soon as it is `saved`. */
  set(witness: string, isPinned: boolean): void {
    if (this.has(witness) === isPinned) return;
    if (isPinned) this.#pinned.add(witness);
    else this.#pinned.delete(witness);
    const path = join(this.#directory, PREFIX + witness);
    this.saved = this.saved
      .then(() => (isPinned ? replaceFile(path, "") : rm(path, { force: true })))
      .catch((error: Error) =>
        this.#onError(
          `${path} could not be ${isPinned ? "created" : "removed"} (${error.message}): do that by hand before the agent is restarted`,
        ),
      );
  }
}
