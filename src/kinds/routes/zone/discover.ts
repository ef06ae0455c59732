/**
 * Who serves a zone: the name servers that have to agree after a move, and their addresses.
 *
 * The list comes from the zone's own NS records, asked at its primary, or at resolvers where nobody here knows a server
 * of the zone. What one source says is not followed when it cannot be true; then the next is asked.
 */

import { DnsError } from "../../../io/dns/error.js";
import { canonicalName } from "../../../io/dns/name.js";
import { endpoint, parseEndpoint } from "../../../io/dns-client/endpoint.js";
import type { QueryAnswer, QueryType } from "../../../io/dns-client/query.js";
import { hasRoute } from "../../../io/dns-client/udp.js";
import { ZONE_SERVERS_MAX } from "../../../io/limits/dns.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import type { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { askOnce, QUERY_TIMEOUT_MS, type ZoneQueries } from "./ask.js";

/** Between two questions to one server. Unit: ms. */
export const DEFAULT_INTERVAL_MS = 250;

/** Where the name servers of a zone are looked for. */
export interface ZoneServersRequest {
  readonly zone: string;
  /** "host:port" of the primary server(s), in order: asked for the zone's NS records. */
  readonly servers: readonly string[];
  /**
   * "host:port" of resolvers that are asked last for the addresses of name servers, and for the NS records where
   * `servers` is empty.
   */
  readonly finders?: readonly string[];
  /** "host:port" of the authoritative servers; empty: `servers` and all that the zone's NS records name. */
  readonly authoritative: readonly string[];
  /** "host:port" of resolvers that must follow too. */
  readonly resolvers: readonly string[];
  /** Only resolvers answer for the zone, and its provider has confirmed the change. */
  readonly isPrivate?: boolean;
  /** Pause between two questions to one server. Default 250. */
  readonly intervalMs?: number;
  /** Port of the servers that NS records name. Default 53. */
  readonly nameServerPort?: number;
}

/** Queries a server that may know the address of a name. */
type Asker = (name: string, type: QueryType) => Promise<readonly (QueryAnswer | DnsError)[]>;

/** Addresses by name, as included in an answer. */
function glueOf(answers: readonly QueryAnswer[]): ReadonlyMap<string, string[]> {
  const glue = new Map<string, string[]>();
  for (const { name, type, value } of answers.flatMap((one) => [...one.additionals, ...one.answers])) {
    if (type !== "A" && type !== "AAAA") continue;
    const owner = name.toLowerCase();
    const addresses = glue.get(owner) ?? [];
    glue.set(owner, addresses);
    if (!addresses.includes(value)) addresses.push(value);
  }
  return glue;
}

/** The result of looking up a name server's address. */
interface Lookup {
  readonly addresses: readonly string[];
  /** Nobody who could have known it gave an answer. */
  readonly isSilent: boolean;
}

/** Addresses of a name server's name, from the first asker that knows any. */
async function addressesOf(name: string, askers: readonly Asker[]): Promise<Lookup> {
  let isSilent = true;
  for (const ask of askers) {
    const answers = (await Promise.all([ask(name, "A"), ask(name, "AAAA")])).flat();
    const found = answers.flatMap((answer) => (answer instanceof DnsError ? [] : answer.answers));
    const addresses = found.filter(({ type }) => type === "A" || type === "AAAA").map(({ value }) => value);
    if (addresses.length > 0) return { addresses: [...new Set(addresses)], isSilent: false };
    // A server that refuses queries for other zones gives no information.
    if (answers.some((answer) => !(answer instanceof DnsError) && answer.rcode !== "REFUSED"))
      isSilent = false;
  }
  return { addresses: [], isSilent };
}

/** The addresses that this host has a route to, if any. */
async function preferRoutable(addresses: readonly string[]): Promise<readonly string[]> {
  const isRoutable = await mapInBatches(addresses, hasRoute);
  const routable = addresses.filter((_, at) => isRoutable[at]);
  return routable.length > 0 ? routable : addresses;
}

/** Servers to ask, and those that cannot be asked. */
export interface ZoneServers {
  readonly servers: readonly string[];
  readonly lost: readonly LostServer[];
}

