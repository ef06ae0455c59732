/**
 * The verify step: every authoritative server of every zone, the listed resolvers and every balancer say what was
 * ordered.
 *
 * After a failover a name server at the dead site may be dead too. It misleads nobody, because it answers
 * nobody, and waiting for it would turn every loss of a site into a failed plan. So after an unplanned switch
 * a server that gives no answer at all for a while is reported and passed over, provided that another
 * authoritative server (and, where resolvers are listed, a resolver) agrees. One that answers wrongly is
 * never passed over. A planned move has time and an old site to go back to: there every server must agree;
 * but not every witness, whose embedded server follows the log as soon as it is back.
 */

import { getServers } from "node:dns";
import { setMaxListeners } from "node:events";
import { canForget, isZoneRoute, type RouteConfig, type ZoneRoute } from "../../core/model/route.js";
import type { StepOutcome } from "../../core/model/state.js";
import { NOTHING_TO_VERIFY } from "../../core/model/step.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { done, failed, join, type Part } from "../../io/outcome.js";
import { SecretError } from "../../io/secrets/secret.js";
import type { RouteTools } from "../../kinds/routes/driver.js";
import { labelOf, routeDriverOf } from "../../kinds/routes/drivers.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import { verifyMove } from "../../kinds/routes/exec/driver.js";
import { isReadable } from "../../kinds/routes/exec/spec.js";
import { recordsOf } from "../../kinds/routes/zone/records.js";
import type { DnsVerifyOutcome, DnsVerifyReport, DnsVerifyRequest } from "../../kinds/routes/zone/verify.js";
import { asRouted, expectedOf } from "../../kinds/routes/zone/written-records.js";
import { isPlannedMove, missingTarget, type StepContext, targetSite } from "../../kinds/step-context.js";
import { probeAddress } from "./address-probe.js";
import { partOf } from "./route-step.js";

/** The verification of one zone: `verifyDns` of zone/verify.ts. */
export type VerifyDns = (
  request: DnsVerifyRequest,
  signal: AbortSignal,
  onProgress: (report: DnsVerifyReport) => void,
) => Promise<DnsVerifyOutcome>;

/** Time limit for a provider to explain why secondaries may not follow. Unit: ms. */
const CAUSE_MS = 2000;
/** How much sooner than its deadline the step ends. Unit: ms. */
const DEADLINE_MARGIN_MS = 300;
/** How long a silent server is asked again before it is passed over: three queries. Unit: ms. */
const SILENCE_GRACE_MS = 3000;

