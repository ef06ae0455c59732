/** The servers that play the database cases, and how each one's cases are divided into files. */
import { type Case, casesOf } from "../harness/data/cases.js";
import type { Kind } from "../harness/data/kind.js";
import { MARIADB, MYSQL } from "../harness/data/mysql.js";
import { PATRONI } from "../harness/data/patroni.js";
import { POSTGRESQL } from "../harness/data/postgresql.js";
import { REDIS, VALKEY } from "../harness/data/redis.js";

/** By a part's name: how the names of its cases start. A case belongs to the first part that fits. */
type Parts = Readonly<Record<string, readonly string[]>>;

export interface TestedServer {
  /** Its files are named `<name>-<part>`. The random rounds are a further part, `rounds`. */
  readonly name: string;
  readonly kind: Kind;
  /** A key of the kind's `versions`. */
  readonly version: string;
  /** In that version's directory. Without it, the tests skip. */
  readonly program: string;
  readonly parts: Parts;
  /** How many random rounds it plays when everything is played. */
  readonly rounds: number;
  /** How the names start of the cases that it always plays, because they do more here than on any other server. */
  readonly always?: readonly string[];
}

const MOVES = ["async/", "hooks/", "tls/frozen"];
const STORAGE = ["idle/", "restore/", "writes/"];
const REST = [""];

const PLAIN: Parts = { moves: ["start/", ...MOVES], storage: REST };
const OF_POSTGRESQL: Parts = {
  moves: MOVES,
  commits: ["start/", "sync/", "pool/", "hazard/", "strict/"],
  breakdowns: ["breakdown/"],
  storage: STORAGE,
  copies: ["copy/", "slots/", "scale/"],
  settings: REST,
};
const OF_PATRONI: Parts = {
  members: ["members/", "start/", "hooks/"],
  moves: MOVES,
  storage: STORAGE,
  settings: REST,
};

/** A case is at home on the first server that has it, so the quick ones come first. */
export const SERVERS: readonly TestedServer[] = [
  {
    name: "postgresql",
    kind: POSTGRESQL,
    version: "debian",
    program: "pg_ctl",
    parts: OF_POSTGRESQL,
    rounds: 50,
  },
  {
    name: "redis",
    kind: REDIS,
    version: "debian",
    program: "redis-server",
    parts: PLAIN,
    rounds: 20,
    always: ["scale/large"],
  },
  {
    name: "mariadb",
    kind: MARIADB,
    version: "debian",
    program: "mariadb",
    parts: PLAIN,
    rounds: 20,
    always: ["scale/large"],
  },
  { name: "mysql", kind: MYSQL, version: "8.4", program: "mysqld", parts: PLAIN, rounds: 20 },
  { name: "valkey", kind: VALKEY, version: "newest", program: "valkey-server", parts: PLAIN, rounds: 20 },
  { name: "patroni", kind: PATRONI, version: "debian", program: "patroni", parts: OF_PATRONI, rounds: 20 },
  {
    name: "postgresql-newest",
    kind: POSTGRESQL,
    version: "newest",
    program: "pg_ctl",
    parts: OF_POSTGRESQL,
    rounds: 50,
    // The first three use settings that Debian's version lacks. The last depends on the files that a crash leaves.
    always: ["slots/subscriber", "slots/invalidated", "tls/move-without-alter-system", "breakdown/killed"],
  },
  {
    name: "patroni-newest",
    kind: PATRONI,
    version: "newest",
    program: "pg_ctl",
    parts: { tls: ["tls/"] },
    rounds: 0,
    always: ["tls/"],
  },
];

export function startsWithAny(name: string, starts: readonly string[]): boolean {
  return starts.some((start) => name.startsWith(start));
}

export function partOf({ parts }: TestedServer, name: string): string | undefined {
  return Object.entries(parts).find(([, starts]) => startsWithAny(name, starts))?.[0];
}

/** All that it can play, with the cases of one deployment next to each other. */
export function repertoireOf(server: TestedServer): Case[] {
  return casesOf(server.kind).filter(({ name }) => partOf(server, name) !== undefined);
}
