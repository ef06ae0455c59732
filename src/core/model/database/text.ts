/** Amounts of data, and of its loss, in words. */
import { type Behind, type DataLoss, type Diverged, type Impostor, mayHaveLost } from "./data.js";

/** Each unit is 1,024 times the one before, as in the settings of databases. */
export const BYTE_UNITS = ["B", "kB", "MB", "GB", "TB"] as const;

export function formatBytes(bytes: number): string {
  const power = Math.max(
    0,
    BYTE_UNITS.findLastIndex((_, at) => bytes >= 1024 ** at),
  );
  return `${Math.round((10 * bytes) / 1024 ** power) / 10} ${BYTE_UNITS[power]}`;
}

const UNLESS = "unless a session turned synchronous commit off";
const BASES: Readonly<Record<string, string>> = {
  drained: ": the old primary was drained",
  synced: `, ${UNLESS}: commits waited for the new site`,
};

export function describeLoss(loss: DataLoss): string {
  const { basis, setAside } = loss;
  if (setAside === undefined) return describeEstimate(loss);
  if (setAside.transactions === 0)
    return "the old primary has rejoined, and had no write that the new one lacks";
  const found = `the old primary had ${formatTransactions(setAside)} that the new one lacks`;
  if (basis === "synced" && setAside.transactions !== null)
    return `${found}, probably never acknowledged, ${UNLESS}`;
  // The estimate stands, because the old primary may itself have lost the end of its log.
  return `${found}, possibly acknowledged${mayHaveLost(loss) ? `; ${describeEstimate(loss)}` : ""}`;
}

function describeEstimate({ behindBytes, unseenMs, basis }: DataLoss): string {
  if (behindBytes === 0 && unseenMs === 0) return `no acknowledged write was lost${BASES[basis ?? ""] ?? ""}`;
  if (behindBytes === null || unseenMs === null) return "an unknown amount of data may be lost";
  return `data may be lost: the last known lag was ${formatBytes(behindBytes)}, and up to ${Math.ceil(unseenMs / 100) / 10} s of later writes were not seen`;
}

/** A clause on the loss, to append to a sentence about a switch; empty if no data has moved. */
export function lossClause({ loss }: { readonly loss?: DataLoss }): string {
  return loss === undefined ? "" : `; ${describeLoss(loss)}`;
}

export function formatTransactions({ transactions }: Pick<Diverged, "transactions">): string {
  return `${transactions ?? "uncounted"} transaction${transactions === 1 ? "" : "s"}`;
}

/** A clause to follow the transactions; empty if their tables are not known. */
function byTable({ tables }: Diverged): string {
  return tables === undefined ? "" : ` that changed ${tables}`;
}

export function describeDiverged(diverged: Diverged): string {
  return `${formatTransactions(diverged)}${byTable(diverged)} (kept in ${diverged.keptIn})`;
}

/** What an operator can do about the writes that a rejoin is waiting for. */
export function describeChoices(group: string, site: string): string {
  return `to keep them, copy them to the primary or go back to this site (see \`pointsman codes rejoin_waits\`); to continue without them, run \`pointsman rejoin ${group} --site ${site} --discard\``;
}

/** Why a rejoin is waiting, and the ways out. The path comes last, because a long text is cut. */
export function describeWaiting({ transactions, keptIn }: Diverged, group: string, site: string): string {
  const what = transactions === null ? "writes that cannot be counted" : `${transactions} transactions`;
  return `only this site has ${what}, possibly acknowledged: ${describeChoices(group, site)} (they are in ${keptIn})`;
}

export function describeNoSync(why: string): string {
  return `\`loss: none\` is refused for this database: write an amount, such as \`loss: 16MB\` (${why})`;
}

/** The command that moves a group to a site whose data is not fit. */
export function forceCommand(group: string, site: string): string {
  return `\`pointsman switchover ${group} --to ${site} --despite-checks\``;
}

/** Why the source at `site` stays read-only, with the ways out. */
export function describeBehind(
  { why, isUnproven, newer }: Omit<Behind, "branches">,
  group: string,
  site: string,
): string {
  const usual = isUnproven ? "Bring that database back" : "Fail over or put the newer data back";
  const keep = newer === undefined ? usual : `Keep them with ${forceCommand(group, newer)}`;
  const cause = newer === undefined ? `${isUnproven ? "may have" : "has"} gone back in time, and ` : "";
  return `its database ${cause}stays read-only: ${why}. ${keep}, or serve this one as it is with \`pointsman rejoin ${group} --site ${site} --accept-restore\``;
}

export function describeImpostor({ site, address }: Impostor): string {
  return `the server at ${address} replicates under the name of site ${site}'s standby, so its confirmations do not count: give it a name, login or slot of its own, or stop it`;
}
