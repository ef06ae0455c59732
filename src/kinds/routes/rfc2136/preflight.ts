/**
 * The preflight check of an `rfc2136` route: at each server the SOA, the group's names, and the right to change them.
 *
 * The right is proved with the real update and a prerequisite that never holds: "the zone has no SOA record". BIND,
 * Knot and PowerDNS check the key, the access rules and the state of the zone first, so YXRRSET means that all of these
 * are in order.
 */

import type { SiteId } from "../../../core/base/ids.js";
import type { Fault } from "../../../core/model/readiness.js";
import { DnsError } from "../../../io/dns/error.js";
import type { DnsMessage, ResourceRecord } from "../../../io/dns/message.js";
import { RCODE } from "../../../io/dns/rcode.js";
import { TYPE } from "../../../io/dns/rdata.js";
import type { TsigKey } from "../../../io/dns/tsig.js";
import { parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { type AskContext, ask, refusal } from "../../../io/dns-client/exchange.js";
import { openHedged } from "../../../io/dns-client/hedge.js";
import { queryMessage, recordSet } from "../../../io/dns-client/query.js";
import { change, prerequisite, sendUpdate } from "../../../io/dns-client/update.js";
import { Deadline } from "../../../io/net/deadline.js";
import type { RouteResult } from "../preflight-context.js";
import {
  EXCHANGE_MS,
  findingOf,
  ONE_ROUND,
  PROOF,
  type PreflightContext,
  standbysOf,
  UNTIL_SERIAL_CHANGES,
} from "../preflight-context.js";
import { fingerprint } from "../result-cache.js";
import { epochRecordName } from "../zone/epoch.js";
import { findNameFaults, nextSwitch } from "../zone/judge-names.js";
import { buildUpdate, type NameState, type Switch } from "../zone/switch.js";
import { tsigKeyOf } from "./key.js";
import type { Rfc2136Route } from "./spec.js";
import { readNames } from "./update.js";

/** One server of the route, and how it is asked. */
interface Access {
  readonly route: Rfc2136Route;
  readonly server: string;
  readonly key: TsigKey | null;
  /** The same for all groups that ask it in this way. */
  readonly id: readonly unknown[];
}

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
        pacer.runAt(route, () =>
          readNames(order, { servers: [server], key, timeoutMs: EXCHANGE_MS }, signal),
        ),
    );
    return { states, findings: await proveUpdates(access, states, context) };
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
  const { cache, pacer, maxAgeMs, group } = context;
  const proofs = new Map<string, { readonly changes: ResourceRecord[]; readonly sites: SiteId[] }>();
  for (const target of standbysOf(context)) {
    const changes = undoneChanges(nextSwitch(route, context, target), states);
    const rights = [...new Set(changes.map(({ name, type }) => `${name} ${type}`))].sort().join();
    proofs.set(rights, { changes, sites: [...(proofs.get(rights)?.sites ?? []), target.site] });
  }
  const found = [...proofs].map(async ([rights, { changes, sites }]): Promise<Fault[]> => {
    try {
      await cache.recall({ key: ["proof", id, group.id, rights], lifetime: PROOF, maxAgeMs }, () =>
        pacer.runAt(route, () =>
          withChannel(access, context, (session) => prove(route.zone, changes, session)),
        ),
      );
      return [];
    } catch (error) {
      const finding = findingOf(error, `zone ${route.zone} cannot be updated`);
      return proofs.size === 1 ? [finding] : sites.map((site) => ({ ...finding, site }));
    }
  });
  return (await Promise.all(found)).flat();
}

/**
 * The changes of the real update, followed by those that put back what was read. They need no further right, and keep
 * the traffic where it is even at a server that ignores prerequisites.
 */
function undoneChanges(order: Switch, states: readonly NameState[]): ResourceRecord[] {
  const { changes } = buildUpdate(order, states);
  const touched = states
    .flatMap(({ name, epochData, sets }) => [
      { name: epochRecordName(name), type: TYPE.TXT, rdatas: epochData },
      ...[...sets].map(([type, rdatas]) => ({ name, type, rdatas })),
    ])
    .filter(({ name, type }) => changes.some((one) => one.name === name && one.type === type));
  return [
    ...changes,
    ...touched.flatMap(({ name, type }) => change.deleteSet(name, type)),
    ...touched.flatMap(({ name, type, rdatas }) => change.add(name, type, order.ttlSeconds, rdatas)),
  ];
}

async function prove(zone: string, changes: readonly ResourceRecord[], session: AskContext): Promise<void> {
  try {
    await sendUpdate({ zone, prerequisites: prerequisite.setAbsent(zone, TYPE.SOA), changes }, session);
  } catch (error) {
    if (!(error instanceof DnsError) || error.code !== "dns_yxrrset") throw error;
  }
}
