/** The requests of the load, and what is concluded from them. All times are the machine's wall clock, in ms. */

export const SLOW_MS = 1500;
export const PATIENCE_MS = 30_000;
export const WEB_PORT = 8080;

/** A request of a client that never retries, or a `probe`, which tries one site directly and may be refused. */
export type Sort = "quick" | "slow" | "kept alive" | "probe";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** The source address, which selects the line to one host. */
  readonly localAddress?: string;
}

export interface LoadOptions {
  readonly protocol: "http" | "postgresql";
  /** Clients take turns at these. With `nameServers`, each `host` is a name that a client caches for its TTL. */
  readonly entrances: readonly Endpoint[];
  readonly nameServers?: readonly string[];
  readonly keepsAlive: boolean;
  readonly probes: readonly Endpoint[];
}

/** The site that served a request, and when it worked on it. */
export interface Work {
  readonly site: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Request {
  /** With PostgreSQL, also the row that it writes. */
  readonly id: number;
  readonly sort: Sort;
  /** The address that it went to. */
  readonly host: string;
  readonly sentMs: number;
  readonly endedMs: number;
  readonly work?: Work;
  readonly error?: string;
}

/** How much longer the request took than the service needs for it. */
export function waitMs({ sort, sentMs, endedMs }: Request): number {
  return endedMs - sentMs - (sort === "slow" ? SLOW_MS : 0);
}

/** The sites in the order in which they served. Throws if one began a request before another had ended its last. */
export function turnsOf(requests: readonly Request[]): string[] {
  const works = requests.flatMap(({ work }) => work ?? []).sort((a, b) => a.fromMs - b.fromMs);
  const turns: string[] = [];
  let latest: Work | undefined;
  for (const work of works) {
    if (work.site !== latest?.site) {
      if (latest !== undefined && work.fromMs <= latest.toMs)
        throw new Error(`two sites served at once: ${JSON.stringify([latest, work])}`);
      turns.push(work.site);
    }
    if (latest === undefined || work.toMs > latest.toMs) latest = work;
  }
  return turns;
}
