/** What the transactions that a rejoin sets aside have changed, by table. */
import { shortened } from "../../core/base/shortened.js";
import { oneLine } from "../../io/log/printable.js";

const TABLES_MAX = 5;
const NAME_MAX = 60;

export type ChangedRows = readonly (readonly [rows: number, table: string])[];

/** Reads lines of a count, a space and a name. */
export function parseCounts(text: string): ChangedRows {
  return [...text.matchAll(/^(\d+) (.+)$/gm)].map(([, rows, table = ""]) => [Number(rows), table]);
}

/** "12 rows in blog.wp_options, 3 rows in blog.wp_comments", for `Diverged`. Empty if no row is known. */
export function tablesOf(changed: ChangedRows): { readonly tables?: string } {
  const parts = changed
    .toSorted(([one], [other]) => other - one)
    .map(([rows, table]) => `${rows} ${rows === 1 ? "row" : "rows"} in ${oneLine(table, NAME_MAX)}`);
  return parts.length === 0 ? {} : { tables: shortened(parts, TABLES_MAX) };
}
