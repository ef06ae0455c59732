/**
 * The credentials of a running witness or agent, reloaded from its files without a restart.
 *
 * The files are polled, because `fs.watch` misses replaced links and network disks. Files that do not match, as in the
 * middle of a copy, change nothing. New credentials that a witness refuses give way to the previous ones, and are tried
 * again later. For the same reason, a CA that is gone from the files ends open connections only once the files work.
 */
import {
  type Credentials,
  openKeyWarning,
  ownPaths,
  parseCredentials,
  readParts,
  TlsFileError,
} from "./credentials.js";
import { formatDate, type Identity } from "./verify.js";

const POLL_MS = 10_000;
/** After this time whatever did not work is tried again: new credentials, or TLS itself. Unit: ms. */
export const RETRY_MS = 60_000;
/** Time to replace the connections that were opened under a CA, before its removal ends them. Unit: ms. */
const HANDOVER_MS = 5_000;

export interface TlsFilesOptions {
  readonly directory: string;
  readonly kind: "witness" | "agent";
  readonly id: string;
  /** True: it is not an error if the certificate has never existed. */
  readonly isOptional: boolean;
  readonly log: { info(fields: object, message: string): void; error(fields: object, message: string): void };
}

export class TlsFiles {
  readonly #options: TlsFilesOptions;
  #newest: Credentials | null = null;
  /** The last ones before `#newest` that a witness accepted, unless one has refused them since. */
  #previous: Credentials | null = null;
  #isNewestAccepted = false;
  #newestText = "";
  #refused: { readonly why: string; readonly atMs: number } | null = null;
  #problem: string | null = null;
  /** The last ones that are known to work, since when, and those before them. */
  #proven: { readonly now: Credentials; readonly atMs: number; readonly before: Credentials } | null = null;

  constructor(options: TlsFilesOptions) {
    this.#options = options;
  }

  /** What new connections use; null: there have never been usable files. */
  get current(): Credentials | null {
    const isWaiting = this.#refused !== null && performance.now() - this.#refused.atMs < RETRY_MS;
    return isWaiting ? this.#previous : this.#newest;
  }

  /** What is wrong with the files, with the remedy; null: nothing. */
  get problem(): string | null {
    return this.#problem ?? (this.current === this.#newest ? null : (this.#refused?.why ?? null));
  }

  /** Whether a CA of an identity that a handshake verified earlier is still trusted. */
  stillTrusts({ chain }: Pick<Identity, "chain">): boolean {
    const isIn = (one: Credentials | null): boolean => chain.some((name) => one?.trusts.includes(name));
    if (this.#proven === null || isIn(this.current)) return true;
    const { now, atMs, before } = this.#proven;
    return isIn(now) || (performance.now() - atMs < HANDOVER_MS && isIn(before));
  }

  /** Reads the files once; logs a new problem. Never rejects. */
  async read(): Promise<void> {
    const { log, isOptional, directory, kind } = this.#options;
    const paths = await ownPaths(directory, kind);
    let problem: string | null;
    try {
      const texts = await readParts(paths);
      const text = JSON.stringify(texts);
      if (text !== this.#newestText)
        this.#adopt(parseCredentials(texts, paths, `${kind}/${this.#options.id}`));
      this.#newestText = text;
      problem = await openKeyWarning(paths.key);
    } catch (error) {
      const cause = (error as Error).cause as NodeJS.ErrnoException | undefined;
      const why = error instanceof TlsFileError ? error.message : `${directory}: ${String(error)}`;
      if (this.#newest !== null)
        problem = `${why}. The certificate that was read before stays in use until the next start`;
      else problem = isOptional && cause?.code === "ENOENT" && cause.path === paths.cert ? null : why;
    }
    if (problem !== null && problem !== this.#problem) log.error({ code: "tls_files" }, problem);
    this.#problem = problem;
  }

  /** Reads them periodically until the returned function is called. */
  poll(): () => void {
    // The next read follows the last, so a disk that hangs holds one thread and not all.
    const timer = setTimeout(() => void this.read().then(() => timer.refresh()), POLL_MS).unref();
    return () => clearTimeout(timer);
  }

  /** A witness accepted these credentials. */
  onAccepted(used: Credentials): void {
    if (used === this.#newest) this.#isNewestAccepted = true;
    if (used === this.current) this.#prove(used);
  }

  /** A connection with `used` failed because of a certificate. `before`: what that witness accepted last. */
  onRefused(used: Credentials, before: Credentials | null, what: string): void {
    if (used === this.#previous) {
      this.#previous = null;
      this.#refused = null;
    } else if (used === this.current && before !== null && before === this.#previous) {
      const why = `the new files in ${this.#options.directory} do not work with ${what}. The previous certificate stays in use until the next start: correct the files before that`;
      this.#refused = { why, atMs: performance.now() };
      this.#prove(before);
      this.#options.log.error({ code: "tls_files" }, why);
    }
  }

  #prove(now: Credentials): void {
    if (this.#proven?.now !== now)
      this.#proven = { now, atMs: performance.now(), before: this.#proven?.now ?? now };
  }

  #adopt(credentials: Credentials): void {
    if (this.#isNewestAccepted && this.current === this.#newest) this.#previous = this.#newest;
    // A single witness has nobody to accept its files.
    if (this.#previous === null && this.stillTrusts(credentials.identity)) this.#prove(credentials);
    this.#newest = credentials;
    this.#isNewestAccepted = false;
    this.#refused = null;
    const { name, expiresWallMs } = credentials.identity;
    this.#options.log.info(
      { event: "certificate" },
      `using the certificate of ${name}, valid until ${formatDate(expiresWallMs)}`,
    );
  }
}
