/**
 * Whether the servers that the verify step will ask answer for the zone and follow its changes.
 *
 * All groups of a zone share one SOA query at each server. A group asks for its own epoch record only after
 * a switch, and while the serial numbers differ: they may, for example behind a server that signs the zone.
 */

import type { ZoneRoute } from "../../core/model/route.js";
import type { Fault } from "../../core/model/status/readiness.js";
import { DnsError } from "../../io/dns/error.js";
import { TYPE } from "../../io/dns/rdata.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { type QueryAnswer, recordSet } from "../../io/dns-client/query.js";
import { mapInBatches } from "../../io/map-in-batches.js";
import { Deadline } from "../../io/net/deadline.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import {
  EXCHANGE_MS,
  ONE_ROUND,
  type PreflightContext,
  UNTIL_SERIAL_CHANGES,
} from "../../kinds/routes/preflight-context.js";
import { fingerprint } from "../../kinds/routes/result-cache.js";
import { soaSerialOf } from "../../kinds/routes/rfc2136/preflight.js";
import { askOnce, isSilence, ZoneQueries } from "../../kinds/routes/zone/ask.js";
import { discover, type ZoneServersRequest } from "../../kinds/routes/zone/discover.js";
import { epochRecordName } from "../../kinds/routes/zone/epoch.js";
import type { NameState } from "../../kinds/routes/zone/switch.js";
import { isPrivate, keysOf, serversToQuery } from "../steps/verify-step.js";

/** What one server said of the zone. */
interface Reply {
  readonly server: string;
  readonly role: "name server" | "resolver";
  readonly isSilent: boolean;
  /** The rest of a sentence about the server; null: it answers as it should. */
  readonly problem: string | null;
  readonly serial: number | null;
  /** When the primary was first seen to have changed without it; null: it follows. Unit: ms, monotonic. */
  readonly behindSinceMs: number | null;
}

interface Survey {
  readonly atMs: number;
  readonly primarySerial: number | null;
  readonly replies: readonly Reply[];
}

/** As often as the step asks before it passes over a silent server. */
const ATTEMPTS = 3;
const DISCOVERY_MS = 2000;
const SILENT = "does not answer: repair it, or remove it from the NS records or from `verify`";
const BEHIND =
  "does not follow changes to the zone: check that the primary notifies it and lets it transfer the zone";

/** `routes`: those of the group for one zone. `states`: its names, as one of them has read them. */
export async function checkVerifyServers(
  zone: string,
  routes: readonly ZoneRoute[],
  states: readonly NameState[],
  check: PreflightContext,
): Promise<Fault[]> {
  const { cache, maxAgeMs, group } = check;
  const targets = serversToQuery(zone, routes, { ...check, deadlineMs: 0 });
  if (routes.some(isEmbedded)) {
    const found = [checkEmbedded(zone, targets.authoritative, check), checkResolvers(zone, check)];
    return (await Promise.all(found)).flat();
  }
  const hidden = await Promise.all(routes.map((route) => isPrivate(route, check, check)));
  const request = { ...targets, zone, isPrivate: hidden.includes(true) };
  const keys = await keysOf(routes, check);
  const id = [request, keys.map(({ name, secret }) => [name, fingerprint(secret)])];
  const { atMs, primarySerial, replies } = await cache.recall<Survey>(
    {
      key: ["survey", id],
      lifetime: ONE_ROUND,
      maxAgeMs,
      isFailure: (found) => found.replies.some((one) => one.problem !== null || one.behindSinceMs !== null),
    },
    (last, nowMs) => survey(request, keys, last, nowMs, check.signal),
  );
  const answering = replies.filter(({ role, problem }) => role === "name server" && problem === null);
  const serials = new Set(
    [primarySerial, ...answering.map(({ serial }) => serial)].filter((one) => one !== null),
  );
  const marked = states.find(({ epochData }) => epochData.length === 1);
  const servers = answering.map(({ server }) => server);
  const outdated =
    marked === undefined
      ? []
      : await cache.recall<readonly string[]>(
          {
            key: ["epoch record", id, group.id],
            version: [marked.epochData, servers, serials.size > 1 ? [...serials] : null],
            lifetime: { ...UNTIL_SERIAL_CHANGES, failedMs: ONE_ROUND.okMs },
            maxAgeMs,
            isFailure: (found) => found.length > 0,
          },
          () => findOutdated(servers, marked, keys, check.signal),
        );
  // With several routes, the servers of each have serial numbers of their own.
  const isLate = ({ behindSinceMs }: Reply): boolean =>
    routes.length === 1 && atMs - (behindSinceMs ?? atMs) > group.verify.timeoutMs;
  return faultsOf(zone, replies, (reply) => isLate(reply) || outdated.includes(reply.server));
}

