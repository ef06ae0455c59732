/**
 * The preflight check of an `rfc2136` route: at each server the SOA, the group's names, the right to change them, and
 * whether a change can be stored.
 */

import type { SiteId } from "../../../core/base/ids.js";
import type { Fault } from "../../../core/model/status/readiness.js";
import { DnsError, DnsFormatError } from "../../../io/dns/error.js";
import type { DnsMessage, ResourceRecord } from "../../../io/dns/message.js";
import { readName } from "../../../io/dns/name.js";
import { RCODE } from "../../../io/dns/rcode.js";
import { TYPE } from "../../../io/dns/rdata.js";
import type { TsigKey } from "../../../io/dns/tsig.js";
import { parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { type AskContext, ask, refusal } from "../../../io/dns-client/exchange.js";
import { openHedged } from "../../../io/dns-client/hedge.js";
import { queryMessage, recordSet } from "../../../io/dns-client/query.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import { Deadline } from "../../../io/net/deadline.js";
import {
  EXCHANGE_MS,
  findingOf,
  ONE_ROUND,
  PROOF,
  type PreflightContext,
  type RouteResult,
  standbysOf,
  UNTIL_SERIAL_CHANGES,
} from "../preflight-context.js";
import { fingerprint, type Lifetime } from "../result-cache.js";
import { findNameFaults, nextSwitch } from "../zone/name-faults.js";
import { writesCname } from "../zone/other-records.js";
import type { NameState, OtherRecord, Switch } from "../zone/switch.js";
import { tsigKeyOf } from "./key.js";
import type { Rfc2136Route } from "./spec.js";
import {
  proveContent,
  proveRights,
  touchEpochRecord,
  undoneChanges,
  writeTestRecords,
} from "./test-updates.js";
import { readNames } from "./update.js";

/** With many groups, a witness proves the rights of one of them in this time. Unit: ms. */
const PROOF_GAP_MS = 10_000;
/** The server logs this proof as a failed update. */
const CONTENT: Lifetime = { ...PROOF, okMs: 6 * 3_600_000 };
/** A test write raises the serial number, and secondaries transfer it. */
const HOURLY: Lifetime = { ...PROOF, okMs: 3_600_000 };
/** Scripts may ask for plans in a loop, so only so many in this time repeat the test write. */
const DEMANDS_MAX = 5;
const DEMANDS: Lifetime = { okMs: 600_000, failedMs: 0 };

/** One server of the route, and how it is asked. */
interface Access {
  readonly route: Rfc2136Route;
  readonly server: string;
  readonly key: TsigKey | null;
  /** The same for all groups that ask it in this way. */
  readonly id: readonly unknown[];
}

const HTTPS = 65;
/** The types that are common at a host's name. */
const BESIDE_ADDRESSES = { HTTPS, MX: TYPE.MX, TXT: TYPE.TXT, SRV: TYPE.SRV, SSHFP: 44, CAA: 257 };

/** Rejects with `SecretError`. */
export async function checkNameServers(route: Rfc2136Route, context: PreflightContext): Promise<RouteResult> {
  const key = await tsigKeyOf(route, context.secrets);
  const results = await Promise.all(
    route.servers.map((server) => {
      const id = [server, route.zone, key?.name, key?.algorithm, fingerprint(key?.secret)];
      return checkServer({ route, server, key, id }, context);
    }),
  );
  // The step goes on to the next server after any failure, but not after records that it may not overwrite.
  const states = results.find((result) => result.states !== null)?.states ?? null;
  const isAvoided = ({ site }: Fault): boolean =>
    results.some(({ findings }) =>
      findings.every((other) => other.site !== null && site !== null && other.site !== site),
    );
  const failures = results
    .flatMap(({ findings }) => findings)
    .map((one): Fault => (isAvoided(one) ? { ...one, stops: "nobody" } : one));
  return {
    states,
    findings: [...(states === null ? [] : findNameFaults(route, context, states)), ...failures],
  };
}

async function checkServer(access: Access, context: PreflightContext): Promise<RouteResult> {
  const { route, server, key, id } = access;
  const { cache, pacer, maxAgeMs, signal } = context;
  try {
    const serial = await cache.recall({ key: ["serial", id], lifetime: ONE_ROUND, maxAgeMs }, () =>
      withChannel(access, context, (session) => readSerial(route.zone, session)),
    );
    const order = nextSwitch(route, context);
    const states = await cache.recall<readonly NameState[]>(
      {
        key: ["names", id, context.group.id],
        version: [serial, context.epoch, context.config.version, context.routed, order.names],
        lifetime: serial === null ? ONE_ROUND : UNTIL_SERIAL_CHANGES,
        maxAgeMs,
        isFailure: (read) => findNameFaults(route, context, read).length > 0,
      },
      () =>
        pacer.runAt(route, async () => {
          const owned = await readNames(order, { servers: [server], key, timeoutMs: EXCHANGE_MS }, signal);
          const orders = standbysOf(context).map((target) => nextSwitch(route, context, target));
          return withChannel(access, context, (session) => withOtherRecords(owned, orders, session));
        }),
    );
    const refusals = await proveUpdates(access, states, context);
    const isRefused = refusals.some(({ site }) => site === null);
    return {
      states,
      findings: [...refusals, ...(isRefused ? [] : await checkStorage(access, states, context))],
    };
  } catch (error) {
    return { states: null, findings: [findingOf(error, `zone ${route.zone}`)] };
  }
}

/** Over the same kind of connection as the step's: a firewall may treat TCP and UDP differently. */
async function withChannel<T>(
  { server, key }: Access,
  { signal }: PreflightContext,
  work: (session: AskContext) => Promise<T>,
): Promise<T> {
  const deadline = Deadline.in(EXCHANGE_MS);
  const channel = openHedged(parseEndpoint(server), deadline);
  try {
    return await work({ channel, key, wallClockMs: Date.now, deadline, signal });
  } finally {
    channel.close();
  }
}

/** Null: the server has no SOA record at that name; reading the names will tell why. Throws `DnsError`. */
async function readSerial(zone: string, session: AskContext): Promise<number | null> {
  const answer = await ask(queryMessage(zone, TYPE.SOA, { recursion: false, edns: false }), session);
  const error = refusal(answer, session.channel.server.text, [RCODE.NOERROR, RCODE.NXDOMAIN]);
  if (error !== null) throw error;
  return answer.authoritative ? soaSerialOf(answer, zone) : null;
}

/** The serial number of the zone in an answer, or null. */
export function soaSerialOf(answer: DnsMessage, zone: string): number | null {
  const rdata = recordSet(answer, zone, TYPE.SOA)[0]?.rdata;
  // An SOA record ends with five numbers of four bytes; the serial number is the first.
  return rdata === undefined || rdata.length < 20 ? null : rdata.readUInt32BE(rdata.length - 20);
}

/** One proof for all sites that need the same names and types. */
async function proveUpdates(
  access: Access,
  states: readonly NameState[],
  context: PreflightContext,
): Promise<Fault[]> {
  const { route, id } = access;
  const { cache, pacer, maxAgeMs, group, config } = context;
  const proofs = new Map<string, { readonly changes: ResourceRecord[]; readonly sites: SiteId[] }>();
  for (const target of standbysOf(context)) {
    const changes = undoneChanges(nextSwitch(route, context, target), states);
    const rights = [...new Set(changes.map(({ name, type }) => `${name} ${type}`))].sort().join();
    proofs.set(rights, { changes, sites: [...(proofs.get(rights)?.sites ?? []), target.site] });
  }
  const found = [...proofs].map(async ([rights, { changes, sites }]): Promise<Fault[]> => {
    try {
      const run = (test: typeof proveRights, lifetime: Lifetime): Promise<void> =>
        cache.recall({ key: [test.name, id, group.id, rights], lifetime, maxAgeMs }, () =>
          pacer.runAt(route, () =>
            withChannel(access, context, (session) => test(route.zone, changes, session)),
          ),
        );
      await run(proveRights, { ...PROOF, okMs: Math.max(PROOF.okMs, PROOF_GAP_MS * config.groups.length) });
      await run(proveContent, CONTENT);
      return [];
    } catch (error) {
      const finding = findingOf(error, `zone ${route.zone} cannot be updated`);
      return proofs.size === 1 ? [finding] : sites.map((site) => ({ ...finding, site }));
    }
  });
  return (await Promise.all(found)).flat();
}

/** One test write for all groups of the zone. */
async function checkStorage(
  access: Access,
  states: readonly NameState[],
  context: PreflightContext,
): Promise<Fault[]> {
  const { route, id } = access;
  const { cache, mayWrite } = context;
  const never = Number.POSITIVE_INFINITY;
  const demands = await cache.recall(
    { key: ["demands", id], lifetime: DEMANDS, maxAgeMs: never },
    async () => ({ count: 0 }),
  );
  const maxAgeMs = mayWrite && demands.count++ < DEMANDS_MAX ? context.maxAgeMs : never;
  const write = async (): Promise<void> => {
    try {
      await withChannel(access, context, (session) => writeTestRecords(route.zone, session));
    } catch (error) {
      if (!(error instanceof DnsError) || error.code === "dns_servfail") throw error;
      // The key may be limited to the group's names, or the link to small messages.
      await withChannel(access, context, (session) => touchEpochRecord(route, states, session));
    }
  };
  try {
    await cache.recall({ key: ["storage", id], lifetime: HOURLY, maxAgeMs }, write);
    return [];
  } catch (error) {
    const fault = findingOf(error, `the server of zone ${route.zone} cannot store an update`);
    // The other witnesses would take up to an hour to agree.
    return [fault.code === "dns_servfail" ? { ...fault, stops: "any_witness" } : fault];
  }
}

/**
 * Reads the records for zone/other-records.ts. It asks type by type, as servers may answer ANY with just one type.
 * `orders` holds a switch to each standby. Throws `DnsError`.
 */
function withOtherRecords(
  states: readonly NameState[],
  orders: readonly Switch[],
  session: AskContext,
): Promise<NameState[]> {
  return mapInBatches(states, async (state) => {
    const { name } = state;
    // A wildcard may answer for a name that was never written.
    if (state.epochData.length === 0) return state;
    const types = orders.some((order) => writesCname(order, name)) ? BESIDE_ADDRESSES : { HTTPS };
    const found = Object.entries(types).map(async ([type, number]): Promise<OtherRecord[]> => {
      const answer = await ask(queryMessage(name, number, { recursion: false, edns: false }), session);
      return recordSet(answer, name, number).map(({ rdata }) => ({
        name,
        type,
        value: number === HTTPS ? showHttps(rdata) : "",
      }));
    });
    return { ...state, others: (await Promise.all(found)).flat() };
  });
}

/** The priority, the target, and which address hints exist (RFC 9460 section 2.2); empty if it is malformed. */
function showHttps(rdata: Buffer): string {
  try {
    const { name, next } = readName(rdata, 2);
    const words = [String(rdata.readUInt16BE(0)), name];
    for (let at = next; at + 4 <= rdata.length; at += 4 + rdata.readUInt16BE(at + 2)) {
      const key = rdata.readUInt16BE(at);
      if (key === 4 || key === 6) words.push(`ipv${key}hint=`);
    }
    return words.join(" ");
  } catch (error) {
    if (error instanceof DnsFormatError) return "";
    throw error;
  }
}
