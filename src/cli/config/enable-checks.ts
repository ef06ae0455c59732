/** What `enable` checks before a group that only observed may fail over: one refusal, and several risks. */
import { singleProbes } from "../../config/single-probes.js";
import type { GroupReport } from "../../core/model/admin.js";
import { agentHookMs } from "../../core/model/agents/lease.js";
import { type ClusterConfig, type GroupConfig, isRequiredOfPrimary } from "../../core/model/config.js";
import { ADDRESS_IS_SOURCE } from "../../core/model/status/readiness.js";
import { matchesGlob } from "../../core/model/status/status-filter.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { listed } from "../../text/words.js";
import { answering } from "../check/round-trip.js";
import { productName, recognizeDatabase, USUAL_PORTS } from "../database/recognize.js";
import { CliError, EXIT } from "../exit-codes.js";

const WITNESSES_MIN = 3;

/**
 * One sentence with its remedy for each risk that the operator has to accept. Throws `CliError` for a database that
 * nothing would promote.
 */
export async function risksOf(
  { witnesses, notify = [] }: ClusterConfig,
  groups: readonly GroupConfig[],
  reports: readonly GroupReport[],
): Promise<string[]> {
  const observed = groups.filter(({ mode }) => mode === "observe");
  const risks: string[] = [];
  if (observed.length > 0 && witnesses.length < WITNESSES_MIN)
    risks.push(
      `with ${witnesses.length === 1 ? "one witness" : "two witnesses"}, nothing fails over if one is lost: make it three with \`pointsman invite witness\``,
    );
  for (const group of observed) {
    const { id } = group;
    if (!notify.some((one) => one.groups.length === 0 || one.groups.some((glob) => matchesGlob(glob, id))))
      risks.push(
        `nobody is told if ${id} fails over, or cannot: add a receiver with \`pointsman notify add\``,
      );
    const { cautions = [] } = reports.find((one) => one.group.id === id)?.readiness ?? {};
    risks.push(...cautions.flatMap(({ code, message }) => (code === ADDRESS_IS_SOURCE ? message : [])));
    const servers = unpromotedServers(group);
    const database = await databaseAmong(servers);
    const remedy =
      "let agents manage it with `data` (docs/guides/databases.md), or give the group a `promote` hook";
    const addresses = servers.map(formatHostPort);
    if (database === null && group.fence.kind !== "none" && (await isOutOfReach(addresses)))
      risks.push(
        `this machine cannot reach ${listed(addresses)} to see whether ${id} is a database, whose standby nothing would promote: if it is, ${remedy}`,
      );
    if (database === null) continue;
    const problem = `${id} checks ${database}, but nothing would promote its standby, so a failover would send clients to a read-only copy`;
    // Whoever wrote that the service stores nothing may have a cache, or a proxy that speaks a database's protocol.
    if (group.fence.kind === "none") risks.push(`${problem}: unless it stores nothing, ${remedy}`);
    else throw new CliError(EXIT.refused, "not_eligible", `${problem}. It keeps observing: ${remedy}`);
  }
  return risks;
}

/** The checked servers that nothing promotes. A server that every site checks is not one that moves. */
function unpromotedServers(group: GroupConfig): HostPort[] {
  if (group.data !== undefined || group.promote !== null || agentHookMs(group, "promote") !== null) return [];
  // A check with a URL speaks HTTP, so only those with a bare port can be a database's.
  const bySite = group.sites.map(({ targets }) =>
    targets
      .filter(isRequiredOfPrimary)
      .flatMap(({ probe }) => singleProbes(probe))
      .flatMap(({ probe }) => ("port" in probe ? probe : [])),
  );
  const isShared = (server: HostPort): boolean =>
    bySite.every((all) => all.some((one) => formatHostPort(one) === formatHostPort(server)));
  return bySite.flat().filter((server) => !isShared(server));
}

async function isOutOfReach(addresses: readonly string[]): Promise<boolean> {
  return addresses.length > 0 && (await answering(addresses)).length === 0;
}

/** Such as "PostgreSQL at 10.1.0.10:5433". */
async function databaseAmong(servers: readonly HostPort[]): Promise<string | null> {
  for (const server of servers) {
    const address = formatHostPort(server);
    // The command may run where the server cannot be reached.
    if (USUAL_PORTS.includes(server.port)) return `a database at ${address}`;
    const product = await recognizeDatabase(server);
    if (product !== null) return `${productName(product)} at ${address}`;
  }
  return null;
}