/** Asks until all agree. Never rejects on external failures. */
export async function verifyStep(
  context: StepContext,
  verifyDns: VerifyDns,
  tools: RouteTools,
): Promise<StepOutcome> {
  const configured = targetSite(context);
  if (configured === undefined) return missingTarget(context);
  const { route } = context.group;
  // Records that have changed since the route step are written after the plan; only embedded zones have them at once.
  const target = asRouted(configured, context);
  const hasChanged = target !== configured || (context.formerRecords ?? []).length > 0;
  const startedAtMs = performance.now();
  // Where nothing compares, an order from the past may have won since: what it did is put right before all are asked.
  // What the provider itself says then counts where the answers are not right.
  const repairs = await Promise.all(
    route
      .filter((one) => isZoneRoute(one) && canForget(one))
      .map((one) => partOf(labelOf(one), tools, () => routeDriverOf(one).move(one, target, context, tools))),
  );
  const faults = route
    .filter((one) => routeDriverOf(one).zone?.findSecondariesFault !== undefined)
    .map((one) => partOf(labelOf(one), tools, () => checkSecondaries(one, context, tools)));
  const isHidden = await Promise.all(route.filter(isZoneRoute).map((one) => isPrivate(one, context, tools)));
  const hidden = new Set(route.filter(isZoneRoute).flatMap(({ zone }, at) => (isHidden[at] ? [zone] : [])));
  // It ends on its own before it is aborted: what it has seen by then is its outcome.
  const leftMs = Math.max(0, context.deadlineMs - (performance.now() - startedAtMs) - DEADLINE_MARGIN_MS);
  const zones = new Map<string, ZoneRoute[]>();
  for (const one of route.filter(isZoneRoute).filter(isVerifiable)) {
    const key = hasChanged && isEmbedded(one) ? `embedded ${one.zone}` : one.zone;
    zones.set(key, [...(zones.get(key) ?? []), one]);
  }
  const balancers = route.flatMap((one) => {
    const { verify } = routeDriverOf(one);
    return verify === undefined ? [] : [partOf(labelOf(one), tools, () => verify(one, context, tools))];
  });
  const parts = [...zones.values()].flatMap((routes): Promise<Part> | [] => {
    const [first] = routes;
    if (first === undefined) return [];
    const { zone } = first;
    const mark = { epoch: context.key.epoch, site: target.site, group: context.group.id };
    const records = isEmbedded(first)
      ? recordsOf(configured, first, route)
      : expectedOf(recordsOf(target, first, route), mark, context);
    if (hasChanged && records.length === 0) return [];
    const query: Omit<DnsVerifyRequest, "keys"> = {
      zone,
      isPrivate: hidden.has(zone),
      records: routeDriverOf(first).zone?.expect?.(records, mark) ?? records,
      ...serversToQuery(zone, routes, { ...context, deadlineMs: leftMs }),
    };
    const isStrict = isPlannedMove(context) && !routes.some(isEmbedded);
    return partOf(`zone ${zone}`, tools, async () => {
      const request = { ...query, keys: await keysOf(routes, tools) };
      return verifyZone(request, context.signal, isStrict, verifyDns);
    });
  });
  const { probe, timeoutMs } = context.group.verify;
  const limits = { timeoutMs: Math.min(timeoutMs, leftMs), signal: context.signal };
  const probes =
    probe === undefined ? [] : [partOf("new address", tools, () => probeAddress(probe, target, limits))];
  for (const one of route.filter(isReadable))
    parts.push(partOf(labelOf(one), tools, () => verifyMove(one, context, limits.timeoutMs)));
  if (parts.length + balancers.length + probes.length === 0) return done(NOTHING_TO_VERIFY);
  const answers = await Promise.all([...parts, ...balancers, ...probes]);
  if (answers.every(({ outcome }) => outcome.kind === "done")) return join(answers);
  const causes = [...(await Promise.all(faults)), ...repairs];
  return join([...causes.filter(({ outcome }) => outcome.kind !== "done"), ...answers]);
}

/** Fails where secondaries cannot follow: then that is why they disagree. */
async function checkSecondaries(
  route: RouteConfig,
  { group, signal }: StepContext,
  { secrets }: RouteTools,
): Promise<StepOutcome> {
  const fault =
    (await routeDriverOf(route).zone?.findSecondariesFault?.(route, group, secrets, {
      timeoutMs: CAUSE_MS,
      signal,
    })) ?? null;
  return fault === null ? done("secondaries can follow") : failed("serial_not_raised", fault, true);
}

/** The keys that the zone is written with, as far as this witness can read them: others may have made the change. */
export async function keysOf(
  routes: readonly ZoneRoute[],
  { secrets }: Pick<RouteTools, "secrets">,
): Promise<TsigKey[]> {
  const keys: TsigKey[] = [];
  for (const route of routes) {
    try {
      const key = (await routeDriverOf(route).zone?.key?.(route, secrets)) ?? null;
      if (key !== null && !keys.some(({ name, secret }) => name === key.name && secret.equals(key.secret)))
        keys.push(key);
    } catch (error) {
      if (!(error instanceof SecretError)) throw error;
    }
  }
  return keys;
}

/** Where a provider answers with addresses of its own, the records cannot be seen from outside. */
export function isVerifiable(route: ZoneRoute): boolean {
  return routeDriverOf(route).zone?.isVisible?.(route) ?? true;
}

/** Whether only resolvers in the provider's network answer for the zone. */
export async function isPrivate(
  route: ZoneRoute,
  { signal }: Pick<StepContext, "signal">,
  { secrets }: Pick<RouteTools, "secrets">,
): Promise<boolean> {
  return (await routeDriverOf(route).zone?.isPrivate?.(route, secrets, signal)) ?? false;
}

