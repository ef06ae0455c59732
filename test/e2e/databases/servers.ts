/** The servers that play the database cases. */
import { randomState } from "../../../src/core/base/random.js";
import { type Case, casesOf, randomCases } from "../harness/data/cases.js";
import type { Kind } from "../harness/data/kind.js";
import { MARIADB, MYSQL } from "../harness/data/mysql.js";
import { PATRONI } from "../harness/data/patroni.js";
import { POSTGRESQL } from "../harness/data/postgresql.js";
import { REDIS, VALKEY } from "../harness/data/redis.js";

export interface TestedServer {
  /** Its test file in this folder has the same name. */
  readonly name: string;
  readonly kind: Kind;
  /** A key of the kind's `versions`. */
  readonly version: string;
  /** In that version's directory. Without it, the tests skip. */
  readonly program: string;
  /** How the names start of the only cases that it plays. Default: it plays all of its kind. */
  readonly only?: string;
  /** How many rounds of random faults it plays. */
  readonly rounds: number;
  /** How the names start of the cases that do more here than on any other server. */
  readonly own?: readonly string[];
}

/** A case is at home on the first server that has it, so the quick ones come first. */
export const SERVERS: readonly TestedServer[] = [
  { name: "postgresql", kind: POSTGRESQL, version: "debian", program: "pg_ctl", rounds: 50 },
  {
    name: "redis",
    kind: REDIS,
    version: "debian",
    program: "redis-server",
    rounds: 20,
    own: ["scale/large"],
  },
  {
    name: "mariadb",
    kind: MARIADB,
    version: "debian",
    program: "mariadb",
    rounds: 20,
    own: ["scale/large"],
  },
  { name: "mysql", kind: MYSQL, version: "8.4", program: "mysqld", rounds: 20 },
  { name: "valkey", kind: VALKEY, version: "newest", program: "valkey-server", rounds: 20 },
  { name: "patroni", kind: PATRONI, version: "debian", program: "patroni", rounds: 20 },
  {
    name: "postgresql-newest",
    kind: POSTGRESQL,
    version: "newest",
    program: "pg_ctl",
    rounds: 50,
    // The first three use settings that Debian's version lacks. The last depends on the files that a crash leaves.
    own: ["slots/subscriber", "slots/invalidated", "tls/move-without-alter-system", "breakdown/killed"],
  },
  {
    name: "patroni-newest",
    kind: PATRONI,
    version: "newest",
    program: "pg_ctl",
    only: "tls/",
    rounds: 0,
    own: ["tls/"],
  },
];

/** All of its written cases, with those of one deployment next to each other. */
export function repertoireOf({ kind, only = "" }: TestedServer): Case[] {
  return casesOf(kind).filter(({ name }) => name.startsWith(only));
}

/** The same seed gives the same faults. */
export function roundsOf({ name, kind, rounds }: TestedServer, seed: number): Case[] {
  return randomCases(kind, randomState(seed, `faults of ${name}`), rounds);
}
