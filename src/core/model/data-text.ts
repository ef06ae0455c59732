/** Amounts of data, and of its loss, in words. */
import type { DataLoss, Diverged } from "./data.js";

/** Each is 1,024 of the one before, as in the settings of databases. */
export const BYTE_UNITS = ["B", "kB", "MB", "GB", "TB"] as const;

export function formatBytes(bytes: number): string {
  const power = Math.max(
    0,
    BYTE_UNITS.findLastIndex((_, at) => bytes >= 1024 ** at),
  );
  return `${Math.round((10 * bytes) / 1024 ** power) / 10} ${BYTE_UNITS[power]}`;
}

/** The history stores this text, so it is state: do not reword it. */
export function describeLoss({ behindBytes, unseenMs }: DataLoss): string {
  if (behindBytes === 0 && unseenMs === 0) return "no acknowledged write was lost";
  if (behindBytes === null || unseenMs === null) return "an unknown amount of data may be lost";
  return `data may be lost: the last known lag was ${formatBytes(behindBytes)}, and up to ${Math.ceil(unseenMs / 100) / 10} s of later writes were not seen`;
}

/** To append to a sentence about a switch; empty if no data has moved. */
export function lossClause({ loss }: { readonly loss?: DataLoss }): string {
  return loss === undefined ? "" : `; ${describeLoss(loss)}`;
}

export function describeDiverged({ transactions, keptIn }: Diverged): string {
  return `${transactions ?? "uncounted"} transaction${transactions === 1 ? "" : "s"} (kept in ${keptIn})`;
}

/** Why a rejoin is waiting, with the command that lets it continue. */
export function describeWaiting({ transactions, keptIn }: Diverged, group: string, site: string): string {
  const what = transactions === null ? "data that cannot be counted" : `${transactions} transactions`;
  return `only this site has ${what}; to continue without them, run \`pointsman rejoin ${group} --site ${site} --discard\` (they are kept in ${keptIn})`;
}

export function describeNoSync(why: string): string {
  return `\`loss: none\` is refused for this database: write an amount, such as \`loss: 16MB\` (${why})`;
}