function faultsOf(zone: string, replies: readonly Reply[], isBehind: (reply: Reply) => boolean): Fault[] {
  return replies.flatMap((reply): Fault[] => {
    const { server, role, isSilent } = reply;
    const problem = reply.problem ?? (isBehind(reply) ? BEHIND : null);
    if (problem === null) return [];
    const message = `zone ${zone}: ${role} ${server} ${problem}`;
    const finding = { step: "verify", site: null, code: "dns_not_converged", message } as const;
    if (!replies.some((other) => other.role === role && other.problem === null))
      return [{ ...finding, stops: "this_witness" }];
    return [
      isSilent
        ? { ...finding, stops: "nobody", stopsPlannedMove: true }
        : { ...finding, stops: "any_witness" },
    ];
  });
}

/** The resolvers of an embedded zone. There, even a planned move passes over a silent one. */
async function checkResolvers(zone: string, check: PreflightContext): Promise<Fault[]> {
  const { cache, maxAgeMs, signal, group } = check;
  const { resolvers } = group.verify;
  const replies = await cache.recall<Reply[]>(
    {
      key: ["resolvers", zone, resolvers],
      lifetime: ONE_ROUND,
      maxAgeMs,
      isFailure: (found) => found.some(({ problem }) => problem !== null),
    },
    () => askResolvers(resolvers, zone, Deadline.in(EXCHANGE_MS), signal),
  );
  return faultsOf(zone, replies, () => false).map(({ stopsPlannedMove: _, ...fault }) => fault);
}

