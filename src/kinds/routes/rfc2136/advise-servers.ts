/**
 * Advice on the name servers of `rfc2136` routes, so that their secondaries follow a move at once. The advice depends
 * on the server software, which is identified by a `version.bind` query.
 */
import type { ClusterConfig } from "../../../core/model/config.js";
import { DnsError } from "../../../io/dns/error.js";
import { CLASS } from "../../../io/dns/rdata.js";
import { type QueryAnswer, type QueryType, queryDns } from "../../../io/dns-client/query.js";
import type { Advice } from "../../../schema/advice-codes.js";

/** Unit: ms. */
const ASK_MS = 1000;

/** Asks the servers of all `rfc2136` routes; one that does not answer gets no warning. */
export async function adviseNameServers(config: ClusterConfig): Promise<Advice[]> {
  return (await Promise.all([adviseSecondaries(config), adviseWriters(config)])).flat();
}

/** PowerDNS checks the prerequisites of an update under a lock of its process, not of its database. */
async function adviseWriters({ groups }: ClusterConfig): Promise<Advice[]> {
  const found = groups.flatMap(({ id, route }) =>
    route.map(async (one, at): Promise<Advice[]> => {
      if (one.kind !== "rfc2136" || one.servers.length < 2) return [];
      const versions = await Promise.all(one.servers.map(versionOf));
      if (versions.filter((version) => /powerdns/i.test(version)).length < 2) return [];
      return [
        {
          code: "several_writers",
          path: ["groups", id, "route", at, "rfc2136", "server"],
          message: "names several PowerDNS servers: if they share a database, an outdated update can win",
          remedy: "Name only one of them.",
        },
      ];
    }),
  );
  return (await Promise.all(found)).flat();
}

/** One warning per server that notifies its secondaries late by default; its actual settings are not visible here. */
async function adviseSecondaries({ groups }: ClusterConfig): Promise<Advice[]> {
  const groupCounts = new Map<string, number>();
  const places = new Map<string, { zone: string; server: string; path: Advice["path"] }>();
  for (const { id, route } of groups) {
    for (const [at, one] of route.entries()) {
      if (one.kind !== "rfc2136") continue;
      groupCounts.set(one.zone, (groupCounts.get(one.zone) ?? 0) + 1);
      const path = ["groups", id, "route", at, "rfc2136", "server"];
      for (const server of one.servers)
        if (!places.has(`${one.zone} ${server}`))
          places.set(`${one.zone} ${server}`, { zone: one.zone, server, path });
    }
  }
  const found = await Promise.all(
    [...places.values()].map(async ({ zone, server, path }): Promise<Advice[]> => {
      const [names, version] = await Promise.all([ask(server, zone, "NS", CLASS.IN), versionOf(server)]);
      // With a single name server, no secondary is ever queried.
      if ((names?.answers.length ?? 0) < 2) return [];
      const lateness = latenessOf(version, zone, (groupCounts.get(zone) ?? 0) > 1);
      return lateness === null ? [] : [{ code: "secondaries_late", path, ...lateness }];
    }),
  );
  return found.flat();
}

function latenessOf(
  version: string,
  zone: string,
  isShared: boolean,
): Pick<Advice, "message" | "remedy"> | null {
  if (/powerdns/i.test(version)) {
    return {
      message: `is PowerDNS: secondaries of ${zone} follow up to a minute late unless NOTIFY-DNSUPDATE is set`,
      remedy: `Run once on that server: pdnsutil set-meta ${zone} NOTIFY-DNSUPDATE 1`,
    };
  }
  if (isShared && /^"?9\.\d+\.\d+/.test(version)) {
    return {
      message: `is BIND: when several groups move names in ${zone} within 5 s, its secondaries follow 5 s late unless notify-delay is set`,
      remedy: "Write `notify-delay 0;` in its options.",
    };
  }
  return null;
}

async function versionOf(server: string): Promise<string> {
  return (await ask(server, "version.bind", "TXT", CLASS.CH))?.answers[0]?.value ?? "";
}

/** Null if the server does not answer; it then gets no advice. */
async function ask(
  server: string,
  name: string,
  type: QueryType,
  recordClass: number,
): Promise<QueryAnswer | null> {
  try {
    return await queryDns(server, name, type, { timeoutMs: ASK_MS, class: recordClass });
  } catch (error) {
    if (error instanceof DnsError) return null;
    throw error;
  }
}
