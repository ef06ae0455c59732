/** Counts by table the rows that a kept log has changed. The log has only numbers, which the running server names. */
import { type ChangedRows, parseCounts } from "../changed-rows.js";
import type { Surplus } from "./compare.js";
import type { Server } from "./server.js";
import { formatLsn } from "./wal.js";

/** Prints each relation as TABLESPACE/DATABASE/FILE. Rows of transactions that did not commit are left out. */
const COUNT = `{ tx = $0; sub(/.*tx: */, "", tx); sub(/,.*/, "", tx) }
/^rmgr: Heap2? .*desc: (INSERT|UPDATE|HOT_UPDATE|DELETE|MULTI_INSERT)/ && match($0, /rel [0-9\\/]+/) {
  key = tx " " substr($0, RSTART + 4, RLENGTH - 4)
  rows[key] += match($0, /ntuples: [0-9]+/) ? substr($0, RSTART + 9, RLENGTH - 9) : match($0, /[0-9]+ tuples/) ? substr($0, RSTART, RLENGTH - 7) : 1
}
/^rmgr: Transaction .*desc: COMMIT/ {
  done[tx]
  if (match($0, /subxacts:[ 0-9]+/)) { n = split(substr($0, RSTART + 9, RLENGTH - 9), subs, " "); for (i = 1; i <= n; i++) done[subs[i]] }
}
END { for (key in rows) { split(key, part, " "); if (part[1] in done) sum[part[2]] += rows[key] } for (rel in sum) print sum[rel], rel }`;

/** A summary names only the largest few, and each name costs a query. */
const RELATIONS_MAX = 30;

/** Call it before the log is replaced. Empty if it cannot be listed: a rejoin does not depend on that. */
export async function changedRelations(
  server: Server,
  { files, fork }: Surplus,
  signal: AbortSignal,
): Promise<ChangedRows> {
  const names = files
    .map((file) => file.slice(-24))
    .filter((name) => /^[0-9A-F]{24}$/.test(name))
    .sort();
  const timeline = names.at(-1)?.slice(0, 8) ?? "";
  const own = names.filter((name) => name.startsWith(timeline));
  try {
    const dump = [
      await server.program("pg_waldump"),
      "-p",
      "pg_wal",
      "-s",
      formatLsn(fork),
      own[0] ?? "",
      own.at(-1) ?? "",
    ];
    const script = 'count=$1; shift; LC_ALL=C "$@" 2>/dev/null | awk "$count"';
    return parseCounts(await server.shell("pg_waldump", script, [COUNT, ...dump], { signal }));
  } catch {
    return [];
  }
}

/** Leaves out catalogs and TOAST tables. A table that the server does not know, as after a rewind, keeps its number. */
export async function withNames(
  server: Server,
  relations: ChangedRows,
  signal: AbortSignal,
): Promise<ChangedRows> {
  const ask = async (database: string, sql: string): Promise<string> => {
    const session = server.local({ database });
    return session.run(sql, signal).finally(() => session.end());
  };
  const named: [number, string][] = [];
  for (const [rows, relation] of relations.toSorted(([a], [b]) => b - a).slice(0, RELATIONS_MAX)) {
    const [space, oid, file] = relation.split("/").map(Number);
    // Only shared catalogs belong to no database.
    if (oid === 0) continue;
    const database = await ask("postgres", `SELECT datname FROM pg_database WHERE oid = ${oid}`);
    const table = database && (await ask(database, `SELECT pg_filenode_relation(${space}, ${file})`));
    if (!table.startsWith("pg_")) named.push([rows, `${database || oid}.${table || `(file ${file})`}`]);
  }
  return named;
}