/**
 * Servers of a zone: for an updated one those that the operator lists, else the updated servers and all that its NS
 * records name; for an embedded one every witness that answers DNS.
 */
export function serversToQuery(
  zone: string,
  routes: readonly ZoneRoute[],
  { group, config, deadlineMs }: Pick<StepContext, "group" | "config" | "deadlineMs">,
): Pick<DnsVerifyRequest, "servers" | "finders" | "authoritative" | "resolvers" | "timeoutMs"> {
  const { servers, resolvers, timeoutMs: limitMs } = group.verify;
  const timeoutMs = Math.min(limitMs, deadlineMs);
  const updated = routes.flatMap((route) => routeDriverOf(route).zone?.primaries?.(route) ?? []);
  const own = routes.some((route) => isEmbedded(route) && route.zone === zone)
    ? config.witnesses.flatMap((witness) => witness.dns ?? [])
    : [];
  if (own.length === 0) {
    // The servers of a provider's zone are unknown here, but resolvers know them. A self-hosted primary knows them, but
    // not the addresses of those whose names lie in other zones.
    const finders = updated.length === 0 && resolvers.length > 0 ? resolvers : getServers();
    return { servers: updated, finders, authoritative: servers, resolvers, timeoutMs };
  }
  const authoritative = [...new Set([...own, ...(updated.length > 0 ? [...updated, ...servers] : [])])];
  return { servers: authoritative, authoritative, resolvers, timeoutMs };
}

async function verifyZone(
  request: DnsVerifyRequest,
  signal: AbortSignal,
  isStrict: boolean,
  verifyDns: VerifyDns,
): Promise<StepOutcome> {
  const enough = new AbortController();
  const latest = new Map<string, DnsVerifyReport>();
  // A server that once answered wrongly still counts as alive: one lost answer later does not make it silent.
  const wrong = new Set<string>();
  let graceTimer: NodeJS.Timeout | null = null;
  let isGraceOver = false;
  const consider = (): void => {
    if (isGraceOver && allRespondersAgree([...latest.values()], wrong, request)) enough.abort();
  };
  const until = AbortSignal.any([signal, enough.signal]);
  // Every query in flight adds a listener; that is no leak, whatever Node would say on stderr.
  setMaxListeners(0, until);
  const outcome = await verifyDns(request, until, (report) => {
    latest.set(nameOf(report), report);
    if (report.agreedAfterMs === null && !report.isSilent) wrong.add(nameOf(report));
    if (isStrict) return;
    graceTimer ??= setTimeout(() => {
      isGraceOver = true;
      consider();
    }, SILENCE_GRACE_MS);
    consider();
  });
  if (graceTimer !== null) clearTimeout(graceTimer);
  const { reports, ...plain } = outcome;
  if (outcome.kind === "done" || isStrict || signal.aborted || !allRespondersAgree(reports, wrong, request))
    return plain;
  const agreed = reports.filter((report) => report.agreedAfterMs !== null).length;
  const silent = reports.filter((report) => report.agreedAfterMs === null).map((report) => report.server);
  const message = `${agreed} of ${reports.length} servers have the new records; no answer from ${silent.join(", ")}, so the switch went on without their answers`;
  return { ...done(message, outcome.detail), reached: "announced" };
}

function nameOf(report: DnsVerifyReport): string {
  return `${report.role} ${report.server}`;
}

/** Someone of each role agrees, and whoever does not never gave an answer at all. */
function allRespondersAgree(
  reports: readonly DnsVerifyReport[],
  wrong: ReadonlySet<string>,
  { isPrivate = false }: DnsVerifyRequest,
): boolean {
  const hasAgreed = (role: DnsVerifyReport["role"]): boolean =>
    reports.some((report) => report.role === role && report.agreedAfterMs !== null);
  const hasResolvers = reports.some((report) => report.role === "resolver");
  return (
    (isPrivate || hasAgreed("authoritative")) &&
    (!hasResolvers || hasAgreed("resolver")) &&
    reports.every(
      (report) => report.agreedAfterMs !== null || (report.isSilent && !wrong.has(nameOf(report))),
    )
  );
}