function askResolvers(
  resolvers: readonly string[],
  zone: string,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<Reply[]> {
  return mapInBatches(resolvers, (server) =>
    askSoa(server, "resolver", zone, async () => [
      await askOnce(server, zone, "SOA", { recursion: true, deadline, signal }),
    ]),
  );
}

/** One witness that answers is enough for the step, if it outlives the primary's site. */
async function checkEmbedded(
  zone: string,
  servers: readonly string[],
  check: PreflightContext,
): Promise<Fault[]> {
  const { cache, maxAgeMs, signal, config, primary } = check;
  const answers = async (server: string): Promise<void> => {
    const limits = { recursion: false, deadline: Deadline.in(EXCHANGE_MS), signal };
    const reply = await askSoa(server, "name server", zone, async () => [
      await askOnce(server, zone, "SOA", limits),
    ]);
    if (reply.problem !== null) throw new Error(reply.problem);
  };
  const anyAnswers = (asked: readonly string[]): Promise<boolean> =>
    cache
      .recall({ key: ["embedded", zone, asked], lifetime: { ...ONE_ROUND, failedMs: 1000 }, maxAgeMs }, () =>
        Promise.any(asked.map(answers)),
      )
      .then(
        () => true,
        () => false,
      );
  const fault = (stops: Fault["stops"], who: string, asked: readonly string[]): Fault[] => {
    const message = `zone ${zone}: ${who} answers for it at ${asked.join(", ")}: check their \`dns\` addresses and the firewall`;
    return [{ step: "verify", site: null, stops, code: "dns_not_converged", message }];
  };
  const outside = servers.filter(
    (server) =>
      !config.witnesses.some(({ dns, site }) => dns === server && site !== null && site === primary),
  );
  const [isServed, survives] = await Promise.all([anyAnswers(servers), anyAnswers(outside)]);
  if (!isServed) return fault("this_witness", "no witness", servers);
  return survives || outside.length === 0
    ? []
    : fault("nobody", `no witness outside site ${primary}`, outside);
}

async function survey(
  request: ZoneServersRequest,
  keys: readonly TsigKey[],
  last: Survey | null,
  atMs: number,
  signal: AbortSignal,
): Promise<Survey> {
  const { zone } = request;
  const deadline = Deadline.in(DISCOVERY_MS + EXCHANGE_MS);
  const questions = new ZoneQueries(keys, deadline, signal);
  const { servers, lost } = await discover(request, questions, deadline.within(DISCOVERY_MS), signal);
  const [primary] = request.servers;
  const asked = [...new Set([...servers, ...(primary === undefined ? [] : [primary])])];
  const [own, resolvers] = await Promise.all([
    mapInBatches(asked, (server) =>
      askSoa(server, "name server", zone, () => questions.ask(server, zone, "SOA")),
    ),
    askResolvers(request.resolvers, zone, deadline, signal),
  ]);
  const primarySerial = own.find(({ server }) => server === primary)?.serial ?? null;
  const hasChanged = primarySerial !== null && (last?.primarySerial ?? primarySerial) !== primarySerial;
  const withLag = (reply: Reply): Reply => {
    const before = last?.replies.find(({ server, role }) => server === reply.server && role === reply.role);
    const isStuck =
      reply.serial !== null && reply.serial !== primarySerial && reply.serial === before?.serial;
    return isStuck ? { ...reply, behindSinceMs: before.behindSinceMs ?? (hasChanged ? atMs : null) } : reply;
  };
  const unreachable = lost.map(({ server, why, isSilent }): Reply => {
    const problem = `cannot be queried: ${why}`;
    return { server, role: "name server", isSilent, problem, serial: null, behindSinceMs: null };
  });
  const verified = own.filter(({ server }) => servers.includes(server)).map(withLag);
  return { atMs, primarySerial, replies: [...verified, ...unreachable, ...resolvers] };
}

async function askSoa(
  server: string,
  role: Reply["role"],
  zone: string,
  ask: () => Promise<readonly (QueryAnswer | DnsError)[]>,
): Promise<Reply> {
  const reply = { server, role, isSilent: false, serial: null, behindSinceMs: null };
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const [answer] = await ask();
    if (answer === undefined || isSilence(answer)) continue;
    if (answer instanceof DnsError) return { ...reply, problem: `gives no valid answer: ${answer.message}` };
    const remedy = "make it answer for the zone, or remove it from the NS records or from `verify`";
    if (answer.rcode !== "NOERROR" && answer.rcode !== "NXDOMAIN")
      return { ...reply, problem: `answers ${answer.rcode}: ${remedy}` };
    if (role === "name server" && !answer.authoritative)
      return { ...reply, problem: `is not authoritative: ${remedy}` };
    return { ...reply, problem: null, serial: soaSerialOf(answer.message, zone) };
  }
  return { ...reply, isSilent: true, problem: SILENT };
}

/** The servers that answer with a different epoch record from the one that was read where the zone is changed. */
async function findOutdated(
  servers: readonly string[],
  { name, epochData: [expected] }: NameState,
  keys: readonly TsigKey[],
  signal: AbortSignal,
): Promise<string[]> {
  const record = epochRecordName(name);
  const questions = new ZoneQueries(keys, Deadline.in(EXCHANGE_MS), signal);
  const differs = (answer: QueryAnswer | DnsError): boolean =>
    !(answer instanceof DnsError) &&
    !recordSet(answer.message, record, TYPE.TXT).some(({ rdata }) => expected?.equals(rdata));
  const answers = await mapInBatches(servers, (server) => questions.ask(server, record, "TXT"));
  return servers.filter((_, at) => answers[at]?.some(differs));
}
