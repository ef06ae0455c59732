/** Counts by table the rows that some transactions of the binary log have changed. */
import { type ChangedRows, parseCounts } from "../changed-rows.js";
import type { Surplus } from "./dialect.js";
import type { Server } from "./server.js";

const COUNT = `/^### (INSERT|UPDATE|DELETE) / { table = substr($0, index($0, "\`")); gsub(/\`/, "", table); rows[table]++ }
END { for (table in rows) print rows[table], table }`;

/** Empty if the log cannot be listed, as without the server's tool for that. A rejoin does not depend on it. */
export async function changedRows(
  server: Server,
  { ranges, files }: Surplus,
  signal: AbortSignal,
): Promise<ChangedRows> {
  const [name = "", ...options] = server.dialect.lister(ranges).split(" ");
  try {
    const list = [
      await server.program(name),
      "--no-defaults",
      "--base64-output=decode-rows",
      ...options,
      ...files,
    ];
    const script = `count=$1; shift; { "$@" || kill $$; } | LC_ALL=C awk "$count"`;
    return parseCounts(await server.shell(name, script, [COUNT, ...list], { signal }));
  } catch {
    return [];
  }
}
