/** What DNS says about a name: its zone, the primary server, and the records there. Only queries are sent. */
import { getServers } from "node:dns";
import { DnsError } from "../../io/dns/error.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { type AnswerRecord, type QueryAnswer, type QueryType, queryDns } from "../../io/dns-client/query.js";
import { refuse } from "./prompt.js";

export interface Zone {
  readonly zone: string;
  /** The server that takes updates: a host, or host:port. */
  readonly server: string;
}

export interface Records {
  /** Sorted addresses, or the target of a CNAME; empty if the name has neither. */
  readonly values: readonly string[];
  /** Unit: s. */
  readonly ttl: number;
}

const TIMEOUT_MS = 3000;
const WITHOUT_UPDATES = /\.awsdns-|\.(cloudflare|googledomains|azure-dns)\.com$/;

/** Asks this machine's resolvers. Like the other functions here, it fails with `refuse`. */
export async function findPrimary(name: string): Promise<Zone> {
  const { zone, primary } = await findSoa(name, getServers());
  if (WITHOUT_UPDATES.test(primary))
    refuse(
      `${primary} serves ${zone}, and takes no signed updates; docs/guides/dns.md covers DNS providers.`,
    );
  for (const type of ["A", "AAAA"] as const) {
    const server = (await ask(getServers(), primary, type)).answers.find((one) => one.type === type)?.value;
    // By address, so that a failover needs no resolver.
    if (server !== undefined) return zoneAt(type === "A" ? server : `[${server}]`, name, zone);
  }
  return refuse(`${primary}, the primary server of ${zone}, has no address.`);
}

/** Makes sure that the server answers, and finds the zone there unless it is `known`. */
export async function zoneAt(server: string, name: string, known?: string): Promise<Zone> {
  const zone = known ?? (await findSoa(name, [server])).zone;
  const { authoritative, rcode } = await ask([server], zone, "SOA");
  // It may answer only those who have the key.
  if (!authoritative && rcode !== "REFUSED") refuse(`${server} is not authoritative for ${zone}.`);
  return { zone, server };
}

export async function readRecords({ server }: Zone, name: string, key: TsigKey | null): Promise<Records> {
  const found: AnswerRecord[] = [];
  for (const type of ["CNAME", "A", "AAAA"] as const) {
    const answer = await ask([server], name, type, key);
    if (!answer.authoritative) refuse(`${server} does not answer for ${name} (${answer.rcode}).`);
    found.push(...ownRecords(answer, name, type));
    if (type === "CNAME" && found.length > 0) break;
  }
  return {
    values: found.map(({ value }) => plain(value)).sort(),
    ttl: Math.max(0, ...found.map(({ ttl }) => ttl)),
  };
}

/** Whether the name's records are only those of a wildcard. Below a name that exists, that wildcard does not apply. */
export async function isFromWildcard(zone: Zone, name: string, key: TsigKey | null): Promise<boolean> {
  if (name === zone.zone) return false;
  const read = async (one: string): Promise<string> => (await readRecords(zone, one, key)).values.join();
  const [own, ...wildcards] = await Promise.all([name, `*.${name}`, name.replace(/^[^.]+/, "*")].map(read));
  return own !== "" && wildcards.every((values) => values === own);
}

/** Goes up label by label: the answer for an alias names the zone of its target. */
async function findSoa(name: string, servers: readonly string[]): Promise<{ zone: string; primary: string }> {
  const labels = name.split(".");
  // A mistyped domain must not lead to the servers of `com`.
  for (let at = 0; at < Math.max(2, labels.length - 1); at++) {
    const zone = labels.slice(at).join(".");
    const [soa] = ownRecords(await ask(servers, zone, "SOA"), zone, "SOA");
    if (soa !== undefined) return { zone, primary: plain(soa.value.replace(/ .*/, "")) };
  }
  return refuse(`No zone for ${name} is known at ${servers.join(", ")}: check the name, or give --zone.`);
}

/** The first answer from any of the servers. */
async function ask(
  servers: readonly string[],
  name: string,
  type: QueryType,
  key: TsigKey | null = null,
): Promise<QueryAnswer> {
  let problem = "this machine has no resolver";
  for (const server of servers) {
    try {
      return await queryDns(server, name, type, { timeoutMs: TIMEOUT_MS, recursion: true, key });
    } catch (error) {
      if (!(error instanceof DnsError)) throw error;
      problem = error.message;
    }
  }
  return refuse(`Cannot look up ${name}: ${problem}.`);
}

function ownRecords({ answers }: QueryAnswer, name: string, type: QueryType): AnswerRecord[] {
  return answers.filter((one) => one.type === type && plain(one.name) === name);
}

function plain(name: string): string {
  return name.toLowerCase().replace(/\.$/, "");
}
