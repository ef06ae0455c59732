/**
 * Tells a frozen server from a busy one. The kernel accepts connections for either, but only a running server answers a
 * request for TLS. It does so before the login, so neither a lock nor a full pool is in the way, and it logs nothing.
 */
import type { DataFacts } from "../../../core/model/database/data.js";
import { dial } from "../../../io/net/dial.js";
import type { Installation } from "./installation.js";
import { readPidFile } from "./processes.js";

const SSL_REQUEST = Buffer.from([0, 0, 0, 8, 4, 210, 22, 47]);
/** Each answer costs a busy server a process. Unit: ms. */
const ASK_EVERY_MS = 1000;

export class SilenceWatch {
  readonly #files: Installation;
  #hangUp: () => void = () => undefined;
  /** One connection at a time: more would fill the queue of a server that is only slow. */
  #isAsking = false;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  /** The last new connection is waiting for its answer, or has found the server's queue full. */
  #isUnanswered = false;
  /** Something has been answered since the last reading. */
  #hasAnswered = false;

  constructor(files: Installation) {
    this.#files = files;
  }

  /** Any answer counts, even one that is too late for its reading. */
  onAnswered(): void {
    this.#hasAnswered = true;
  }

  addTo(facts: DataFacts): DataFacts {
    const isSilent = this.#isUnanswered && !this.#hasAnswered;
    this.#hasAnswered = false;
    if (facts.role !== "unknown") {
      this.close();
      return facts;
    }
    if (!this.#isAsking && performance.now() - this.#askedAtMs >= ASK_EVERY_MS) void this.#ask();
    return { ...facts, ...(isSilent && { isSilent }) };
  }

  close(): void {
    this.#hangUp();
    this.#isUnanswered = false;
  }

  async #ask(): Promise<void> {
    this.#isAsking = true;
    this.#askedAtMs = performance.now();
    const isQueueFull = await this.#connect().catch(() => false);
    this.#isUnanswered = isQueueFull;
    // Any other failure, such as a missing socket, says nothing about the server, and so must end its silence too.
    this.#hasAnswered ||= !isQueueFull;
    this.#isAsking = false;
  }

  /** Resolves when the connection ends, with whether the server's queue had no room for it. */
  async #connect(): Promise<boolean> {
    const { host, port } = await readPidFile(this.#files);
    const path = `${host.replace(/^@/, "\0")}/.s.PGSQL.${port}`;
    const to = /^[/@]/.test(host) ? { path } : { host, port };
    return new Promise((resolve) => {
      const cancel = dial({ to, timeoutMs: ASK_EVERY_MS }, (end) => {
        if (end instanceof Error) return resolve((end as NodeJS.ErrnoException).code === "EAGAIN");
        this.#isUnanswered = true;
        this.#hangUp = () => end.destroy();
        end.on("data", this.#hangUp).on("close", () => resolve(false));
        end.unref().write(SSL_REQUEST);
      });
      this.#hangUp = () => {
        cancel();
        resolve(false);
      };
    });
  }
}
