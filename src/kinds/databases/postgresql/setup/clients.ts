/** What clients would miss at a standby: the primary's logins, which the setup offers to add, and its settings. */

import { listed } from "../../differences.js";
import { DatabaseError } from "../../error.js";
import { virtualAddresses } from "../../listening.js";
import { type Needs, SetupError, type Task } from "../../setup/product.js";
import { accessOf, configuredAccess } from "../drift.js";
import { partiesOf, refusedRules } from "../logins.js";
import { fetchProfile } from "../profile.js";
import type { Server } from "../server.js";
import { quoted, type Settings } from "../settings.js";
import { admitClients, outsideRules } from "./hba.js";

/**
 * `options`: those that find the standby's configuration. `isEmpty`: it has yet to get the data. Rejects if the two
 * cannot be compared, and with `SetupError` if an empty standby would admit more than the primary.
 */
export async function clientNeeds(
  server: Server,
  serving: Task["serving"],
  options: readonly string[],
  isEmpty: boolean,
): Promise<Required<Pick<Needs, "logins" | "notes">>> {
  const theirs = await fetchProfile(server, server.address(serving));
  if (theirs?.access === undefined) throw new DatabaseError(`site ${serving} has not described its own yet`);
  // A copy of that line could keep this server from starting.
  if (theirs.isInvalid) throw new DatabaseError(`pg_hba.conf has an invalid line at site ${serving}`);
  const { files, access } = await configuredAccess(server, options, theirs);
  const parties = await partiesOf(server);
  const onlyHere = isEmpty ? refusedRules(access, accessOf(theirs), parties).map(({ text }) => text) : [];
  const wider = outsideRules(onlyHere, [...parties.hosts, ...virtualAddresses(server.place)]);
  if (wider.length > 0)
    throw new SetupError(
      `this standby would admit clients that site ${serving} refuses: remove ${listed(wider.map(({ text }) => `\`${text}\``))} from ${files.hba}`,
    );
  const { lines, left } = await admitClients(files, accessOf(theirs), access, parties);
  const notes = left.map(
    ({ text, why }) =>
      `warning: only site ${serving} admits \`${text}\`${why === undefined ? "" : ` (${why})`}. That needs more than can be copied, such as a password or a certificate: set it up here yourself`,
  );
  const { differing, unknown } = await compareSettings(server, options, theirs.written ?? {});
  if (differing.length > 0)
    notes.push(
      `These settings of site ${serving} have other values here, and are not copied, because they may depend on the host:`,
      ...differing,
    );
  if (unknown.length > 0)
    notes.push(
      `warning: these settings of site ${serving} could not be compared, because this server does not know them, or refuses their values:`,
      ...unknown,
    );
  return { logins: lines, notes };
}

/** The lines of `theirs` that have another value here, and those that this server cannot evaluate. */
async function compareSettings(
  server: Server,
  options: readonly string[],
  theirs: Settings,
): Promise<Record<"differing" | "unknown", string[]>> {
  const [differing, unknown]: [string[], string[]] = [[], []];
  for (const [name, value] of Object.entries(theirs)) {
    // The server converts both values to one unit. It may not know an extension's setting, or a locale.
    const read = (...more: string[]): Promise<string | null> =>
      server.configured(name, [...options, ...more]).catch(() => null);
    const ours = await read();
    const wanted = ours === null || ours === value ? ours : await read("-c", `${name}=${value}`);
    const line = `  ${name} = ${/^\w+$/.test(value) ? value : quoted(value)}`;
    if (wanted === null) unknown.push(line);
    else if (wanted !== ours) differing.push(line);
  }
  return { differing, unknown };
}
