/** Compares a standby with the primary's profile. */
import type { SiteId } from "../../../core/base/ids.js";
import { type HostFault, LOGIN_MISSING } from "../../../core/model/status/readiness.js";
import { exists } from "../../../io/files.js";
import { oneLine } from "../../../io/log/printable.js";
import type { HostPort } from "../../../io/net/host-port.js";
import { differingSettings, listed, loginFaults } from "../differences.js";
import { type AccessFiles, type AccessLines, readAccessLines } from "./hba-files.js";
import {
  type Access,
  clientMaps,
  clientRules,
  type Parties,
  partiesOf,
  type Refusal,
  refusedMaps,
  refusedRules,
} from "./logins.js";
import { fetchProfile, type Profile, readProfile } from "./profile.js";
import type { Server } from "./server.js";

interface Primary {
  readonly site: SiteId;
  readonly profile: Profile;
}

/** The findings of a running server. `isStandby`: compare it with the other sites' primary. */
export async function differences(
  server: Server,
  isStandby: boolean,
  signal: AbortSignal,
): Promise<HostFault[]> {
  try {
    const ours = await readProfile(server);
    const primary = isStandby ? await findPrimary(server, signal) : null;
    return primary === null ? [] : compare(server, ours, primary, await partiesOf(server));
  } catch (error) {
    return [notCompared(error as Error)];
  }
}

/** The logins that a stopped server would refuse, as far as it has a configuration that no copy will bring. */
export async function differencesWhileStopped(server: Server, signal: AbortSignal): Promise<HostFault[]> {
  // Patroni writes the files when it starts the server.
  if (server.isUnderPatroni) return [];
  try {
    const words = await server.serverArguments();
    const isElsewhere = words.some((word) => /^-D$|config.file=/.test(word));
    if (!isElsewhere && !(await exists(server.path("postgresql.conf")))) return [];
    const primary = await findPrimary(server, signal);
    if (primary?.profile.access === undefined) return [];
    const { profile, site } = primary;
    const { access } = await configuredAccess(server, ["-D", server.path(), ...words], profile);
    return refusalFaults(server, refusals(accessOf(profile), access, await partiesOf(server)), site);
  } catch (error) {
    return [notCompared(error as Error)];
  }
}

/** The access that a server with these options would give as a copy of `theirs`. */
export async function configuredAccess(
  server: Server,
  options: readonly string[],
  theirs: Profile,
): Promise<{ files: AccessFiles; access: Access }> {
  const value = (name: string): Promise<string> => server.configured(name, options);
  const files = { hba: await value("hba_file"), ident: await value("ident_file") };
  // If only ALTER SYSTEM has turned it on at the primary, the copy brings that setting.
  const hasTls = theirs.written?.["ssl"] === undefined || (await value("ssl")) === "on";
  return { files, access: { ...(await readAccessLines(server, files)), hasTls } };
}

export function accessOf(profile: Profile, { rules, maps }: AccessLines = profile.access ?? profile): Access {
  return { rules, maps, hasTls: profile.settings["ssl"] === "on" };
}

/** Null: no other site has a running primary with a profile. */
async function findPrimary(server: Server, signal: AbortSignal): Promise<Primary | null> {
  const ask = (address: HostPort): Promise<Profile | null> =>
    // The second try is for a server that was just starting.
    fetchProfile(server, address).catch(async () =>
      (await server.isListening(address, signal)) ? fetchProfile(server, address) : null,
    );
  const answers = await Promise.allSettled(
    server.others.flatMap((site) =>
      server.membersAt(site).map(async (address) => {
        const profile = await ask(address);
        return profile && { site, profile };
      }),
    ),
  );
  for (const answer of answers)
    if (answer.status === "fulfilled" && answer.value !== null) return answer.value;
  // Without a profile, any server that could not be read may be the primary.
  for (const answer of answers) if (answer.status === "rejected") throw answer.reason;
  return null;
}

function caution(message: string): HostFault {
  return { code: "database_caution", message, blocks: false };
}

function notCompared({ message }: Error): HostFault {
  return caution(`pg_hba.conf and the settings could not be compared between the sites: ${message}`);
}

function refusals(theirs: Access, ours: Access, parties: Parties): Refusal[] {
  return [...refusedRules(theirs, ours, parties), ...refusedMaps(theirs, ours, parties)];
}

function refusalFaults(server: Server, refused: readonly Refusal[], site: SiteId): HostFault[] {
  const files = server.isUnderPatroni ? "Patroni's pg_hba or pg_ident" : "pg_hba.conf or pg_ident.conf";
  const missing = refused.map(({ text, why }) => ({ name: oneLine(text), ...(why && { why }) }));
  return loginFaults(missing, server.place.intended ?? [], site, `admit it in ${files} here, and reload`);
}

function compare(
  server: Server,
  ours: Profile,
  { site, profile: theirs }: Primary,
  parties: Parties,
): HostFault[] {
  // An older agent's profile has only the lines of the views, which spell some rules differently.
  const [there, here] = [
    accessOf(theirs),
    theirs.access === undefined ? accessOf(ours, ours) : accessOf(ours),
  ];
  const refused = refusals(there, here, parties);
  const faults = refusalFaults(server, refused, site);
  if (ours.isInvalid) {
    const message = `pg_hba.conf has an invalid line, so this server cannot load it, and may refuse what site ${site} admits: correct the line that \`pg_hba_file_rules\` names, and reload`;
    faults.push({ code: LOGIN_MISSING, message, blocks: false });
  }
  const linesOf = (access: Access): { text: string; key: string }[] => [
    ...clientRules(access, parties.user),
    ...clientMaps(access, parties.user),
  ];
  const onlyIn = (one: Access, other: Access): string[] => {
    const known = new Set(linesOf(other).map(({ key }) => key));
    return linesOf(one).flatMap(({ text, key }) => (known.has(key) ? [] : text));
  };
  const access = [
    ...(theirs.isInvalid ? [`pg_hba.conf has an invalid line at ${site}`] : []),
    ...onlyIn(there, here)
      .filter((text) => !refused.some((one) => one.text === text))
      .map((text) => `\`${text}\` is only at ${site}`),
    ...onlyIn(here, there).map((text) => `\`${text}\` is only here`),
  ];
  if (
    access.length + refused.length === 0 &&
    here.hasTls === there.hasTls &&
    refusedRules(here, there, parties).length > 0
  )
    access.push(`the lines have another order at ${site}`);
  if (access.length > 0)
    faults.push(
      caution(
        `a move may change who can log in (${listed(access)}): give both servers the same pg_hba.conf and pg_ident.conf, and reload`,
      ),
    );
  const settings = differingSettings(Object.keys(ours.settings), ours.settings, theirs.settings, site);
  if (settings.length > 0)
    faults.push(
      caution(
        `a move would change what clients get (${listed(settings)}): give both servers the same settings and packages`,
      ),
    );
  return faults;
}
