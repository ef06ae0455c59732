/**
 * Resolves names without harming the rest of the process when name servers are unreachable.
 *
 * Node looks names up with `getaddrinfo`, on the same few threads that LevelDB writes on. Without an answer it holds a
 * thread for ten seconds and more, and it cannot be cancelled. So each name has at most one lookup in flight. While the
 * resolver fails or does not answer, the cached addresses stay in use. The same goes for a name that is gone:
 * either the zone is wrong or service discovery has dropped a dead host, and only the last address can tell which.
 */
import { type LookupAddress, lookup as lookupByNode } from "node:dns";
import type { LookupFunction } from "node:net";

/** How long a caller waits for a refresh of a cached name; short enough for the smallest probe budget. Unit: ms. */
const REFRESH_WAIT_MS = 5;

/** Finds all addresses of a name, as `dns.lookup` does with `all`. */
export type Resolve = (
  name: string,
  done: (error: NodeJS.ErrnoException | null, addresses: readonly LookupAddress[]) => void,
) => void;

export interface CachedLookupOptions {
  /** Maximum number of concurrent lookups, each of which may hold a thread. */
  readonly parallelMax: number;
  /** How long an answer is used without asking again. Unit: ms. */
  readonly freshMs: number;
}

/** Names of probed targets. */
export const TARGET_NAMES: CachedLookupOptions = { parallelMax: 2, freshMs: 5000 };
/** Names of witnesses: while one name waits for a dead name server, the others are needed most. */
export const PEER_NAMES: CachedLookupOptions = { parallelMax: Number.POSITIVE_INFINITY, freshMs: 15_000 };

type Wake = (error: NodeJS.ErrnoException | null) => void;

interface Entry {
  addresses: readonly LookupAddress[];
  readonly waiting: Wake[];
  knownAtMs: number;
  isFailing: boolean;
}

export class CachedLookup {
  readonly #options: CachedLookupOptions;
  readonly #resolve: Resolve;
  /** Bounded by the number of names that were ever configured. */
  readonly #entries = new Map<string, Entry>();
  readonly #queue: string[] = [];
  #running = 0;

  constructor(
    options: CachedLookupOptions,
    resolve: Resolve = (name, done) => lookupByNode(name, { all: true }, done),
  ) {
    this.#options = options;
    this.#resolve = resolve;
  }

  /** In the shape of `dns.lookup`, for `net.connect` and `http.request`. */
  readonly lookup: LookupFunction = (hostname, options, callback) => {
    this.#find(hostname, (error, all) => {
      const family = options.family === "IPv4" ? 4 : options.family === "IPv6" ? 6 : options.family;
      const fitting = all.filter((address) => !family || address.family === family);
      const first = fitting[0];
      if (error !== null) callback(error, "", 0);
      else if (first === undefined) {
        callback(Object.assign(new Error(`no address for ${hostname}`), { code: "ENOTFOUND" }), "", 0);
      } else if (options.all) callback(null, fitting.slice());
      else callback(null, first.address, first.family);
    });
  };

  /** Whether the last lookup of a known name failed, so that its earlier addresses are in use. */
  isFailing(name: string): boolean {
    return this.#entries.get(name)?.isFailing === true;
  }

  #find(
    name: string,
    done: (error: NodeJS.ErrnoException | null, all: readonly LookupAddress[]) => void,
  ): void {
    const entry = this.#entries.get(name) ?? {
      addresses: [],
      waiting: [],
      knownAtMs: Number.NEGATIVE_INFINITY,
      isFailing: false,
    };
    this.#entries.set(name, entry);
    if (performance.now() - entry.knownAtMs < this.#options.freshMs) {
      process.nextTick(done, null, entry.addresses);
      return;
    }
    const wake: Wake = (error) => done(error, entry.addresses);
    entry.waiting.push(entry.addresses.length === 0 ? wake : withRefreshTimeout(wake));
    if (entry.waiting.length === 1) this.#queue.push(name);
    this.#next();
  }

  #next(): void {
    if (this.#running >= this.#options.parallelMax) return;
    const name = this.#queue.shift();
    if (name === undefined) return;
    this.#running++;
    this.#resolve(name, (error, addresses) => {
      this.#running--;
      this.#found(name, error, addresses);
      this.#next();
    });
  }

  #found(name: string, error: NodeJS.ErrnoException | null, addresses: readonly LookupAddress[]): void {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    const waiting = entry.waiting.splice(0);
    const keepsCached = entry.addresses.length > 0;
    entry.isFailing = error !== null;
    if (error === null) {
      entry.addresses = addresses;
      entry.knownAtMs = performance.now();
    } else if (!keepsCached) {
      this.#entries.delete(name);
    }
    for (const wake of waiting) wake(error === null || keepsCached ? null : error);
  }
}

/** `wake`, called without an error after `REFRESH_WAIT_MS` unless it was called before. */
function withRefreshTimeout(wake: Wake): Wake {
  let isAwake = false;
  const once: Wake = (error) => {
    if (isAwake) return;
    isAwake = true;
    clearTimeout(timer);
    wake(error);
  };
  const timer = setTimeout(() => once(null), REFRESH_WAIT_MS);
  return once;
}
