/** What clients would miss at a standby: the primary's logins, which the setup offers to add, and its settings. */
import { DatabaseError } from "../../error.js";
import type { Needs, Task } from "../../setup/product.js";
import { accessOf, configuredAccess } from "../drift.js";
import { partiesOf } from "../logins.js";
import { fetchProfile } from "../profile.js";
import type { Server } from "../server.js";
import { quoted, type Settings } from "../settings.js";
import { admitClients } from "./hba.js";

/** `options`: those that find the standby's configuration. Rejects if the two cannot be compared. */
export async function clientNeeds(
  server: Server,
  serving: Task["serving"],
  options: readonly string[],
): Promise<Required<Pick<Needs, "logins" | "notes">>> {
  const theirs = await fetchProfile(server, server.address(serving));
  if (theirs?.access === undefined) throw new DatabaseError(`site ${serving} has not described its own yet`);
  // A copy of that line could keep this server from starting.
  if (theirs.isInvalid) throw new DatabaseError(`pg_hba.conf has an invalid line at site ${serving}`);
  const { files, access } = await configuredAccess(server, options, theirs);
  const { lines, left } = await admitClients(files, accessOf(theirs), access, await partiesOf(server));
  const notes = left.map(
    ({ text, why }) =>
      `warning: only site ${serving} admits \`${text}\`${why === undefined ? "" : ` (${why})`}. That needs more than can be copied, such as a password or a certificate: set it up here yourself`,
  );
  const settings = await otherSettings(server, options, theirs.written ?? {});
  if (settings.length > 0)
    notes.push(
      `These settings of site ${serving} have other values here, and are not copied, because they may depend on the host:`,
      ...settings.map((line) => `  ${line}`),
    );
  return { logins: lines, notes };
}

async function otherSettings(
  server: Server,
  options: readonly string[],
  theirs: Settings,
): Promise<string[]> {
  const lines: string[] = [];
  for (const [name, value] of Object.entries(theirs)) {
    // The server converts both values to one unit. It may not know an extension's setting, or a locale.
    const read = (...more: string[]): Promise<string | null> =>
      server.configured(name, [...options, ...more]).catch(() => null);
    const ours = await read();
    if (ours === null || (ours !== value && ours !== (await read("-c", `${name}=${value}`))))
      lines.push(`${name} = ${/^\w+$/.test(value) ? value : quoted(value)}`);
  }
  return lines;
}