/** A name server that should be asked and cannot be. */
export interface LostServer {
  /** "host:port", or the NS name where no address was found. */
  readonly server: string;
  readonly why: string;
  /** Nobody gave an answer that could have told more. */
  readonly isSilent: boolean;
}

/** The servers that the NS records in those answers name, or why they are of no use. */
async function serversIn(
  answers: readonly QueryAnswer[],
  request: ZoneServersRequest,
  askers: readonly Asker[],
): Promise<ZoneServers | string> {
  const own = answers.flatMap((answer) => answer.answers).filter((record) => record.type === "NS");
  const names = [...new Set(own.map((record) => record.value))];
  if (names.length === 0) return `it has no NS records of ${request.zone} (${answers[0]?.rcode})`;
  const tooMany = (count: number): string =>
    `its NS records of ${request.zone} name ${count} servers, more than the ${ZONE_SERVERS_MAX} that can be asked: list the servers to check in \`verify.servers\``;
  if (names.length > ZONE_SERVERS_MAX) return tooMany(names.length);
  const glue = glueOf(answers);
  const found = await mapInBatches(names, async (name) => {
    const addresses = glue.get(canonicalName(name));
    return {
      name,
      ...(addresses === undefined ? await addressesOf(name, askers) : { addresses, isSilent: false }),
    };
  });
  const count = new Set(found.flatMap(({ addresses }) => addresses)).size;
  if (count > ZONE_SERVERS_MAX) return tooMany(count);
  // A host without IPv6 need not reach a server's IPv6 address: its other address is enough.
  const routable = await mapInBatches(found, ({ addresses }) => preferRoutable(addresses));
  const why =
    "an NS record names this server, but its address was not found: list the servers to check in `verify.servers`, " +
    "or resolvers that know it in `verify.resolvers`";
  return {
    servers: routable.flat().map((address) => endpoint(address, request.nameServerPort ?? 53).text),
    lost: found
      .filter(({ addresses }) => addresses.length === 0)
      .map(({ name, isSilent }) => ({ server: name, why, isSilent })),
  };
}

/** Who is authoritative: the listed servers, or the primary and all that the zone's NS records name. */
export async function discover(
  request: ZoneServersRequest,
  questions: ZoneQueries,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<ZoneServers> {
  if (request.isPrivate === true) return { servers: [], lost: [] };
  if (request.authoritative.length > 0) return { servers: [...request.authoritative], lost: [] };
  const { zone, resolvers, finders = [] } = request;
  const servers = request.servers.map((server) => parseEndpoint(server).text);
  const toServer =
    (server: string): Asker =>
    (name, type) =>
      questions.ask(server, name, type);
  const toResolver =
    (server: string): Asker =>
    async (name, type) => [await askOnce(server, name, type, { recursion: true, deadline, signal })];
  // The primary's own data takes precedence over other answers for the same name.
  const askers = [...servers.map(toServer), ...[...new Set([...resolvers, ...finders])].map(toResolver)];
  const sources = servers.length > 0 ? servers : finders;
  const askSource = servers.length > 0 ? toServer : toResolver;
  // Without the list nobody can say that all agree, so the list is asked for until it comes.
  const reasons = new Map<string, string>();
  for (;;) {
    for (const source of sources) {
      const { leftMs } = deadline;
      const responses = await askSource(source)(zone, "NS");
      const answers = responses.flatMap((answer) => (answer instanceof DnsError ? [] : [answer]));
      const [failure] = responses.flatMap((answer) => (answer instanceof DnsError ? [answer.message] : []));
      const found =
        answers.length === 0 ? (failure ?? "it gave no answer") : await serversIn(answers, request, askers);
      if (typeof found !== "string")
        return { servers: [...new Set([...servers, ...found.servers])], lost: found.lost };
      // The last query is cut short by the deadline; the previous reason is more informative.
      if (leftMs >= QUERY_TIMEOUT_MS || !reasons.has(source)) reasons.set(source, found);
    }
    if (signal.aborted || deadline.leftMs === 0) {
      const why = (server: string): string => reasons.get(server) ?? "was not asked";
      return { servers: [], lost: sources.map((server) => ({ server, why: why(server), isSilent: false })) };
    }
    await pause(Math.min(request.intervalMs ?? DEFAULT_INTERVAL_MS, deadline.leftMs), signal);
  }
}
