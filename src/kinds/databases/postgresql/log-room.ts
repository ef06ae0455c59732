/** How much more log fits on its disk, which need not be that of the data. */
import { statfs } from "node:fs/promises";
import type { Server } from "./server.js";
import type { Session } from "./session.js";

/** The reserve is the smaller of the two. It must last through the checkpoint that removes old log. */
const RESERVE = { share: 0.1, bytes: 4 * 2 ** 30 };

/** Unit: bytes. */
interface LogRoom {
  /** Includes the recycled segments, which the file system counts as used. */
  readonly free: number;
  readonly used: number;
  readonly reserve: number;
  /** What the server keeps even without slots. */
  readonly kept: number;
}

export async function logDisk(server: Server): Promise<Pick<LogRoom, "free" | "reserve">> {
  const { bavail, blocks, bsize } = await statfs(server.path("pg_wal"));
  return {
    // Some file systems state no size.
    free: blocks === 0 ? Infinity : bavail * bsize,
    reserve: Math.min(RESERVE.share * blocks * bsize, RESERVE.bytes),
  };
}

export async function logRoom(server: Server, sql: Session, signal?: AbortSignal): Promise<LogRoom> {
  const current =
    "SELECT name FROM pg_ls_waldir() WHERE length(name) = 24 ORDER BY modification DESC, name DESC LIMIT 1";
  const { total, used, kept } = await sql.row<Record<"total" | "used" | "kept", number>>(
    `sum(size) AS total, sum(size) FILTER (WHERE name <= (${current})) AS used,
    greatest(pg_size_bytes(current_setting('wal_keep_size')), 2 * max(size)) AS kept FROM pg_ls_waldir()`,
    signal,
  );
  const { free, reserve } = await logDisk(server);
  return { free: free + total - used, used, reserve, kept };
}
