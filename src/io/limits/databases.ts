/**
 * Databases.
 *
 * Limits on the servers that an agent manages. The process that reads their replies also renews the lease.
 */

/** Size of a reply from a database, or from Patroni. The connection is closed at this size. Unit: bytes. */
export const DATABASE_REPLY_BYTES_MAX = 16 * 1024 * 1024;

/** Time for an ordinary query of MySQL, MariaDB, Redis or Valkey. Unit: ms. */
export const DATABASE_QUERY_MS_MAX = 5000;

/** Time for a query that reads a large catalogue or log, or waits for replication to stop. Unit: ms. */
export const DATABASE_SLOW_QUERY_MS_MAX = 60_000;

/** Time for an ordinary query of PostgreSQL. Unit: ms. */
export const POSTGRESQL_QUERY_MS_MAX = 10_000;

/** Time for a query of PostgreSQL that waits for a checkpoint, or lists all its files. Unit: ms. */
export const POSTGRESQL_SLOW_QUERY_MS_MAX = 3_600_000;

/** Time in which a copy or a rewind makes no progress. One that progresses has no limit. Unit: ms. */
export const COPY_STALL_MS_MAX = 600_000;
